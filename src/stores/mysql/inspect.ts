/** Reads and breaks locks in MySQL and MariaDB, for the command. `places.ts` explains the rows of waiting processes. */

import type { Connection, QueryResult, ResultSetHeader, RowDataPacket } from 'mysql2/promise';
import { periodLock, periodsOf } from '../../base/arguments/names.js';
import { brokenToken, doneToken } from '../../base/token-format.js';
import {
  answerTime,
  hashOf,
  holderOf,
  type Inspector,
  isListed,
  type LockStatus,
  pageSize,
} from '../shared/inspect.js';
import { sha256 } from '../shared/sha256.js';
import type { OwnPool } from '../shared/sql/connections.js';
import { lacksColumn } from './errors.js';
import { rangeOf } from './places.js';
import { longestLabel, now, quoted } from './statements.js';

/** The row of a lock. Times are in microseconds since 1970. */
interface Row extends RowDataPacket {
  readonly id: Buffer;
  readonly holder: Buffer;
  readonly ends: number;
  readonly fence: number;
  readonly now: number;
  readonly name?: Buffer | null;
  readonly owner?: Buffer | null;
}

/** Whether a row is a place in a queue. The parentheses are needed after NOT, in the mode `HIGH_NOT_PRECEDENCE`. */
const isPlace = '(RIGHT(id, 16) = LEFT(holder, 16))';
/** Less than every id. An empty string would be NULL in MariaDB's mode `EMPTY_STRING_IS_NULL`. */
const beforeAll = '00';
const markers = new Map([doneToken, brokenToken].map((token) => [sha256(token), token]));

/** Gives a statement more time in MariaDB, where the session has the shorter time limit of a lock's statements. */
const withTime = `/*M! SET STATEMENT max_statement_time=${answerTime / 1_000} FOR */ `;

export function inspectMysql(pool: OwnPool<Pick<Connection, 'query'>>, name: string): Inspector {
  const table = quoted(name);
  const notes = new Set<string>();

  /** @param level the isolation level, if it matters. */
  const query = <Result extends QueryResult>(text: string, values: string[], level?: string) =>
    pool.use(async (connection) => {
      if (level) await connection.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
      return connection.query<Result>(withTime + text, values);
    }, answerTime);

  /** Reads the rows of held locks. `rest` continues the WHERE clause. */
  async function select(rest: string, values: string[]): Promise<Row[]> {
    const text = `SELECT locks.*, ${now} AS now FROM ${table} AS locks WHERE ends > ${now} AND NOT ${isPlace} AND ${rest}`;
    const [rows, columns] = await query<Row[]>(text, values);
    if (!columns.some(({ name }) => name === 'owner')) {
      const added = ['name', 'owner'].map((column) => `ADD ${column} VARBINARY(${longestLabel})`);
      notes.add(
        `the table has no names and owners; to record them: ALTER TABLE ${table} ${added.join(', ')};`,
      );
    }
    return rows;
  }

  /** How many processes wait, by the first half of a lock's id. */
  async function countPlaces(range: string[]): Promise<Map<string, number>> {
    const text = `SELECT LOWER(HEX(LEFT(id, 16))) AS half, COUNT(*) AS places FROM ${table}
      WHERE id BETWEEN UNHEX(?) AND UNHEX(?) AND ends > ${now} AND ${isPlace} GROUP BY 1`;
    const [rows] = await query<RowDataPacket[]>(text, range);
    return new Map(rows.map(({ half, places }) => [half, places]));
  }

  /** The names of the periods that are done: all of a lock, or only the given one. */
  async function donePeriods(level: string, name: string, period: string | undefined) {
    const [column, isWanted, value] =
      period === undefined
        ? ['name', 'LOCATE(UNHEX(?), name) = 1', Buffer.from(periodsOf(name)).toString('hex')]
        : ['id', 'id = UNHEX(?)', sha256(periodLock(name, period))];
    const text = `SELECT ${column} FROM ${table} WHERE holder = UNHEX(?) AND ends > ${now} AND ${isWanted}`;
    try {
      const [rows] = await query<Row[]>(text, [sha256(doneToken), value], level);
      return rows.map((row) => (period === undefined ? `${row.name}` : periodLock(name, period)));
    } catch (error) {
      if (lacksColumn(error)) return []; // `select` has a note for this
      throw error;
    }
  }

  return {
    notes,
    async read(name) {
      const id = sha256(name);
      const [rows, places] = await Promise.all([
        select('id = UNHEX(?)', [id]),
        countPlaces(rangeOf(id)),
      ]);
      return statusOf(name, id, rows, places);
    },
    async *list(start) {
      const places = await countPlaces([beforeAll, 'f'.repeat(64)]);
      for (let after: string | undefined = beforeAll; after !== undefined;) {
        const rows: Row[] = await select(`id > UNHEX(?) ORDER BY id LIMIT ${pageSize}`, [after]);
        after = rows[pageSize - 1]?.id.toString('hex');
        yield rows.flatMap((row) => {
          const [id, name] = [row.id.toString('hex'), `${row.name ?? ''}`];
          const isNameInexact = sha256(name) !== id;
          const status = statusOf(name || `sha256=${id}`, id, [row], places);
          return !name || isListed(name, start) ? [{ ...status, isNameInexact }] : [];
        });
      }
    },
    // The server shows its transactions only to privileged users, but any user may read what they have written.
    async transactions(name, period) {
      const written = await donePeriods('READ UNCOMMITTED', name, period);
      const committed = new Set(await donePeriods('READ COMMITTED', name, period));
      const remedy = 'end its process, or find it in information_schema.innodb_trx and KILL it';
      return written.filter((each) => !committed.has(each)).map((name) => ({ name, remedy }));
    },
    async replace(name, holder, token) {
      const text = `UPDATE ${table} SET holder = UNHEX(?) WHERE id = UNHEX(?) AND holder = UNHEX(?) AND ends > ${now}`;
      const [result] = await query<ResultSetHeader>(text, [
        sha256(token),
        sha256(name),
        hashOf(holder),
      ]);
      return result.affectedRows === 1;
    },
  };
}

function statusOf(name: string, id: string, rows: Row[], places: Map<string, number>): LockStatus {
  const holders = rows.map(({ holder, ends, fence, now, owner: record }) => {
    const hash = holder.toString('hex');
    const token = markers.get(hash) ?? hash;
    return holderOf({ token, expiresIn: (ends - now) / 1_000, record, fence, now: now / 1_000 });
  });
  return { name, holders, waiting: places.get(id.slice(0, 32)) ?? 0 };
}
