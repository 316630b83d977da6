/**
 * Each statement on a lock is written once, and comes in two forms: for one request, and for a batch of requests on
 * different locks. A batch runs the same steps with one row of values for each request, so it gives the same results.
 */

/** What differs between the two forms of a statement. */
export interface Form {
  /** The FROM clause of the SELECT that reads the parameters. */
  readonly from: string;
  /** A last column for the result, with the key of the lock. */
  key(column: string): string;
  /** Returns the text of the statement. `steps` are its CTEs, without the word WITH. */
  statement(parts: { readonly steps?: string; readonly main: string }): string;
}

export const single: Form = {
  from: '',
  key: () => '',
  statement: ({ steps, main }) => (steps ? `WITH ${steps}\n${main}` : main),
};

/**
 * The step `batched`, which reads the parameter $1: a JSON array with the values of each request. It has the columns
 * `request`, its `position` in the array, and `id`, the key of its lock.
 *
 * It locks the rows in the order of the array, and waits for each for $2 milliseconds at most. If $3 is `true`, it
 * skips the requests whose row another transaction has locked. The statement can then only wait for a row that is being
 * inserted.
 *
 * Performance: `isSkipped` is a number, so that the planner expects one request, and uses the index as for a single
 * lock. For a boolean it expects fifty, and prefers to read thousands of rows. $3 is in a subquery, since its value would
 * otherwise make a custom plan look cheaper, and the server would plan each batch anew.
 *
 * @param locksRows false for a statement that only reads.
 */
export function batchStep(table: string, locksRows = true): string {
  const row = `FROM ${table} AS row WHERE key = requested.id`;
  const isSkipped = `CASE WHEN ${!locksRows} THEN num_nulls(id)
    WHEN (SELECT CAST($3 AS text) = 'true') THEN coalesce((SELECT 0 ${row} FOR UPDATE SKIP LOCKED), (SELECT 1 ${row}), 0)
    ELSE coalesce((SELECT 0 ${row} FOR UPDATE), 0) END`;
  return `
batched AS MATERIALIZED (
  SELECT * FROM (
    SELECT value AS request, ordinality - 1 AS position, decode(value ->> 0, 'hex') AS id,
      set_config('lock_timeout', CAST($2 AS text), true) AS row_wait
    FROM jsonb_array_elements(CAST(CAST($1 AS text) AS jsonb)) WITH ORDINALITY OFFSET 0
  ) AS requested WHERE ${isSkipped} = 0
)`;
}

/**
 * The form for a batch. Its parameters are those of {@link batchStep}.
 *
 * Returns a row for each request that it has not skipped: its `position`; `found`, whether the single statement would
 * have returned a row; and the columns of that row. The join is FULL only because the planner cannot then choose a
 * nested loop, which would compare each request with each result.
 */
export function batchForm(table: string, locksRows?: boolean): Form {
  return {
    from: ' FROM batched',
    key: (column) => `, ${column} AS key`,
    statement: ({ steps, main }) =>
      usingIndex(`
WITH ${batchStep(table, locksRows)},${readingRequests(`${steps ? `${steps},` : ''}\ndone AS (${main})`)}
SELECT CAST(batched.position AS text) AS position, done.key IS NOT NULL AS found, done.*
FROM batched FULL JOIN done ON batched.id = done.key`),
  };
}

/** Replaces each parameter with the value in `batched.request`, and the last one, `lock_timeout`, with $2. */
function readingRequests(text: string): string {
  const parameter = /CAST\(\$(\d+) AS text\)/g;
  const last = Math.max(...Array.from(text.matchAll(parameter), ([, number]) => Number(number)));
  return text.replace(parameter, (_, number) =>
    Number(number) === last ? 'CAST($2 AS text)' : `(batched.request ->> ${number - 1})`,
  );
}

/**
 * While the table has only a few rows, the planner reads all of them to find a key. A prepared statement keeps that plan
 * until the table is analysed again. If a burst adds 100,000 rows before that, one batch reads ten million, and times out.
 *
 * So each condition `key = x.id` gets a filter that is always true. Its second branch never runs, but the planner counts
 * its cost for each row that it reads, and so takes the index. Not handled: a table that had only one row.
 */
export function usingIndex(text: string): string {
  const costly = 'coalesce(key, (SELECT key FROM generate_series(1, 1000) OFFSET 999)) IS NOT NULL';
  return text.replace(/\bkey = \w+\.id\b/g, `$& AND ${costly}`);
}

/**
 * Returns `plain`: whether the table is neither partitioned nor a view. Only such a table gets batches. While other
 * processes change a partitioned table, PostgreSQL 12 and 13 miss rows of a batch, and 18.6 can crash.
 *
 * Parameter: $1 `lock_timeout`, which it does not need. Without a parameter, postgres.js would pipeline the statement.
 */
export const isPlainTable = (table: string) => `
SELECT relkind = 'r' AND NOT relhassubclass AS plain FROM pg_class
WHERE oid = CAST('${table}' AS regclass) AND CAST($1 AS text) <> ''`;
