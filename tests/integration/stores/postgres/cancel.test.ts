/** What a PostgreSQL server keeps of statements that hang: commits without their standby, and waits for a row. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import dns from 'node:dns';
import { readFile } from 'node:fs/promises';
import { after, describe, mock, test } from 'node:test';
import { type LockStore, tryAcquire } from 'dlock-js';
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

/** The names that end in `.test`, and their addresses. */
const addresses = new Map<string, string>();
const { lookup } = dns;
mock.method(dns, 'lookup', (host: string, ...rest: [unknown, (error: Error) => void]) => {
  const address = host.endsWith('.test') ? addresses.get(host) : host;
  if (address) Reflect.apply(lookup, dns, [address, ...rest]);
  else setImmediate(rest[1], new Error(`${host} has moved`));
});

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

    test(`${kind}, although the name of the server has moved`, async () => {
      const application = randomUUID();
      const host = `${application}.test`;
      addresses.set(host, '127.0.0.1');
      const url = `${server.url.replace('127.0.0.1', host)}?application_name=${application}`;
      await using store = await open(url, true);
      const failed = assert.rejects(store.acquire(application, 'token', 60_000), /no answer/);
      await eventually('the commit waits', async () => (await countWaiting(application)) === 1);
      addresses.delete(host);
      await failed;
      await eventually('it no longer waits', async () => (await countWaiting(application)) === 0);
    });

    test(`${kind}, except behind PgBouncer, which gets no cancel request`, async () => {
      await using bouncer = await startPgBouncer(server.port, 'transaction');
      const url = new URL(`${bouncer.url}?application_name=${randomUUID()}`);
      const [links, lengths]: [Link[], number[]] = [[], []];
      await using proxy = await startProxy(Number(url.port), (link) => {
        links.push(link);
        link.client.once('data', (bytes: Buffer) => lengths.push(bytes.length));
        passOn(link);
      });
      url.port = `${proxy.port}`;
      await using store = await open(url.href, false);
      await assert.rejects(store.acquire(randomUUID(), 'token', 60_000), /no answer/);
      await eventually('all connections are closed', () =>
        links.every(({ client }) => client.closed),
      );
      const lengthOfCancelRequest = 16;
      assert.ok(lengths.length > 0 && !lengths.includes(lengthOfCancelRequest));
    });
  }

  test('the store does not blame a transaction for the row that its own commit keeps locked', async () => {
    const application = randomUUID();
    await using store = await openStore(`${server.url}?application_name=${application}`, {
      timeout,
    });
    const failed = assert.rejects(tryAcquire(store, application), /no answer within 2000 ms$/);
    await eventually('the commit waits', async () => (await countWaiting(application)) === 1);
    store.acquire(application, 'other', 60_000).catch(() => {});
    await failed;
  });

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
  const query = t.mock.method(pool, 'query');
  assert.equal(await new PostgresStore(pool).extend('job', 'nobody', 1), false);
  assert.equal(query.mock.callCount(), 1);
});

test("the store asks each connection of the application's pool only once where it leads", async (t) => {
  const pool = new Pool({ connectionString: server.url });
  t.after(() => pool.end());
  let answers = 0;
  pool.on('connect', (client) => Object(client).connection.on('commandComplete', () => answers++));
  for (let count = 0; count < 5; count++) await new PostgresStore(pool).extend('job', 'nobody', 1);
  assert.equal(answers, 6);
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
