/** What a PostgreSQL server keeps of statements that hang: commits without their standby, and waits for a row. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { after, describe, test } from 'node:test';
import type { LockStore } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Client, Pool } from 'pg';
import { eventually } from '../../../../src/testing/fixture.js';
import { type Link, passOn, startProxy } from '../../../support/proxy/proxy.js';
import { startPgBouncer } from '../../../support/servers/pgbouncer.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { selfSigned } from '../../../support/servers/tls.js';

const server = await startPostgres(['-c', 'synchronous_standby_names=gone']);
const admin = new Client({ connectionString: server.url, options: '-c synchronous_commit=local' });
await admin.connect();
after(() => admin.end());
await admin.query(schema());
await admin.query('CREATE DATABASE empty');
const { files } = await selfSigned();
for (const [name, file] of Object.entries({
  'server.crt': files.certificate,
  'server.key': files.key,
})) {
  const content = await readFile(file, 'base64');
  await admin.query(`COPY (SELECT '${content}') TO PROGRAM 'umask 077; base64 -d > ${name}'`);
}
await admin.query('ALTER SYSTEM SET ssl = on');
await admin.query('SELECT pg_reload_conf()');
await eventually('it has TLS', async () => (await admin.query('SHOW ssl')).rows[0].ssl === 'on');

const observer = new Pool({ connectionString: server.url, max: 1 });
after(() => observer.end());

async function countWaiting(application: string, event = 'SyncRep'): Promise<number> {
  const waiting = 'SELECT FROM pg_stat_activity WHERE application_name = $1 AND wait_event = $2';
  return (await observer.query(waiting, [application, event])).rows.length;
}

const timeout = 2_000;

/** The second try has the same token, and finds the row that the cancelled commit has written on this server alone. */
async function assertCancels(store: LockStore, application: string): Promise<void> {
  const [name, token] = [randomUUID(), 'a'.repeat(32)];
  for (let tries = 0; tries < 2; tries++) {
    const failed = assert.rejects(store.acquire(name, token, 60_000), /no answer/);
    await eventually('the commit waits', async () => (await countWaiting(application)) === 1);
    await failed;
    await eventually('it no longer waits', async () => (await countWaiting(application)) === 0);
  }
}

/** Opens a store whose connections have this `application_name`. */
const kinds: Record<string, (url: string, ssl: boolean) => Promise<LockStore & AsyncDisposable>> = {
  openStore: (url, ssl) => openStore(`${url}&sslmode=${ssl ? 'prefer' : 'disable'}`, { timeout }),
  async "the application's pool"(url, ssl) {
    const pool = new Pool({
      connectionString: url,
      max: 1,
      ssl: ssl && { rejectUnauthorized: false },
    });
    return Object.assign(new PostgresStore(pool, { timeout }), {
      [Symbol.asyncDispose]: () => pool.end(),
    });
  },
};

describe('a commit that waits for a standby is cancelled, and is no grant', {
  concurrency: true,
}, () => {
  for (const [kind, open] of Object.entries(kinds)) {
    test(`${kind}, with TLS for the cancel request too`, async () => {
      const firstMessages: string[] = [];
      await using proxy = await startProxy(server.port, (link) => {
        link.client.once('data', (bytes: Buffer) => firstMessages.push(bytes.toString('hex')));
        passOn(link);
      });
      const application = randomUUID();
      const url = `${server.url.replace(`${server.port}`, `${proxy.port}`)}?application_name=${application}`;
      await using store = await open(url, true);
      await assertCancels(store, application);
      const sslRequest = '0000000804d2162f';
      assert.deepEqual(firstMessages, Array(4).fill(sslRequest));
    });

    for (const mode of ['session', 'transaction'] as const) {
      test(`${kind}, behind PgBouncer in ${mode} mode`, async () => {
        await using bouncer = await startPgBouncer(server.port, mode);
        const application = randomUUID();
        await using store = await open(`${bouncer.url}?application_name=${application}`, false);
        await assertCancels(store, application);
      });
    }
  }

  test('no statement follows a CREATE TABLE that has been cancelled', async () => {
    const links: Link[] = [];
    await using proxy = await startProxy(server.port, (link) => {
      // The store does not learn that its cancel request is through, so the statement's answer comes first.
      if (links.push(link) === 2) link.client.pipe(link.server);
      else passOn(link);
    });
    const application = randomUUID();
    const url = new URL(`empty?application_name=${application}&sslmode=disable`, server.url);
    url.port = `${proxy.port}`;
    await using store = await openStore(url.href, { timeout });
    const failed = assert.rejects(store.acquire('job', 'token', 60_000), /no answer/);
    await eventually('the commit waits', async () => (await countWaiting(application)) === 1);
    await failed;
    await eventually('the store has closed the connection', () => links[0]?.client.closed === true);
    await eventually('nothing waits', async () => (await countWaiting(application)) === 0);
  });

  test('a cancel request that arrives late ends no statement of the application', async (t) => {
    let deliver: (() => unknown) | undefined;
    let connections = 0;
    await using proxy = await startProxy(server.port, (link) => {
      if (++connections !== 2) return passOn(link);
      link.client.once('data', (bytes) => {
        deliver = () => link.server.write(bytes);
      });
    });
    const application = randomUUID();
    const pool = new Pool({
      connectionString: `${server.url.replace(`${server.port}`, `${proxy.port}`)}?application_name=${application}`,
      max: 1,
    });
    t.after(() => pool.end());
    await assert.rejects(
      new PostgresStore(pool, { timeout }).acquire('late', 'token', 60_000),
      /no answer/,
    );
    const {
      rows: [{ pid }],
    } = await observer.query('SELECT pid FROM pg_stat_activity WHERE application_name = $1', [
      application,
    ]);
    await admin.query('SELECT pg_advisory_lock(1)');
    const own = pool.query('SELECT pg_backend_pid() AS pid, pg_advisory_xact_lock(1)');
    await eventually('it runs', async () => (await countWaiting(application, 'advisory')) === 1);
    await eventually('the cancel request is sent', () => deliver !== undefined);
    deliver?.();
    await eventually('the commit has ended', async () => (await countWaiting(application)) === 0);
    await admin.query('SELECT pg_advisory_unlock(1)');
    assert.notEqual((await own).rows[0].pid, pid);
  });
});

test('a pool whose query method was replaced gets the statements through it', async (t) => {
  const pool = new Pool({ connectionString: server.url });
  t.after(() => pool.end());
  const { mock } = t.mock.method(pool, 'query');
  assert.equal(await new PostgresStore(pool).extend('job', 'nobody', 1), false);
  assert.equal(mock.callCount(), 1);
});

test("a wait for a locked row causes two errors on the server, and keeps the pool's connection", async (t) => {
  const pool = new Pool({
    connectionString: server.url,
    options: '-c synchronous_commit=local',
    max: 1,
  });
  t.after(() => pool.end());
  const seen = { connections: 0, errors: 0 };
  pool.on('connect', (client) => {
    seen.connections++;
    Object(client).connection.on('errorMessage', () => seen.errors++);
  });
  const store = new PostgresStore(pool, { timeout: '1m' });
  await store.acquire('row', 'holder', 1);
  await admin.query("BEGIN; SELECT FROM dlock_locks WHERE name = 'dlock:row' FOR UPDATE");
  let statements = 0;
  pool.on('acquire', () => statements++);
  const attempt = store.acquire('row', 'next', 60_000);
  await eventually('it has tried several times', () => statements >= 7);
  await admin.query('COMMIT');
  assert.equal((await attempt).granted, true);
  assert.deepEqual(seen, { connections: 1, errors: 2 });
});
