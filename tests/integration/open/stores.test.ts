/** Opened stores on real servers: outages, capabilities, tables and closing. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { acquire, locked, once, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { type ScheduledRun, schedule } from 'dlock-js/schedule';
import { execa } from 'execa';
import { type Client, Pool } from 'pg';
import type { ManagedStore } from '../../../src/open/managed-store.js';
import { serverOf } from '../../../src/stores/shared/server-access.js';
import type { OwnPool } from '../../../src/stores/shared/sql/connections.js';
import { eventually } from '../../../src/testing/fixture.js';
import { statusOf } from '../../support/command.js';
import { openDatabase } from '../../support/mysql.js';
import { type Link, startProxy } from '../../support/proxy/proxy.js';
import { startPgBouncer } from '../../support/servers/pgbouncer.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startEtcd, startMemcached, startRedis } from '../../support/servers.js';
import { compile } from '../../support/workers.js';
import { assertEach, attempt, ran } from './attempts.js';

const [postgres, mysql] = await Promise.all([startPostgres(), openDatabase()]);
const pool = new Pool({ connectionString: postgres.url });
after(() => Promise.all([pool.end(), mysql[Symbol.asyncDispose]()]));
const urls = {
  Redis: (await startRedis()).url,
  Memcached: `memcached://${(await startMemcached()).address}`,
  PostgreSQL: postgres.url,
  MySQL: mysql.url,
  etcd: (await startEtcd()).url.replace('http', 'etcd'),
};

/** Adds 10 ms to each round trip. */
function distant({ client, server, cut }: Link): void {
  for (const socket of [client, server]) socket.once('close', cut);
  client.on('data', (data) => setTimeout(() => server.write(data), 10));
  server.pipe(client);
}

async function throughProxy(t: TestContext, direct: string) {
  const { port } = new URL(direct);
  const proxy = await startProxy(Number(port), distant);
  t.after(() => proxy[Symbol.asyncDispose]());
  return { proxy, url: direct.replace(`:${port}`, `:${proxy.port}`) };
}

for (const [name, direct] of Object.entries(urls)) {
  test(`${name}: opens during an outage, outlasts another, and has the capabilities of its class`, async (t) => {
    const { proxy, url } = await throughProxy(t, direct);
    proxy.refuse();
    await using store = await openStore(url);
    await assert.rejects(store.release('job', 'nobody'));
    const answers = () =>
      store.release('job', 'nobody').then(
        () => true,
        () => false,
      );
    proxy.accept();
    await eventually('it connects', answers);
    proxy.cut();
    await eventually('it reconnects', answers);

    await using other = await openStore(direct);
    const held = await acquire(other, 'job');
    assert.equal(await tryAcquire(store, 'job'), null);
    const waiter = locked(store, 'job', ({ fence }) => fence, { wait: Infinity });
    await held.release();
    const outcome = await waiter;
    assert.ok(outcome.ran && (name === 'Memcached' || Number(outcome.value) > Number(held.fence)));

    const { store: inner } = await (store as ManagedStore).connect();
    for (const key of ['maxTtl', 'ordered', 'limits', 'connected'] as const) {
      assert.equal(store[key], inner[key], key);
    }
    for (const key of ['acquireShared', 'watch', 'record'] as const) {
      assert.equal(typeof store[key], typeof inner[key], key);
    }
  });
}

for (const [state, change] of [
  ['up', 'accept'],
  ['down', 'refuse'],
  ['silent', 'silence'],
] as const) {
  test(`a process ends after it has closed its stores, while the servers are ${state}`, async (t) => {
    const routes = await Promise.all(Object.values(urls).map((url) => throughProxy(t, url)));
    const all = routes.map(({ url }) => url);
    const worker = compile(new URL('workers/closing.ts', import.meta.url));
    const running = execa(process.execPath, [worker, ...all, all.join()]);
    running.stdout.once('data', () => {
      for (const { proxy } of routes) proxy[change]();
      running.stdin.end();
    });
    assert.equal((await running).stderr, '');
  });
}

for (const [name, url] of Object.entries(urls)) {
  test(`${name}: a call of once with the default of retain renews the marker of its period`, async () => {
    await using store = await openStore(url);
    const month = (retain?: string) => once(store, 'invoices', '2026-11-01', () => {}, { retain });
    assert.ok((await month('1h')).ran);
    assert.deepEqual(await month(), { ran: false, reason: 'done' });
    const { periods } = await statusOf(['invoices', '--once', '2026-11-01'], { store: url });
    assert.ok(periods[0].expiresIn > 25 * 3_600_000, inspect(periods));
  });
}

test('close releases the lock that an aborted attempt was granted', async (t) => {
  const store = await openStore((await throughProxy(t, urls.Redis)).url);
  await store.release('aborted', 'nobody');
  const stop = new AbortController();
  const send = store.acquire;
  store.acquire = (...request) => send(...request).finally(() => stop.abort());
  await assert.rejects(tryAcquire(store, 'aborted', { signal: stop.signal }));
  await store.close();
  await using other = await openStore(urls.Redis);
  assert.ok((await locked(other, 'aborted', () => {})).ran);
});

