/** Reads the results of statements, whose form depends on the client and its settings. */
import { columnOf } from '../shared/sql/rows.js';

/** The first column of each row, as text. With `nestTables`, a client wraps the columns of each table in an object. */
export function valuesOf(answer: unknown): string[] {
  return columnOf(answer).map((value) => {
    const isNested = typeof value === 'object' && value !== null && !ArrayBuffer.isView(value);
    return String(isNested ? Object.values(value)[0] : value);
  });
}

/** The flags of the server's status. mysql2 has them in the result of a write, which some query builders pass on. */
export function statusOf(answer: unknown): unknown {
  return headerOf(answer).serverStatus;
}

/** mysql2, and Knex and Drizzle over it, return the result of a write in an array. */
function headerOf(answer: unknown): Partial<Record<string, unknown>> {
  return Object(Array.isArray(answer) ? answer[0] : answer);
}

/**
 * Reads the LAST_INSERT_ID from a result. It is a number, a BigInt or text, depending on the settings of the client.
 * Kysely leaves out an `insertId` of 0.
 *
 * @throws TypeError for a result without one.
 */
export function insertIdOf(answer: unknown): number {
  const { insertId, numAffectedRows } = headerOf(answer);
  const id = Number(insertId ?? (numAffectedRows === undefined ? NaN : 0));
  if (Number.isSafeInteger(id) && id >= 0) return id;
  throw new TypeError(`the query returned no insertId but ${String(insertId)}`);
}
