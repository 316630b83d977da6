/** Real servers refuse the login of each client. Its password is then in no error, event, warning or span. */
import assert from 'node:assert/strict';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { acquire, type LockStore, StoreError, subscribe, tryAcquire } from 'dlock-js';
import { schema as mysqlSchema } from 'dlock-js/mysql';
import { instrument } from 'dlock-js/opentelemetry';
import { schema } from 'dlock-js/postgres';
import { MongoClient } from 'mongodb';
import { createConnection } from 'mysql2/promise';
import { Pool } from 'pg';
import { eventually } from '../../../../src/testing/fixture.js';
import { ask as askEtcd } from '../../../support/etcd-talk.js';
import { startCluster } from '../../../support/servers/cluster.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { startDynamodb } from '../../../support/servers/dynamodb.js';
import { startMongodbAlone, withoutMongodb } from '../../../support/servers/mongodb.js';
import { ask } from '../../../support/servers/ports.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { startSentinel } from '../../../support/servers/sentinel.js';
import { startEtcd, startMysql, startRedis } from '../../../support/servers.js';
import { findSdkFromSources } from '../../open/backends.js';
import * as clients from './login-clients.js';

const password = 'made-up-Swordfish-7';
const urlOf = (scheme: string, { port }: { port: number }, path = '') =>
  new URL(`${scheme}://app:${password}@127.0.0.1:${port}${path}`);

const events: { name: string }[] = [];
const warnings: Error[] = [];
const spans = new InMemorySpanExporter();
for (const event of ['store-error', 'lost'] as const)
  subscribe(event, (details) => events.push(details));
process.removeAllListeners('warning').on('warning', (warning) => warnings.push(warning));
trace.setGlobalTracerProvider(
  new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spans })] }),
);
instrument();

const whole = (value: unknown) =>
  inspect(value, { depth: null, showHidden: true, maxStringLength: null, maxArrayLength: null });

function assertHidden(value: unknown): void {
  const lines = whole(value).split('\n');
  assert.deepEqual(
    lines.filter((line) => line.includes(password)),
    [],
  );
}

/** Tries the lock until the error says `refusal`. Earlier errors may be those of a broken connection. */
async function assertRefused(store: LockStore, name: string, refusal: RegExp): Promise<void> {
  const errors: unknown[] = [];
  await eventually(
    `the error says ${refusal}`,
    async () => {
      const error = await tryAcquire(store, name).catch((error) => error);
      errors.push(error);
      return error instanceof StoreError && refusal.test(whole(error));
    },
    60_000,
  );
  assertHidden([errors, events.filter((event) => event.name.startsWith(name))]);
}

/** The server refuses the first login of each client. */
async function refuseAtOnce(
  t: TestContext,
  table: clients.Clients,
  url: URL,
  refusal: RegExp,
): Promise<void> {
  for (const [client, open] of Object.entries(table)) {
    await t.test(client, async (t) => {
      const [store, close] = await open(url);
      t.after(close);
      await assertRefused(store, `${client} ${url.port}`, refusal);
    });
  }
}

/** Each client takes two leases. Then `revoke` changes the password, and makes the clients log in again. */
async function refuseLater(
  t: TestContext,
  table: clients.Clients,
  url: URL,
  refusal: RegExp,
  revoke: () => Promise<unknown>,
  beforeClose?: () => Promise<unknown>,
): Promise<void> {
  const cases = new Map<string, () => Promise<void>>();
  const closers: (() => unknown)[] = [];
  for (const [client, open] of Object.entries(table)) {
    const [store, close] = await open(url);
    const name = `${client} ${url.port}`;
    const options = { wait: '1m', waitForStore: true } as const;
    const toLose = await acquire(store, `${name} lost`, options);
    const toRelease = await acquire(store, `${name} released`, options);
    closers.push(close);
    cases.set(client, async () => {
      await assertRefused(store, name, refusal);
      const [error] = await Promise.all([
        toLose.extend(2_000).catch((error) => error),
        toRelease[Symbol.asyncDispose](),
      ]);
      const warning = () => warnings.find(({ message }) => message.includes(toRelease.name));
      const span = () =>
        spans.getFinishedSpans().find(({ status }) => status.message?.includes(toLose.name));
      await eventually('there is a warning and a span', () => Boolean(warning() && span()));
      assertHidden([
        error,
        toLose.signal.reason,
        warning(),
        span(),
        events.filter((event) => event.name.startsWith(name)),
      ]);
    });
  }
  await revoke();
  await Promise.all([...cases].map(([client, check]) => t.test(client, check)));
  await beforeClose?.();
  // Dlock still repeats its releases. If mysql2's pool is logging in for one, its `end` fails with the refusal.
  for (const closed of await Promise.allSettled(closers.map(async (close) => close()))) {
    if (closed.status === 'rejected') assert.match(String(closed.reason), /Access denied/);
  }
}

const together = { concurrency: true };

