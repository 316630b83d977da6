/** The errors of MySQL and MariaDB that the store handles, also if a query builder has wrapped them. */
import { causesOf, reasonOf } from '../../base/errors/errors.js';

/**
 * The server has rolled the statement back, and it can be repeated:
 * - 1213: a deadlock, also between the nodes of a cluster
 * - 1020: another transaction changed the row first, in MariaDB with `innodb_snapshot_isolation`
 * - 3101: another transaction changed the row first, on another node of MySQL's Group Replication
 */
const rolledBack: readonly unknown[] = [1020, 1213, 3101];
/** Read-only: a replica (1290), the transaction (1792), or InnoDB (1036, 1836, 1874). */
const readOnly: readonly unknown[] = [1036, 1290, 1792, 1836, 1874];
export const noSuchTable = 1146;
/** Another transaction has locked the row: the wait has timed out (1205), or MySQL was told not to wait (3572). */
const rowLocked: readonly unknown[] = [1205, 3572];
/** The user has no privilege for this statement on the table. */
const denied = 1142;

/** A column does not exist, or the user has no privilege for it. */
const unusableColumn: readonly unknown[] = [1054, 1143];

/** The server or a proxy does not allow a statement (1044, 1142, 1143), or does not understand it. */
const unsupported: readonly unknown[] = [1044, denied, 1143, 1064, 1105, 1109, 1235];

/** The most times that a statement is sent if the server keeps rolling it back. */
const maxSends = 10;

const isRolledBack = (error: unknown) => rolledBack.includes(errnoOf(error));
export const isRowLocked = (error: unknown) => rowLocked.includes(errnoOf(error));
export const isDenied = (error: unknown) => errnoOf(error) === denied;
export const isTableMissing = (error: unknown) => errnoOf(error) === noSuchTable;
export const lacksColumn = (error: unknown) => unusableColumn.includes(errnoOf(error));
export const isUnsupported = (error: unknown) => unsupported.includes(errnoOf(error));
export const isReadOnly = (error: unknown) => readOnly.includes(errnoOf(error));

/** Whether a statement is not allowed in a transaction. Some wrappers keep only a message, with the number or with the server's text. */
export function isRefusedInTransaction(error: unknown): boolean {
  return (
    errnoOf(error) === 1568 || /\b1568\b|while a transaction is in progress/.test(reasonOf(error))
  );
}

/** Whether a savepoint does not exist. The message counts for the same reason as in `isRefusedInTransaction`. */
export function lacksSavepoint(error: unknown): boolean {
  return errnoOf(error) === 1305 || /\b1305\b|SAVEPOINT .*does not exist/.test(reasonOf(error));
}

/** Whether the error is about a row or the table, so that a new connection would not help. */
export function isAboutTable(error: unknown): boolean {
  return [...rolledBack, ...unusableColumn, ...rowLocked, noSuchTable].includes(errnoOf(error));
}

/** Whether the server has answered with this error, and keeps the connection. */
export function isAnswer(error: unknown): boolean {
  const { sqlState, fatal } = Object(error) as { sqlState?: unknown; fatal?: unknown };
  return typeof sqlState === 'string' && fatal !== true;
}

export async function repeatIfRolledBack<T>(send: () => Promise<T>): Promise<T> {
  for (let sends = 1; ; sends++) {
    try {
      return await send();
    } catch (error) {
      if (sends === maxSends || !isRolledBack(error)) throw error;
    }
  }
}

function errnoOf(error: unknown): unknown {
  // Sequelize keeps the error of the driver as `parent`.
  const numbers = [...causesOf(error), Object(error).parent].map((cause) => Object(cause).errno);
  return numbers.find((errno) => typeof errno === 'number');
}
