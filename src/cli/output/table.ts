/** Formats a table for a terminal. */
import { escaped } from '../../base/errors/escaped.js';

/** The greatest width of a column. A longer cell overflows, so that one long name leaves the other rows readable. */
const widest = 60;

/** @param rows the first row has the headings. */
export function tableOf(rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map(escaped));
  const widths: number[] = [];
  for (const row of cells) {
    for (const [column, { length }] of row.entries()) {
      if (length <= widest) widths[column] = Math.max(widths[column] ?? 0, length);
    }
  }
  const lineOf = (row: string[]) =>
    row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  ');
  return cells.map((row) => `${lineOf(row).trimEnd()}\n`).join('');
}