async function refuseOnRedis(
  t: TestContext,
  table: clients.Clients,
  entry: { port: number },
  servers: readonly { port: number }[] = [entry],
): Promise<void> {
  const tell = (command: string) => Promise.all(servers.map(({ port }) => ask(port, command)));
  const addUser = () => tell(`ACL SETUSER app on >${password} ~* &* +@all`);
  await addUser();
  // Some clients keep trying to log in, and tell their requests nothing of the refusal.
  const refusal = /WRONGPASS|NOPERM|no answer|timed out|in recovery|Connection is closed/;
  const revoke = async () => {
    // node-redis sends waiting commands right behind its login, which then run as the default user.
    await tell('ACL SETUSER default -@scripting');
    await tell('ACL DELUSER app');
  };
  // The sentinel client of node-redis 5 cannot close while its login fails.
  await refuseLater(t, table, urlOf('redis', entry), refusal, revoke, addUser);
}

test('Redis no longer knows the user', together, async (t) => {
  await using server = await startRedis();
  await refuseOnRedis(t, clients.redis, server);
});

test('a Redis cluster no longer knows the user', together, async (t) => {
  await using cluster = await startCluster();
  await refuseOnRedis(
    t,
    clients.cluster,
    { port: Number(new URL(cluster.url).port) },
    cluster.nodes,
  );
});

test('a Redis behind a sentinel no longer knows the user', together, async (t) => {
  await using server = await startRedis([], { onHost: true });
  await using sentinel = await startSentinel(`sentinel monitor main 127.0.0.1 ${server.port} 1`);
  await refuseOnRedis(t, clients.sentinel, sentinel, [server]);
});

test('Redis refuses the first login', async (t) => {
  await using server = await startRedis(['--requirepass', 'another']);
  await refuseAtOnce(t, clients.lazyRedis, urlOf('redis', server), /WRONGPASS/);
});

test('Redis does not know AUTH and HELLO, and quotes their arguments', async (t) => {
  await using server = await startRedis(
    ['AUTH', 'HELLO'].flatMap((command) => ['--rename-command', command, '']),
  );
  // GLIDE keeps trying to log in, and tells its requests nothing of the refusal.
  const { GLIDE: _, ...others } = clients.lazyRedis;
  await refuseAtOnce(t, others, urlOf('redis', server), /unknown command/);
});

test('PostgreSQL has a new password', together, async (t) => {
  const directory = temporaryDirectory();
  chmodSync(directory, 0o755);
  const rules = join(directory, 'hba');
  writeFileSync(rules, 'host all postgres all trust\nhost all all all scram-sha-256\n');
  await using server = await startPostgres(['-c', `hba_file=${rules}`]);
  const admin = new Pool({ connectionString: server.url, maxUses: 1 });
  await admin.query(`${schema()}; CREATE USER app SUPERUSER PASSWORD '${password}'`);
  await refuseLater(
    t,
    clients.postgres,
    urlOf('postgres', server, '/postgres'),
    /password authentication failed/,
    async () => {
      await admin.query("ALTER USER app PASSWORD 'another'");
      await admin.query(
        "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'app'",
      );
    },
  );
});

test('MySQL has a new password', together, async (t) => {
  await using server = await startMysql();
  const admin = await createConnection({ uri: server.url, multipleStatements: true });
  await admin.query(
    `CREATE DATABASE app; USE app; CREATE USER app IDENTIFIED BY '${password}'; GRANT ALL ON app.* TO app; ${mysqlSchema()}`,
  );
  await refuseLater(t, clients.mysql, urlOf('mysql', server, '/app'), /Access denied/, async () => {
    await admin.query("ALTER USER app IDENTIFIED BY 'another'");
    // Not a restart: the pool of mariadb reports only its first connection error, which must be the refusal.
    const [rows] = await admin.query(
      "SELECT id AS id FROM information_schema.processlist WHERE user = 'app'",
    );
    for (const { id } of rows as { id: number }[]) {
      await admin.query(`KILL ${id}`).catch(({ code }) => assert.equal(code, 'ER_NO_SUCH_THREAD'));
    }
    await admin.end();
  });
});

test('MongoDB has a new password', { ...together, skip: withoutMongodb }, async (t) => {
  await using server = await startMongodbAlone();
  await using admin = new MongoClient(server.url);
  await admin.db().command({ createUser: 'app', pwd: password, roles: ['readWrite'] });
  await refuseLater(
    t,
    clients.mongodb,
    urlOf('mongodb', server, '/dlock'),
    /Authentication failed/,
    async () => {
      await admin.db().command({ updateUser: 'app', pwd: 'another', writeConcern: { j: true } });
      await server.restart();
    },
  );
});

test('etcd refuses the first login', async (t) => {
  await using server = await startEtcd();
  await askEtcd(server.url, 'auth/user/add', { name: 'root', password: 'another' });
  await askEtcd(server.url, 'auth/user/grant', { user: 'root', role: 'root' });
  await askEtcd(server.url, 'auth/enable', {});
  await refuseAtOnce(t, clients.etcd, urlOf('etcd', server), /authentication failed/);
});

test('DynamoDB refuses an access key that begins with a space', async (t) => {
  findSdkFromSources();
  // dynalite checks no signature, but it refuses this header, and quotes it.
  await using server = await startDynamodb();
  const url = Object.assign(urlOf('http', server), { username: ` ${password}` });
  await refuseAtOnce(t, clients.dynamodb, url, /IncompleteSignature/);
});
