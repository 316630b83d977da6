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

export interface BatchOptions {
  /** A condition in SQL. Unless it holds, the step `batch` neither locks nor skips rows. */
  readonly skipsIf?: string;
}

/** The parameter $1 of a batch. */
export const requests = 'CAST(CAST($1 AS text) AS jsonb)';

/**
 * The step `batch`, which reads the parameter $1: a JSON array with the values of each request. It has the columns
 * `request`, its `position` in the array, and `id`, the key of its lock.
 *
 * If a batch waited for a locked row, that row would hold up all other locks. So this step locks the rows first, and
 * skips the requests whose row another transaction has locked. The statement can then only wait for a row that is being
 * inserted.
 *
 * Performance: `isSkipped` is a number, so that the planner expects one request, and uses the index as for a single
 * lock. For a boolean it expects fifty, and prefers to read thousands of rows.
 */
export function batchStep(table: string, { skipsIf = 'true' }: BatchOptions = {}): string {
  const row = `FROM ${table} WHERE key = requested.id`;
  const isLocked = `coalesce((SELECT 0 ${row} FOR UPDATE SKIP LOCKED), (SELECT 1 ${row}), 0)`;
  const isSkipped = `CASE WHEN ${skipsIf} THEN ${isLocked} ELSE num_nulls(id) END`;
  return `
batch AS MATERIALIZED (
  SELECT * FROM (
    SELECT value AS request, ordinality - 1 AS position, decode(value ->> 0, 'hex') AS id
    FROM jsonb_array_elements(${requests}) WITH ORDINALITY OFFSET 0
  ) AS requested WHERE ${isSkipped} = 0
)`;
}

/**
 * The form for a batch. Its parameters are $1, as in {@link batchStep}, and $2, `lock_timeout`.
 *
 * Returns a row for each request that it has not skipped: its `position`; `found`, whether the single statement would
 * have returned a row; and the columns of that row.
 */
export function batchForm(table: string, options?: BatchOptions): Form {
  return {
    from: ' FROM batch',
    key: (column) => `, ${column} AS key`,
    statement: ({ steps, main }) => `
WITH ${batchStep(table, options)},${readingRequests(`${steps ? `${steps},` : ''}\ndone AS (${main})`)}
SELECT CAST(batch.position AS text) AS position, done.key IS NOT NULL AS found, done.*
FROM batch FULL JOIN done ON done.key = batch.id`,
  };
}

/** Replaces each parameter with the value in `batch.request`, and the last one, `lock_timeout`, with $2. */
function readingRequests(text: string): string {
  const parameter = /CAST\(\$(\d+) AS text\)/g;
  const last = Math.max(...Array.from(text.matchAll(parameter), ([, number]) => Number(number)));
  return text.replace(parameter, (_, number) =>
    Number(number) === last ? 'CAST($2 AS text)' : `(batch.request ->> ${number - 1})`,
  );
}
