/** Tables and open transactions with which a lock on MySQL or MariaDB could get two holders. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, describe, test } from 'node:test';
import { acquire, once, type Query, settled, tryAcquire } from 'dlock-js';
import { MysqlStore, schema } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { CompiledQuery, Kysely, MysqlDialect } from 'kysely';
import { createPool } from 'mysql2';
import { eventually } from '../../../../src/testing/fixture.js';
import { openDatabase } from '../../../support/mysql.js';
import { never } from '../../../support/scripted-store.js';

const database = await openDatabase();
after(() => database[Symbol.asyncDispose]());
const { pool, url } = database;
const witness = new MysqlStore(pool);
const query: Query = (text, values) => pool.query(text, values);

/** Sends statements over one connection, in a transaction that `work` is called in. */
type Within = <T>(work: (query: Query) => Promise<T>) => Promise<T>;

const db = new Kysely({ dialect: new MysqlDialect({ pool: createPool(url) }) });
after(() => db.destroy());

const throughMysql2 =
  (method: 'query' | 'execute'): Within =>
  async (work) => {
    await using connection = await pool.getConnection();
    await connection.beginTransaction();
    const done = work((text, values) => Object(connection)[method](text, values));
    return await done.finally(() => connection.commit());
  };
const clients: Record<string, Within> = {
  mysql2: throughMysql2('query'),
  'mysql2 with prepared statements': throughMysql2('execute'),
  "Kysely, whose results lack the server's status": (work) =>
    db
      .transaction()
      .execute((trx) => work((text, values) => trx.executeQuery(CompiledQuery.raw(text, values)))),
};

describe('the table', () => {
  const faults: [what: string, change: string, repair: string, RegExp][] = [
    [
      'no key',
      'ALTER TABLE T DROP PRIMARY KEY',
      'ALTER TABLE T ADD UNIQUE (id)',
      /Make id its primary key/,
    ],
    [
      'a key of two columns',
      'ALTER TABLE T DROP PRIMARY KEY, ADD PRIMARY KEY (id, holder)',
      'ALTER TABLE T ADD UNIQUE (id)',
      /key on id alone/,
    ],
    [
      'a counter',
      'ALTER TABLE T ADD n INT AUTO_INCREMENT UNIQUE',
      'ALTER TABLE T DROP n',
      /AUTO_INCREMENT/,
    ],
    [
      'a trigger',
      'CREATE TRIGGER touch BEFORE UPDATE ON T FOR EACH ROW SET @touched = 1',
      'DROP TRIGGER touch',
      /Drop that trigger/,
    ],
  ];
  for (const [index, [what, change, repair, message]] of faults.entries()) {
    test(`with ${what} is refused and stays empty, until it is repaired`, async () => {
      const table = `changed${index}`;
      await pool.query(schema(table));
      await pool.query(change.replace(/\bT\b/, table));
      await using opened = await openStore(`${url}?table=${table}`);
      const stores = [opened, new MysqlStore(pool, { table }), new MysqlStore(query, { table })];
      for (const store of stores)
        await assert.rejects(tryAcquire(store, 'job'), { name: 'StoreError', message });
      assert.deepEqual((await pool.query(`SELECT * FROM ${table}`))[0], []);
      await pool.query(repair.replace(/\bT\b/, table));
      for (const store of stores) assert.ok(await (await tryAcquire(store, 'job'))?.release());
    });
  }

  test('may lack transactions, except for recordIn', async () => {
    await pool.query(schema('plain').replace('InnoDB', 'MyISAM'));
    const store = new MysqlStore(pool, { table: 'plain' });
    const recording = once(store, 'report', '2026-11-24T05', (_lease, run) =>
      throughMysql2('query')((query) => run.recordIn(query)),
    );
    await assert.rejects(recording, { name: 'TypeError', message: /engine to InnoDB/ });
    assert.equal((await once(store, 'report', '2026-11-24T05', () => {})).ran, true);
  });

  test('is read once, also if many attempts begin together', async () => {
    let reads = 0;
    const counted: Query = (text, values) => {
      if (text.includes('information_schema')) reads++;
      return query(text, values);
    };
    const store = new MysqlStore(counted, { timeout: '1m' });
    const take = () => acquire(store, randomUUID()).then((lease) => lease.release());
    await Promise.all(Array.from({ length: 30 }, take));
    await take();
    assert.equal(reads, 1);
  });

  test('is read again if the first read hangs', async () => {
    let requests = 0;
    const store = new MysqlStore((...statement) => (requests++ ? query(...statement) : never));
    void store.acquire('hangs', 'token', 1_000);
    await using _lease = await acquire(store, 'beside');
  });

  test('may be a view, and the user may have privileges only for its columns', async (t) => {
    await pool.query('CREATE VIEW seen AS SELECT * FROM dlock_locks');
    await using _ofView = await acquire(new MysqlStore(pool, { table: 'seen' }), 'view');
    const [username, columns] = [randomUUID().slice(0, 8), '(id, holder, ends, fence)'];
    await pool.query(`CREATE USER '${username}'`);
    t.after(() => pool.query(`DROP USER '${username}'`));
    const rights = `SELECT ${columns}, INSERT ${columns}, UPDATE ${columns}`;
    await pool.query(`GRANT ${rights} ON dlock_locks TO '${username}'`);
    await using store = await openStore(Object.assign(new URL(url), { username }));
    await using _ofUser = await acquire(store, 'columns');
  });
});

