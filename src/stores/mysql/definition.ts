/** Refuses a table on which the statements would succeed with wrong results. A store reads its definition only once. */
import { refusedSetUp } from '../../base/errors/set-up.js';
import { within } from '../../base/time/time-limit.js';
import { isUnsupported } from './errors.js';
import { valuesOf } from './results.js';
import { quoted } from './statements.js';

const faults: Partial<Record<string, string>> = {
  key: 'has no primary or unique key on id alone, so every caller would get the lock. Make id its primary key',
  counter:
    "has an AUTO_INCREMENT column, whose value would replace the store's results. Drop that column",
  trigger: "has a trigger on UPDATE, which would hide the store's results. Drop that trigger",
};

const noAutocommit =
  "the store's connection has autocommit off, so its statements stay in an open transaction, whose rollback could give the lock a second holder. Turn autocommit on, or give the store a pool of its own";

/** The condition that finds a table in `information_schema`. Its name has no characters that need escaping. */
export function isTable(table: string, ofSchema = 'TABLE_SCHEMA', ofName = 'TABLE_NAME'): string {
  const [name, database] = table.split('.').reverse();
  return `${ofSchema} = ${database ? `'${database}'` : 'DATABASE()'} AND ${ofName} = '${name}'`;
}

/**
 * Returns `autocommit`, a key of `faults`, `engine` if that has no transactions, or NULL.
 *
 * - If MySQL's default is to have `autocommit` off, a session's status still says that it is on.
 * - A view passes, since it has no keys of its own. Only a user with the privilege TRIGGER sees triggers.
 * - The statement also names the table itself, so that it fails like any other if the table is missing.
 */
const findFault = (table: string) => `SELECT IF(@@autocommit = 0, 'autocommit', (SELECT CASE
  WHEN NOT EXISTS (SELECT 1 FROM information_schema.STATISTICS WHERE ${isTable(table)} AND NON_UNIQUE = 0
    GROUP BY INDEX_NAME HAVING COUNT(*) = 1 AND MAX(LOWER(COLUMN_NAME)) = 'id') THEN 'key'
  WHEN EXISTS (SELECT 1 FROM information_schema.COLUMNS WHERE ${isTable(table)} AND LOWER(EXTRA) LIKE '%auto_increment%')
    THEN 'counter'
  WHEN EXISTS (SELECT 1 FROM information_schema.TRIGGERS WHERE ${isTable(table, 'EVENT_OBJECT_SCHEMA', 'EVENT_OBJECT_TABLE')}
    AND EVENT_MANIPULATION = 'UPDATE') THEN 'trigger'
  WHEN ENGINE IN ('MyISAM', 'Aria', 'MEMORY') THEN 'engine' END
FROM information_schema.TABLES
WHERE ${isTable(table)} AND TABLE_TYPE <> 'VIEW' AND NOT EXISTS (SELECT 1 FROM ${quoted(table)} WHERE FALSE))) AS fault`;

export class Definition {
  /** A refusal is not remembered, so a table that has been repaired works at once. */
  hasPassed = false;
  /** Locks also work without them, but a rollback would not undo the record of a run. */
  hasTransactions = true;
  readonly #send: (text: string) => Promise<unknown>;
  readonly #table: string;
  readonly #timeout: number;
  #reading: Promise<void> | undefined;

  constructor(send: (text: string) => Promise<unknown>, table: string, timeout: number) {
    this.#send = send;
    this.#table = table;
    this.#timeout = timeout;
  }

  /** Simultaneous attempts share one read. If that fails, or hangs on a dead connection, each makes its own. */
  async check(): Promise<void> {
    if (this.#reading)
      await within(this.#timeout / 5, 'no answer', this.#reading, 'idle').catch(() => {});
    if (this.hasPassed) return;
    this.#reading = this.#read();
    await this.#reading;
  }

  /** The table passes if the server or a proxy does not allow the read, or if a query function returns no rows. */
  async #read(): Promise<void> {
    const answer = await this.#send(findFault(this.#table)).catch((error) => {
      if (!isUnsupported(error)) throw error;
    });
    const hasRows = Array.isArray(Object(answer).rows ?? answer);
    const [found = ''] = hasRows ? valuesOf(answer) : [];
    if (found === 'autocommit') throw refusedSetUp('uncommitted', new Error(noAutocommit));
    const fault = faults[found];
    if (fault)
      throw refusedSetUp('table-definition', new Error(`the table ${this.#table} ${fault}`));
    this.hasTransactions = found !== 'engine';
    this.hasPassed = true;
  }
}
