/** Reads the rows from the result of a query, in the form of any client. */
import { shown } from '../../../base/errors/shown.js';

/**
 * The result is an array of rows, an object with `rows` (`pg`, Kysely), or an array of the rows and the fields
 * (`mysql2`, and Knex and Drizzle over it).
 *
 * @throws TypeError for a result without rows.
 */
export function rowsOf(answer: unknown): readonly unknown[] {
  const rows = Array.isArray(answer) ? answer : Object(answer).rows;
  if (!Array.isArray(rows)) {
    const must = 'it must resolve to the rows, or to an object with `rows`';
    throw new TypeError(`the query returned no rows but ${shown(answer)}: ${must}`);
  }
  // If a query fails after its first rows, postgres.js 3 begins the connection's next result with as many empty slots.
  const start = rows.findIndex((row) => row !== undefined);
  if (start > 0) return rows.slice(start);
  const [first] = rows;
  if (rows.length !== 2 || !Array.isArray(first)) return rows;
  // Two rows as arrays look like the rows and the fields, but their columns are texts and numbers.
  return first.length === 0 || typeof first[0] === 'object' ? first : rows;
}

/** The first column of each row, whether the client gives rows as objects or as arrays. */
export function columnOf(answer: unknown): readonly unknown[] {
  return rowsOf(answer).map((row) => Object.values(Object(row))[0]);
}
