/** Reads and breaks locks in PostgreSQL, for the command. `queue-statements.ts` explains the columns. */

import type { Client, QueryResultRow } from 'pg';
import { periodLock, periodsOf } from '../../base/arguments/names.js';
import {
  answerTime,
  holderOf,
  type Inspector,
  isListed,
  type LockStatus,
} from '../shared/inspect.js';
import type { OwnPool } from '../shared/sql/connections.js';
import { Keys, shownNameOf } from './keys.js';
import { quotedTable } from './schema.js';
import { keyOf, now } from './statements.js';

/** How many rows `list` reads at once. Pages are large, since the server may sort the whole table for each page. */
const pageSize = 5_000;

/** The row of a lock. Times are in milliseconds since 1970. */
interface Row {
  readonly id: string;
  readonly name: string;
  readonly token: string;
  readonly fence: string;
  readonly ends: number;
  readonly now: number;
  readonly holders: Record<string, [ends: number, fence?: number, owner?: string]> | null;
  readonly queue: [id: string, ends: number][] | null;
}

export function inspectPostgres(
  pool: OwnPool<Pick<Client, 'query'>>,
  prefix: string,
  name: string,
): Inspector {
  const table = quotedTable('dlock', name);
  const keys = new Keys(prefix);
  const query = <Result extends QueryResultRow>(text: string, values: unknown[]) =>
    pool.use((client) => client.query<Result>(text, values), answerTime);
  const select = async (rest: string, values: unknown[]) => {
    const columns = `encode(key, 'hex') AS id, name, token, fence, holders, queue, ${now} AS now,
      CAST(extract(epoch FROM ends) * 1000 AS float8) AS ends`;
    return (await query<Row>(`SELECT ${columns} FROM ${table} WHERE ${rest}`, values)).rows;
  };

  /**
   * Restores a lock's name from the column `name`, as far as possible. The column has `?` for the NULs of a period, and
   * for other characters that are not printable ASCII.
   */
  const nameIn = (column: string, start: string) =>
    (start + column.slice((prefix + start).length)).replace(/^\?\?\["/, '\0\0["');

  return {
    async read(name) {
      const [row] = await select(`key = ${keyOf('$1')}`, [keys.of(name).key]);
      return row ? statusOf(name, row) : { name, holders: [], waiting: 0 };
    },
    async *list(start) {
      const isInUse = 'ends > statement_timestamp() OR queue IS NOT NULL';
      // $1 is the last key of the previous page, and $2 the beginning of the shown names.
      const page = `key > ${keyOf('$1')} AND starts_with(name, $2) AND (${isInUse}) ORDER BY key LIMIT ${pageSize}`;
      for (let after: string | undefined = ''; after !== undefined;) {
        const rows: Row[] = await select(page, [after, shownNameOf(prefix + start)]);
        after = rows[pageSize - 1]?.id;
        yield rows.flatMap((row) => {
          const name = nameIn(row.name, start);
          const status = { ...statusOf(name, row), isNameInexact: keys.of(name).key !== row.id };
          return isListed(name, start) ? [status] : [];
        });
      }
    },
    async transactions(name, period) {
      const start = period === undefined ? periodsOf(name) : periodLock(name, period);
      // $1 is the beginning of the shown names of all periods, or the key of the one period.
      const [isWanted, value] =
        period === undefined
          ? ['starts_with(name, $1)', shownNameOf(prefix + start)]
          : [`key = ${keyOf('$1')}`, keys.of(start).key];
      // `xmax` is the transaction that last changed the row. While it is open, it has a lock on its own id.
      const text = `SELECT name, own.pid FROM ${table} AS locks JOIN pg_locks AS own ON own.transactionid = locks.xmax
        WHERE own.granted AND own.mode = 'ExclusiveLock' AND own.pid IS NOT NULL AND ${isWanted}`;
      const { rows } = await query<{ name: string; pid: number }>(text, [value]);
      return rows.map((row) => ({
        name: nameIn(row.name, start),
        remedy: `end its process, or run: SELECT pg_terminate_backend(${row.pid});`,
      }));
    },
    async replace(name, holder, token) {
      const entry = `jsonb_build_array(holders -> tokens.mine -> 0, holders -> tokens.mine -> 1)`;
      const [change, isHeld] = holder.isShared
        ? [
            `holders = holders - tokens.mine || jsonb_build_object(tokens.replacement, ${entry})`,
            `token = '>shared' AND CAST(holders -> tokens.mine ->> 0 AS float8) > ${now}`,
          ]
        : ['token = tokens.replacement, holders = NULL', 'token = tokens.mine'];
      // $1 is the key, $2 the holder's token, and $3 the token that replaces it.
      const text = `UPDATE ${table} SET ${change}
        FROM (SELECT CAST($2 AS text) AS mine, CAST($3 AS text) AS replacement) AS tokens
        WHERE key = ${keyOf('$1')} AND ends > statement_timestamp() AND ${isHeld}`;
      return (await query(text, [keys.of(name).key, holder.token, token])).rowCount === 1;
    },
  };
}

function statusOf(name: string, { token, fence, ends, now, holders, queue }: Row): LockStatus {
  // Without a token, `holders` is the place of a process that polls, for which the lock is reserved.
  const exclusive = [token || (holders ? '>' : ''), [ends, Number(fence), holders?.owner]] as const;
  const all = token === '>shared' ? Object.entries(holders ?? {}) : [exclusive];
  const live = all.flatMap(([each, [ends, fence, record]]) =>
    each && ends > now
      ? [{ token: each, isShared: token === '>shared', expiresIn: ends - now, record, fence, now }]
      : [],
  );
  const granted = live.filter(({ token }) => !token.startsWith('>'));
  const places = (queue ?? []).filter(([, ends]) => ends > now);
  return {
    name,
    holders: granted.map(holderOf),
    waiting: live.length - granted.length + places.length,
  };
}
