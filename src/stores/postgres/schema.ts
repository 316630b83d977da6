/** The table of the locks: its name, and the statement that creates it. */
import { requirements } from '../../base/arguments/arguments.js';

/** `table` or `schema.table`. PostgreSQL allows 63 characters for each part. */
const names = /^([\w$-]{1,63}\.)?[A-Za-z_][A-Za-z0-9_]{0,62}$/;

/**
 * Puts the name in quotation marks, so that its case counts.
 *
 * @param callee the function or class that was given the name, for the message of an error.
 * @throws TypeError or RangeError for an invalid name.
 */
export function quotedTable(callee: string, table: string): string {
  const must = requirements(callee);
  must(TypeError, typeof table === 'string', 'table', 'be a string', table);
  const rule = 'be the name of a table, of letters, digits and _, or schema.table';
  must(RangeError, names.test(table), 'table', rule, table);
  return table.replace(/[^.]+/g, '"$&"');
}

/**
 * The times default to 1970 rather than to -infinity, from which PostgreSQL cannot subtract before version 17.
 *
 * @param table the name, in quotation marks.
 */
export const createTable = (table: string, create = 'CREATE TABLE') => `${create} ${table} (
  key     bytea       PRIMARY KEY,
  name    text        NOT NULL,
  token   text        NOT NULL DEFAULT '',
  ends    timestamptz NOT NULL DEFAULT 'epoch',
  fence   bigint      NOT NULL DEFAULT 0,
  awaited timestamptz NOT NULL DEFAULT 'epoch',
  holders jsonb,
  queue   jsonb
) WITH (fillfactor = 50)`;
