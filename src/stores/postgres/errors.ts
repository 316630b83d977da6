/** The error codes of PostgreSQL that the store handles: see "PostgreSQL Error Codes" in its manual. */

/** A serialization failure and a deadlock: the server has rolled the statement back, and it can be repeated. */
export const rolledBack: ReadonlySet<string> = new Set(['40001', '40P01']);

export const noSuchTable = '42P01';

/** No unique index fits the ON CONFLICT of a statement. */
export const noUniqueKey = '42P10';

/** A cast has failed, by which a statement refuses the type of the column `ends`. */
export const invalidText = '22P02';

/** The server has waited for a locked row, or table, for as long as `lock_timeout` allows. */
export const isRowLocked = (error: unknown) => sqlStateOf(error) === '55P03';

/** The server is a standby, or the transaction is read-only. */
export const isReadOnly = (error: unknown) => sqlStateOf(error) === '25006';

/** The application has called `end()` on its client of postgres.js. */
export const isClientEnded = (error: unknown) => Object(error).code === 'CONNECTION_ENDED';

/** Whether the error is about a row or the table, so that a new connection would not help. */
export function isAboutTable(error: unknown): boolean {
  const state = sqlStateOf(error) ?? '';
  return (
    isRowLocked(error) || [...rolledBack, noSuchTable, noUniqueKey, invalidText].includes(state)
  );
}

/** Whether the server has answered with this error of pg or postgres.js, and keeps the connection. */
export function isAnswer(error: unknown): boolean {
  // The severity is translated. These are the codes for a failed connection, and for a session that the server ends.
  return 'severity' in Object(error) && !/^(08|57P|25P0[34])/.test(Object(error).code);
}

/**
 * Whether the server has rolled a statement back for a reason that may lie in one of its rows, such as a constraint, a
 * trigger or a lock timeout. A trigger may raise any code, so this lists the codes that concern the session, the table
 * or the server instead. 42501 is the exception in its class, since a row security policy raises it. After an
 * internal error (XX), as from a pooler, the statement may even have been committed.
 */
export const mayConcernOneRow = (error: unknown) =>
  isAnswer(error) && !/^(0A|25|28|3[DF]|42(?!501)|5[38]|XX)/.test(Object(error).code);

/** The properties in which libraries keep the error of their driver. */
const wrappings = ['meta', 'cause', 'driverError', 'driverAdapterError', 'parent'];

/** The SQLSTATE of an error. Looks at wrapped errors first, since the codes of Prisma look like a SQLSTATE. */
export function sqlStateOf(error: unknown, depth = 0): string | undefined {
  const fields = Object(error) as Partial<Record<string, unknown>>;
  for (const wrapping of depth < 3 ? wrappings : []) {
    const state = sqlStateOf(fields[wrapping], depth + 1);
    if (state !== undefined) return state;
  }
  // Prisma keeps the SQLSTATE of the driver as `originalCode`.
  const { originalCode, code = originalCode } = fields;
  return typeof code === 'string' && /^[0-9A-Z]{5}$/.test(code) ? code : undefined;
}
