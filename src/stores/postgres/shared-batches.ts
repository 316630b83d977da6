/**
 * The batches that have several requests for one shared lock. All its holders are in one row, and a statement can change
 * a row only once. So unlike `batchForm`, these statements group their requests by lock, and apply them together.
 *
 * They have the parameters and the results that `batchForm` describes, and use the steps of queue-statements.ts. They
 * also skip the requests that need one of the queue's rarer rules, which are then sent alone.
 */
import { batchStep, usingIndex } from './batch-form.js';
import { change, countOf, live, reserveForFirst } from './queue-statements.js';
import { configure, milliseconds, notifyUntil, now, ttlIn } from './statements.js';
import { transactionId } from './transactions.js';

/** The value that is the parameter with this number in the single statement. */
const parameter = (number: number) => `request ->> ${number - 1}`;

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
  /** The columns of the result, from `decided` and from the lock's row in `outcome`. */
  readonly result: string;
}

/**
 * Steps:
 * 1. `asked`, `held` and `live` read each lock once.
 * 2. `matched` joins each request with its lock: `entry` is that of its token in `holders`, and `size` their number.
 * 3. `decided` says what each request does.
 * 4. `settled` applies the decisions to each lock, and the steps up to `told` write it.
 * 5. `outcome` has `rest`, the milliseconds until the first lease of each lock expires. It lacks a row that a trigger
 *    or a policy has kept from changing, so the result skips the requests that counted on that change.
 */
function sharedBatch(table: string, statement: SharedBatch): string {
  const { token, reads, decide, reserves = false, result } = statement;
  return usingIndex(`
WITH ${batchStep(table)},
asked AS MATERIALIZED (
  SELECT id, '' AS mine, '' AS place, ${now} AS now, ${configure('$2')} FROM batched GROUP BY id
),${live(table)},
counted AS MATERIALIZED (SELECT live.*, ${countOf('sharers')} AS size FROM live),
matched AS MATERIALIZED (
  SELECT batched.*, now, holder, fence, size, ${parameter(token)} AS token,
    sharers -> (${parameter(token)}) AS entry${reads ? `, ${reads}` : ''}
  FROM batched JOIN counted USING (id)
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
FROM decided LEFT JOIN outcome USING (id) WHERE NOT ok OR outcome.id IS NOT NULL`);
}

/**
 * The batch for `acquireQueued`, for callers that do not wait. Those with the highest limit come first, so that each
 * refusal is true after the grants.
 *
 * It skips a token that waits for the lock or holds it exclusively, and all requests for a lock that has no row yet, or
 * is free but has a queue. A holder that repeats its request keeps its fence.
 */
export function acquireSharedBatch(table: string): string {
  const place = `(${parameter(4)})`;
  const expiry = `greatest(now + ${ttlIn(table, parameter(5))}, CAST(entry ->> 0 AS float8))`;
  const rank = 'count(*) FILTER (WHERE entry IS NULL) OVER by_limit';
  return sharedBatch(table, {
    token: 3,
    reads: `closed, places <> '[]' AS has_queue, ${milliseconds(parameter(6))} AS most,
    holder = '>' || ${place} OR jsonb_exists(sharers, '>' || ${place})
      OR places @> jsonb_build_array(jsonb_build_array(${place})) AS has_place`,
    decide: `
  SELECT *, NOT ok AS refused,
    jsonb_set(coalesce(entry, jsonb_build_array(0, minted)), '{0}', to_jsonb(${expiry})) AS new_entry
  FROM (
    SELECT *, entry IS NOT NULL OR NOT closed AND NOT has_queue AND size + ${rank} <= most AS ok,
      greatest(fence + 1, CAST(now * 1000 AS bigint)) + ${rank} - 1 AS minted
    FROM matched WHERE holder <> token AND NOT has_place AND (closed OR size > 0 OR NOT has_queue)
    WINDOW by_limit AS (PARTITION BY id ORDER BY most DESC, position)
  ) AS ranked`,
    result: 'true AS found, ok AS granted, new_entry ->> 1 AS fence, CAST(rest AS text) AS delay',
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
 * The batch for `releaseShared`. Unlike that statement, it also works while the first in the queue wants the lock
 * exclusively, since only the last release then reserves it. For a place that shares the lock, each release must make a
 * reservation of its own, or one dead waiter would hold up the rest.
 */
export function releaseSharedBatch(table: string): string {
  return sharedBatch(table, {
    token: 2,
    reads: `coalesce(places -> 0 ->> 2, '1') <> '1' AS has_sharing_waiter`,
    decide: `
  SELECT *, entry IS NOT NULL AND NOT has_sharing_waiter AS ok, false AS refused, CAST(NULL AS jsonb) AS new_entry
  FROM matched`,
    reserves: true,
    result: `ok AS found,
  CASE WHEN is_awaited THEN pg_notify(${parameter(3)}, '-1 ' || encode(id, 'hex')) IS NOT NULL END AS woken`,
  });
}
