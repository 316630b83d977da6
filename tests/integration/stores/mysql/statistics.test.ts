/**
 * A table has 40,000 rows, while its statistics say that it is empty. MySQL then prefers to read the whole table for a
 * statement about several ids. MariaDB does not, so these tests find a missing hint only on MySQL.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MysqlStore } from 'dlock-js/mysql';
import type { ResultSetHeader, RowDataPacket } from 'mysql2/promise';
import {
  deadPlaces,
  join,
  readQueue,
  removePlaces,
  viewOf,
} from '../../../../src/stores/mysql/places.js';
import { valuesOf } from '../../../../src/stores/mysql/results.js';
import { type Statement, Statements } from '../../../../src/stores/mysql/statements.js';
import { sha256 } from '../../../../src/stores/shared/sha256.js';
import { openDatabase } from '../../../support/mysql.js';

const request = { id: sha256('import'), holder: sha256('ours'), ttl: 60_000 };

/** How a user may have changed the table. */
const shapes = {
  'the usual table': [],
  'an index on ends': ['ADD INDEX (ends)'],
  'another primary key': [
    'DROP PRIMARY KEY, ADD UNIQUE (id), ADD surrogate BINARY(36) PRIMARY KEY',
    'ALTER surrogate SET DEFAULT (UUID())',
  ],
};

/** One lock in twenty is stale, and the others are held. */
async function openGrownTable(changes: string[]) {
  const database = await openDatabase();
  const name = `${new URL(database.url).pathname.slice(1)}.dlock_locks`;
  const statements = new Statements(name, 5_000);
  const session = database.connect({ connectionLimit: 1 });
  for (const change of changes) await session.query(`ALTER TABLE dlock_locks ${change}`);
  await session.query('ALTER TABLE dlock_locks STATS_AUTO_RECALC = 0');
  await session.query(`INSERT INTO dlock_locks (id, holder, ends, fence)
    WITH RECURSIVE numbers (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM numbers WHERE i < 200)
    SELECT UNHEX(SHA2(a.i * 200 + b.i, 256)), '', IF(a.i > 10, (UNIX_TIMESTAMP() + 3600) * 1000000, 0), 0
    FROM numbers AS a, numbers AS b ORDER BY 1`);
  const send = ({ text, values }: Statement) => session.query<ResultSetHeader>(text, values);
  const rowsRead = async () => {
    const [rows] = await session.query<RowDataPacket[]>(`SHOW SESSION STATUS LIKE 'Handler_read%'`);
    return rows.reduce((sum, { Value }) => sum + Number(Value), 0);
  };
  return {
    [Symbol.asyncDispose]: () => database[Symbol.asyncDispose](),
    session,
    statements,
    send,
    store: new MysqlStore(session, { table: name }),
    async readingAtMost<Result>(most: number, work: () => Promise<Result>) {
      // This makes the server load the stored statistics again.
      await session.query('FLUSH TABLES dlock_locks');
      const before = await rowsRead();
      const result = await work();
      const reads = (await rowsRead()) - before;
      assert.ok(reads <= most, `the server read ${reads} rows, more than ${most}`);
      return result;
    },
  };
}

for (const [shape, changes] of Object.entries(shapes)) {
  test(`mysql: despite outdated statistics, a sweep reads only its sample (${shape})`, async () => {
    await using table = await openGrownTable(changes);
    const { session, statements, send, store, readingAtMost } = table;
    // A sweep starts at a random id. MySQL chooses another plan if that is near the first or the last id.
    for (const start of ['02', '80', 'fe']) {
      const sample = statements.findStale(start.padEnd(64, '0'));
      assert.ok(valuesOf(await readingAtMost(10_000, () => send(sample))).length > 0);
    }
    await readingAtMost(10_000, async () => {
      await store.release('import', 'ours');
      await store.settled();
    });
    const [stale] = await session.query<RowDataPacket[]>(
      'SELECT 1 FROM dlock_locks WHERE ends = 0',
    );
    assert.ok(stale.length < 2_000, 'the sweep has deleted rows');
  });

  test(`mysql: despite outdated statistics, a queue reads only its places (${shape})`, async () => {
    await using table = await openGrownTable(changes);
    const { statements, send, readingAtMost } = table;
    const sendNarrow = (statement: Statement) => readingAtMost(1_000, () => send(statement));
    for (let index = 0; index < 50; index++)
      await send(join(statements, { ...request, holder: sha256(`waiter ${index}`) }, 0, 1));
    assert.equal(viewOf(await sendNarrow(readQueue(statements, request, 0))).expired, 50);
    const dead = valuesOf(await sendNarrow(deadPlaces(statements, request, 0)));
    const [{ affectedRows }] = await sendNarrow(removePlaces(statements, request, dead, 0));
    assert.equal(affectedRows, 50);
  });
}