const refusal = { refusal: 'uncommitted', message: /open transaction.*pool of its own/ };

test("a pool's connection in a transaction is refused before a write, and keeps that transaction", async (t) => {
  await pool.query('CREATE TABLE orders (id int)');
  const shared = database.connect();
  const store = new MysqlStore(shared);
  await using lease = await acquire(store, 'held');
  await settled(store);
  const leaked = await shared.getConnection();
  await leaked.beginTransaction();
  await leaked.query('INSERT INTO orders VALUES (1)');
  leaked.release();
  await assert.rejects(lease.extend('1h'), refusal);
  await assert.rejects(tryAcquire(store, 'free'), refusal);
  await using _other = await acquire(witness, 'free');
  const { mock } = t.mock.method(shared, 'getConnection');
  await settled(store, { wait: 100 });
  assert.equal(mock.callCount(), 0, 'no release follows');
  await leaked.commit();
  assert.deepEqual((await pool.query('SELECT id FROM orders'))[0], [{ id: 1 }]);
  await lease.extend();
});

test('a COMMIT that is on its way causes no refusal', async () => {
  const shared = database.connect();
  const connection = await shared.getConnection();
  await connection.beginTransaction();
  const committed = Promise.all([connection.query('DO SLEEP(0.1)'), connection.commit()]);
  connection.release();
  const { granted } = await new MysqlStore(shared).acquire('behind a commit', 'token', 60_000);
  await committed;
  assert.equal(granted, true);
});

for (const [client, within] of Object.entries(clients)) {
  test(`${client}: a function in a transaction can neither take nor extend a lock`, async () => {
    const name = randomUUID();
    await witness.acquire(name, 'token', 60_000);
    await within(async (query) => {
      const store = new MysqlStore(query);
      await assert.rejects(store.acquire(randomUUID(), 'token', 60_000), /open transaction/);
      await assert.rejects(store.extend(name, 'token', 600_000), /open transaction/);
      await assert.rejects(store.releaseAfter(name, 'token', 600_000), /open transaction/);
      assert.equal(await store.release(name, 'token'), true);
    });
  });

  test(`${client}: concurrent attempts in one transaction are all refused`, async () => {
    await within(async (query) => {
      const store = new MysqlStore(query);
      const attempt = () => store.acquire(randomUUID(), 'token', 60_000);
      await Promise.all(
        Array.from({ length: 8 }, () => assert.rejects(attempt(), /open transaction/)),
      );
    });
  });

  test(`${client}: with allowTransaction, a function works in a transaction`, async () => {
    await within(async (query) => {
      const store = new MysqlStore(query, { allowTransaction: true });
      assert.equal((await store.acquire(randomUUID(), 'token', 60_000)).granted, true);
    });
  });
}

test('a function whose results show a transaction is refused, even if it commits each statement', async () => {
  const store = new MysqlStore((...statement) =>
    throughMysql2('query')((query) => query(...statement)),
  );
  await assert.rejects(tryAcquire(store, randomUUID()), refusal);
  await settled(store);
});

/** A function without the server's status, behind a proxy that acknowledges SET TRANSACTION itself. */
const withoutStatus =
  (send: Query): Query =>
  async (text, values) => {
    const [result] = (await send(text.replace(/^SET TRANSACTION.*/, 'DO 0'), values)) as unknown[];
    return Array.isArray(result) ? result : { insertId: Object(result).insertId };
  };

test('a proxy that acknowledges SET TRANSACTION does not hide a transaction', async () => {
  const take = (send: Query) =>
    new MysqlStore(withoutStatus(send)).acquire(randomUUID(), 'token', 60_000);
  assert.equal((await take(query)).granted, true);
  await assert.rejects(throughMysql2('query')(take), /open transaction/);
});

test('concurrent calls of recordIn may share a transaction', async () => {
  const names = Array.from({ length: 12 }, () => randomUUID());
  for (const name of names) await witness.acquire(name, 'token', 60_000);
  const recorded = await throughMysql2('query')((query) =>
    Promise.all(names.map((name) => witness.record(query, name, 'token', 'done', 60_000))),
  );
  assert.deepEqual(
    recorded,
    names.map(() => true),
  );
});