test('a password that Redis quotes is in no error', async () => {
  await using server = await startRedis(
    '--rename-command HELLO A --rename-command AUTH B'.split(' '),
  );
  await using store = await openStore(server.url.replace('//', '//:swordfish@'));
  const text = inspect([store, await tryAcquire(store, 'job').catch((error) => error)], false, 9);
  assert.match(text, /unknown command/);
  assert.doesNotMatch(text, /swordfish/);
});

for (const name of ['PostgreSQL', 'MySQL'] as const) {
  test(`${name}: many stores create the table at once, but none with createTable: false`, async () => {
    const url = `${urls[name]}?table=created&connect_timeout=60`;
    assert.match(await attempt(url, { createTable: false }), /CREATE TABLE/);
    const attempts = Array.from({ length: 20 }, () => attempt(url, { ttl: '5m', timeout: '1m' }));
    for (const outcome of await Promise.all(attempts)) assert.match(outcome, /^(ran|held)$/);
  });

  test(`${name}: a table that is dropped is created again`, async () => {
    await using store = await openStore(`${urls[name]}?table=dropped`, { timeout: '1m' });
    assert.ok((await locked(store, 'job', () => {})).ran);
    await (name === 'MySQL'
      ? mysql.pool.query('DROP TABLE dropped')
      : pool.query('DROP TABLE dropped'));
    assert.ok((await locked(store, 'job', () => {})).ran);
  });

  test(`${name}: recordIn commits the period with the application's transaction`, async () => {
    await using store = await openStore(urls[name]);
    const client = await (name === 'MySQL' ? mysql.pool.getConnection() : pool.connect());
    const query = (text: string, values?: unknown[]) =>
      Reflect.apply(client.query, client, [text, values]);
    const crashing = once(store, 'import', '2026-11-24', async (_, run) => {
      await query('BEGIN');
      await run.recordIn(query);
      await query('COMMIT');
      throw new Error('after the commit');
    });
    await assert.rejects(
      crashing.finally(() => client.release()),
      /after the commit/,
    );
    assert.deepEqual(await once(store, 'import', '2026-11-24', () => {}), {
      ran: false,
      reason: 'done',
    });
  });
}

test('PostgreSQL: a scheduled run records itself, under the period that once takes', async () => {
  await using store = await openStore(urls.PostgreSQL);
  const client = await pool.connect();
  const errors: unknown[] = [];
  let recorded = '';
  const body = async (_: unknown, { period, recordIn }: ScheduledRun) => {
    void job.stop();
    await client.query('BEGIN');
    await recordIn((text, values) => client.query(text, values));
    await client.query('COMMIT');
    recorded = period;
    throw new Error('after the commit');
  };
  const job = schedule(store, 'report', '* * * * * *', body, {
    onError: (error) => errors.push(error),
  });
  await eventually(
    'the run has ended',
    () => errors.some((error) => /after the commit/.test(`${error}`)),
    60_000,
  ).finally(() => client.release());
  await job.stop();
  assert.deepEqual(await once(store, 'report', recorded, () => {}), { ran: false, reason: 'done' });
});

test('PostgreSQL: parameters and variables reach the server, and the URL takes precedence', async () => {
  await pool.query('CREATE SCHEMA a; CREATE SCHEMA b; CREATE SCHEMA c; CREATE SCHEMA "my-app"');
  const variables = { PGHOST: '127.0.0.1', PGPORT: `${postgres.port}`, PGUSER: 'postgres' };
  await assertEach(`postgres://${new URL(postgres.url).pathname}`, [
    ['schema=a&pgbouncer=true', ran, variables],
    ['schema=my-app', ran, variables],
    ['options=-c%20search_path%3Db', ran, { ...variables, PGOPTIONS: '-c search_path=a' }],
    ['', ran, { ...variables, PGOPTIONS: '-c search_path=c' }],
  ]);
  await pool.query('SELECT FROM a.dlock_locks, b.dlock_locks, c.dlock_locks, "my-app".dlock_locks');
  await using store = await openStore(`${postgres.url}?application_name=cron`, { timeout: '7s' });
  const server = serverOf((await (store as ManagedStore).connect()).store);
  assert.equal(server?.kind, 'postgres');
  const { rows } = await (server.client as OwnPool<Client>).use((client) =>
    client.query(
      "SELECT current_setting('application_name') || ' ' || current_setting('lock_timeout') AS settings",
    ),
  );
  assert.deepEqual(rows, [{ settings: 'cron 7s' }]);
});

test('PostgreSQL: works behind PgBouncer, which refuses lock_timeout', async () => {
  await using bouncer = await startPgBouncer(postgres.port);
  assert.match(await attempt(bouncer.url), ran);
});
