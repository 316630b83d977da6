/** Reads the columns of an answer, in the form in which any client returns them. */
import { parseBoolean, unexpected } from '../shared/replies.js';

export type Row = Readonly<Record<string, unknown>>;
export type Rows = readonly Row[];

/** A client without a type parser for booleans returns the text of the server: `t` or `f`. */
export function booleanColumn(value: unknown): boolean {
  return parseBoolean(value === 't' || value === 'f' ? value === 't' : value);
}

/** Checks a row from `release` or `releaseShared`. They return a row, with the column `told`, only if they succeed. */
export function isReleased(row: object): true {
  if ('told' in Object(row)) return true;
  throw unexpected(row);
}

/** Reads a number that a statement has returned as text. */
export function numberOf(value: unknown): number {
  const number = typeof value === 'string' && value !== '' ? Number(value) : value;
  if (typeof number === 'number' && Number.isFinite(number)) return number;
  throw unexpected(value);
}

/** The milliseconds that are left; null stands for unknown. */
export function timeOf(value: unknown): number | undefined {
  return value === null ? undefined : Math.max(numberOf(value), 0);
}
