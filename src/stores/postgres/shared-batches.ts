/**
 * The batches for shared locks. All holders of a lock are in one row, and a statement can change a row only once. So
 * unlike `batchForm`, these statements group their requests by lock, and apply them together.
 *
 * They have the parameters and the results that `batchForm` describes, and use the steps of queue-statements.ts. They
 * skip the requests that need one of the queue's rarer rules, which are then sent alone.
 */
import { batchStep, requests } from './batch-form.js';
import { change, countOf, live, reserveForFirst } from './queue-statements.js';
import { configure, milliseconds, notifyUntil, now, ttlIn } from './statements.js';
import { transactionId } from './transactions.js';

/** The value that is the parameter with this number in the single statement. */
const parameter = (number: number) => `request ->> ${number - 1}`;

/**
 * A batch for one lock waits for its row, as a single request does. On a busy lock, it would otherwise be skipped again
 * and again. The requests are sorted by their keys.
 */
const hasSeveralLocks = `(SELECT list -> 0 ->> 0 <> list -> -1 ->> 0 FROM ${requests} AS list)`;

interface SharedBatch {
  /** The number of the parameter with the token. */
  readonly token: number;
  /** Further columns for the step `matched`. They read the step `live`. */
  readonly reads?: string;
  /**
   * Selects from `matched` the requests that the statement does not skip, and adds these columns:
   * - `ok`: whether the request changes its token's entry in `holders`; `new_entry`: the new one, or NULL to remove it
   * - `refused`: whether the request is an attempt that the lock refuses
   */
  readonly decide: string;
  /** Whether the first in the queue gets a reservation if it now fits. */
  readonly reserves?: boolean;
  /** A further step, with a comma after it. */
  readonly prepare?: string;
  /** The columns of the result, from `decided` and from the lock's row in `outcome`. */
  readonly result: string;
}

/**
 * Steps:
 * 1. `asked`, `held` and `live` read each lock once.
 * 2. `matched` joins each request with its lock: `entry` is that of its token in `holders`, and `size` their number.
 * 3. `decided` says what each request does.
 * 4. `settled` applies the decisions to each lock, and the steps up to `told` write it.
 * 5. `outcome` has `rest`, the milliseconds until the first lease of each lock expires.
 */
function sharedBatch(table: string, statement: SharedBatch): string {
  const { token, reads, decide, reserves = false, prepare = '', result } = statement;
  return `
WITH ${batchStep(table, { skipsIf: hasSeveralLocks })},${prepare}
asked AS MATERIALIZED (
  SELECT id, '' AS mine, '' AS place, ${now} AS now, ${configure('$2')} FROM batch GROUP BY id
),${live(table)},
counted AS MATERIALIZED (SELECT live.*, ${countOf('sharers')} AS size FROM live),
matched AS MATERIALIZED (
  SELECT batch.*, now, holder, fence, size, ${parameter(token)} AS token,
    sharers -> (${parameter(token)}) AS entry${reads ? `, ${reads}` : ''}
  FROM batch JOIN counted USING (id)
),
decided AS MATERIALIZED (${decide}),
settled AS MATERIALIZED (
  SELECT id, now, holder, holders, is_open, places, ${reserves} AS calls, false AS moved,
    greatest(fence, last_fence) AS fence,
    CASE WHEN has_refused THEN ${notifyUntil} ELSE awaited END AS awaited,
    CASE WHEN closed THEN holder ELSE '' END AS alone,
    CASE WHEN closed THEN ends ELSE statement_timestamp() END AS alone_ends,
    sharers - coalesce(tokens, '{}') || coalesce(entries, '{}') AS sharers
  FROM live JOIN (
    SELECT id, array_agg(token) FILTER (WHERE ok) AS tokens, bool_or(refused) AS has_refused,
      jsonb_object_agg(token, new_entry) FILTER (WHERE ok AND new_entry IS NOT NULL) AS entries,
      max(CAST(new_entry ->> 1 AS bigint)) FILTER (WHERE ok) AS last_fence
    FROM decided WHERE ok OR refused GROUP BY id
  ) AS decisions USING (id)
),${reserveForFirst},${change(table)},
outcome AS MATERIALIZED (
  SELECT id, places = '[]' AND awaited > statement_timestamp() AS is_awaited,
    CASE WHEN alone <> '' THEN CAST(extract(epoch FROM alone_ends - statement_timestamp()) * 1000 AS float8)
      ELSE (SELECT min(CAST(value ->> 0 AS float8)) FROM jsonb_each(sharers)) - now END AS rest
  FROM changed
)
SELECT CAST(position AS text) AS position, ${result}, (SELECT count(told) FROM told) AS told, ${transactionId}
FROM decided LEFT JOIN outcome USING (id)`;
}