test('a caller in a transaction does not get a sound function refused', async () => {
  await throughMysql2('query')(async (inTransaction) => {
    const faulty = new MysqlStore(withoutStatus(inTransaction));
    const sound = new MysqlStore(
      withoutStatus(async (text, values) => {
        if (text.startsWith('RELEASE'))
          await assert.rejects(faulty.acquire(randomUUID(), 'token', 60_000), /open transaction/);
        return query(text, values);
      }),
    );
    assert.equal((await sound.acquire(randomUUID(), 'token', 60_000)).granted, true);
  });
});

test('a call of recordIn in the same transaction does not hide it from a grant', async () => {
  const name = randomUUID();
  await witness.acquire(name, 'token', 60_000);
  await throughMysql2('query')(async (inTransaction) => {
    let recorded: Promise<boolean> | undefined;
    const store = new MysqlStore(async (text, values) => {
      if (text.startsWith('RELEASE')) {
        recorded ??= witness.record(inTransaction, name, 'token', 'done', 1_000);
        await recorded;
      }
      const [result] = (await inTransaction(text, values)) as unknown[];
      return Array.isArray(result) ? result : { insertId: Object(result).insertId };
    });
    await assert.rejects(store.acquire(randomUUID(), 'token', 60_000), /open transaction/);
    assert.equal(await recorded, true);
  });
});

test('a probe that fails does not confirm a grant', async () => {
  const failing: Query = (text, values) =>
    text.includes('SAVEPOINT') || text === 'DO 0'
      ? Promise.reject(new Error('lost'))
      : query(text, values);
  const store = new MysqlStore(withoutStatus(failing));
  await assert.rejects(store.acquire(randomUUID(), 'token', 60_000), /lost/);
});

test("a function is refused if its pool sends the store's question over a connection without the transaction", async () => {
  await throughMysql2('query')(async (inTransaction) => {
    const store = new MysqlStore((text, values) =>
      (text.includes('INSERT INTO') ? inTransaction : query)(text, values),
    );
    await assert.rejects(store.acquire(randomUUID(), 'token', 60_000), /open transaction/);
  });
});

test('an attempt that is refused after its write is not repeated', async () => {
  let inserts = 0;
  await throughMysql2('query')(async (inTransaction) => {
    const store = new MysqlStore((text, values) => {
      if (text.includes('INSERT INTO')) inserts++;
      return inTransaction(text, values);
    });
    await assert.rejects(tryAcquire(store, randomUUID()), refusal);
  });
  assert.equal(inserts, 1);
});

test('a waiting caller that is refused after it has joined the queue gives its place up', async () => {
  const shared = database.connect();
  const connection = await shared.getConnection();
  const leaked = await shared.getConnection();
  await leaked.beginTransaction();
  const count = async () => Object((await pool.query('SELECT COUNT(*) AS n FROM waited'))[0])[0].n;
  await pool.query(schema('waited'));
  await using _held = await acquire(new MysqlStore(pool, { table: 'waited' }), 'job');
  let refusals = 0;
  const getConnection = async () => {
    const isQueued = (await count()) > 1 && refusals++ < 2;
    return Object.create(isQueued ? leaked : connection, { release: { value() {} } });
  };
  const store = new MysqlStore(Object.assign(Object.create(shared), { getConnection }), {
    table: 'waited',
  });
  await assert.rejects(acquire(store, 'job'), refusal);
  await settled(store);
  assert.equal(await count(), 1);
  await leaked.rollback();
});

test('a function in a transaction cannot renew its place in the queue', async () => {
  const name = randomUUID();
  await using _held = await acquire(witness, name);
  await witness.acquire(name, 'ahead', 60_000, 60_000);
  let send = query;
  const store = new MysqlStore((...statement) => send(...statement));
  const wait = () => store.acquire(name, 'token', 60_000, 1);
  await wait();
  await throughMysql2('query')(async (inTransaction) => {
    send = inTransaction;
    const isRefused = () =>
      wait().then(
        () => false,
        ({ message }) => /open transaction/.test(message),
      );
    await eventually('the store refuses', isRefused, 10_000);
  });
});

for (const field of ['message', 'errno']) {
  test(`a function is refused only in a transaction, also if it keeps only the ${field} of an error`, async () => {
    const take = (send: Query) => {
      const store = new MysqlStore((...statement) =>
        send(...statement).then(
          (answer) => ({ insertId: Object(answer)[0].insertId }),
          (error) => Promise.reject(new Error(`database: ${error[field]}`)),
        ),
      );
      return store.acquire(randomUUID(), 'token', 60_000);
    };
    await assert.rejects(throughMysql2('query')(take), /open transaction/);
    assert.equal((await take(query)).granted, true);
  });
}