/**
 * The batch for `acquireQueued`, for callers that do not wait. Those with the highest limit come first, so that each
 * refusal is true after the grants.
 *
 * It skips a token that the lock knows, as a holder or from its queue, and all requests for a free lock with a queue.
 * For a new lock it only inserts the row, which the statement itself cannot see yet.
 */
export function acquireSharedBatch(table: string): string {
  const place = `(${parameter(4)})`;
  return sharedBatch(table, {
    token: 3,
    prepare: `
created AS (
  INSERT INTO ${table} (key, name) SELECT id, min(${parameter(2)}) FROM batch, ${configure('$2')}
  GROUP BY id ORDER BY id ON CONFLICT (key) DO NOTHING
),`,
    reads: `closed, places <> '[]' AS has_queue, ${milliseconds(parameter(6))} AS most,
    holder = '>' || ${place} OR jsonb_exists(sharers, '>' || ${place})
      OR places @> jsonb_build_array(jsonb_build_array(${place})) AS has_place`,
    decide: `
  SELECT *, NOT ok AS refused, jsonb_build_array(now + ${ttlIn(table, parameter(5))}, minted) AS new_entry
  FROM (
    SELECT *, NOT closed AND NOT has_queue AND size + row_number() OVER by_limit <= most AS ok,
      greatest(fence + 1, CAST(now * 1000 AS bigint)) + row_number() OVER by_limit - 1 AS minted
    FROM matched
    WHERE entry IS NULL AND holder <> token AND NOT has_place AND (closed OR size > 0 OR NOT has_queue)
    WINDOW by_limit AS (PARTITION BY id ORDER BY most DESC, position)
  ) AS ranked`,
    result:
      'true AS found, ok AS granted, CAST(minted AS text) AS fence, CAST(rest AS text) AS delay',
  });
}

/** The batch for `extend`. It skips a token that holds its lock exclusively. */
export function extendSharedBatch(table: string): string {
  const kept = `CASE WHEN ${parameter(5)} = 'true' THEN CAST(entry ->> 0 AS float8) END`;
  const prolonged = `jsonb_set(entry, '{0}', to_jsonb(greatest(now + ${ttlIn(table, parameter(3))}, ${kept})))`;
  return sharedBatch(table, {
    token: 2,
    decide: `
  SELECT *, false AS refused,
    coalesce(CAST(entry ->> 1 AS bigint) <= CAST(${parameter(6)} AS bigint), false) AS ok,
    CASE WHEN ${parameter(4)} = '' THEN ${prolonged}
      ELSE jsonb_set(${prolonged}, '{2}', to_jsonb(${parameter(4)})) END AS new_entry
  FROM matched WHERE holder <> token`,
    result: 'true AS found, ok AS ours',
  });
}

/**
 * The batch for `releaseShared`. Unlike that statement, it also works on a lock with a queue. It reserves the lock for
 * one place at most; a shared grant to that place then reserves it for the next.
 */
export function releaseSharedBatch(table: string): string {
  return sharedBatch(table, {
    token: 2,
    decide:
      'SELECT *, entry IS NOT NULL AS ok, false AS refused, CAST(NULL AS jsonb) AS new_entry FROM matched',
    reserves: true,
    result: `ok AS found,
  CASE WHEN is_awaited THEN pg_notify(${parameter(3)}, '-1 ' || encode(id, 'hex')) IS NOT NULL END AS woken`,
  });
}
