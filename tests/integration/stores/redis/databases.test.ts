/** A client whose server refuses SELECT is left in database 0, where the locks of its own database look free. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once as emitted } from 'node:events';
import { after, describe, test } from 'node:test';
import { type LockStore, once, StoreError, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { Redis } from 'ioredis';
import { createClient, createClientPool, createSentinel } from 'redis';
import { createClient as createClient4 } from 'redis4';
import { createClient as createClient5, createClientPool as createClientPool5 } from 'redis5';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { clients, connected, type OpeningClient } from '../../../support/clients.js';
import { openGlide } from '../../../support/glide.js';
import { startSentinelGroup } from '../../../support/servers/sentinel.js';
import { startRedis } from '../../../support/servers.js';

const ignore = () => {};
const server = await startRedis();
after(() => server.stop());

/** A user of its own for each test, who loses the right to SELECT, and a lock that is held in database 3. */
async function sceneOf(user: string, port = server.port) {
  const admin = await createClient({ socket: { host: '127.0.0.1', port } }).connect();
  const inThree = await admin.duplicate({ database: 3 }).connect();
  const allow = (...rights: string[]) => admin.sendCommand(['ACL', 'SETUSER', user, ...rights]);
  await allow('on', '>secret', '~*', '&*', '+@all');
  await inThree.set(`dlock:${user}`, 'another holder');
  return {
    url: `redis://${user}:secret@127.0.0.1:${port}/3`,
    credentials: { username: user, password: 'secret' },
    allow,
    disconnect: () => admin.sendCommand(['CLIENT', 'KILL', 'USER', user]),
    keysInZero: () => admin.keys(`*dlock:${user}*`),
    inThree,
    async isRefused() {
      const log = await admin.aclLog(1_000);
      return log.some(({ username, object }) => username === user && object === 'select');
    },
    async [Symbol.asyncDispose]() {
      admin.destroy();
      inThree.destroy();
    },
  };
}

type Scene = Awaited<ReturnType<typeof sceneOf>>;
/** Makes stores over the same client. */
type Stores = { createStore(options?: { timeout: number }): LockStore };
type Open = (scene: Scene) => Promise<AsyncDisposable & Stores>;

const single =
  (open: (url: string) => Promise<OpeningClient>): Open =>
  ({ url }) =>
    connected(open(url));

const pool =
  (create: unknown): Open =>
  async ({ url }) => {
    const client = (create as typeof createClientPool)({ url }, { minimum: 2, maximum: 2 });
    await client.on('error', ignore).connect();
    return {
      createStore: (options) => new RedisStore(client, options),
      [Symbol.asyncDispose]: async () => client.destroy(),
    };
  };

const { 'memcache-client': _, glide: __, ...singles } = clients;
const ways: Record<string, Open> = {
  ...Object.fromEntries(Object.entries(singles).map(([name, open]) => [name, single(open)])),
  'a pool of node-redis 6': pool(createClientPool),
  'a pool of node-redis 5': pool(createClientPool5),
  async GLIDE({ credentials }) {
    const client = await openGlide(server.url, { credentials, databaseId: 3 });
    return {
      createStore: (options) => new GlideStore(client, options),
      [Symbol.asyncDispose]: async () => client.close(),
    };
  },
};

/** Tries the held lock in every turn of the event loop: some requests are then in the client when it is disconnected. */
async function disconnectDuringAttempts(store: LockStore, name: string, scene: Scene) {
  const attempts: Promise<boolean>[] = [];
  let isDisconnected = false;
  const disconnected = scene.disconnect().then(() => (isDisconnected = true));
  for (let turnsLeft = 20; turnsLeft > 0; turnsLeft -= Number(isDisconnected)) {
    const attempt = store.acquire(name, 'a'.repeat(32), 60_000);
    attempts.push(attempt.then(({ granted }) => granted).catch(() => false));
    await new Promise(setImmediate);
  }
  await disconnected;
  return attempts;
}

/** @param name of a lock that is held. */
async function assertStaysInDatabase(client: Stores, name: string, scene: Scene) {
  // Only the requests that may fail have a short timeout.
  const [store, impatient] = [client.createStore(), client.createStore({ timeout: 1_000 })];
  assert.equal(await tryAcquire(store, name), null);
  await scene.allow('-select');
  const attempts = await disconnectDuringAttempts(impatient, name, scene);
  await eventually('SELECT was refused', scene.isRefused);
  await assert.rejects(tryAcquire(impatient, `${name} later`), StoreError);
  assert.ok(!(await scene.keysInZero()).some((key) => key.endsWith('later')));
  await scene.allow('+select');
  await eventually('the store answers again', () =>
    tryAcquire(impatient, name).then(
      (lease) => lease === null,
      () => false,
    ),
  );
  await using lease = await tryAcquire(store, `${name} free`);
  assert.equal(await scene.inThree.get(`dlock:${name} free`), lease?.token);
  assert.ok(!(await Promise.all(attempts)).includes(true), 'the held lock was granted');
}

describe('after a reconnection whose SELECT is refused', { concurrency: 3 }, () => {
  for (const [way, open] of Object.entries(ways)) {
    test(`${way}: attempts fail, and succeed in the right database once SELECT is allowed`, async () => {
      const name = way.replaceAll(' ', '-');
      await using scene = await sceneOf(name);
      await using client = await open(scene);
      await assertStaysInDatabase(client, name, scene);
    });
  }
});

describe('a request that node-redis had not written when its connection was lost', () => {
  /** The server closes the connection while the client still writes a long command, which the request is behind. */
  async function attemptBehindLoss(
    store: LockStore,
    name: string,
    send: (words: string[]) => Promise<unknown>,
  ) {
    send(['CLIENT', 'KILL', 'USER', name, 'SKIPME', 'no']).catch(ignore);
    send(['EXISTS', 'x'.repeat(2 ** 24)]).catch(ignore);
    return store.acquire(name, 'a'.repeat(32), 60_000).catch((error: Error) => error.message);
  }

  const creators = { 4: createClient4, 5: createClient5, 6: createClient };
  for (const [version, create] of Object.entries(creators)) {
    for (const then of ['tries-again', 'gives-up']) {
      test(`fails if SELECT is refused, and version ${version} ${then.replace('-', ' ')}`, async () => {
        const name = `${then}-${version}`;
        await using scene = await sceneOf(name);
        const reconnectStrategy = (_: number, cause: Error) =>
          then === 'gives-up' && /NOPERM/.test(cause.message) ? cause : 10;
        const client = (create as typeof createClient)({
          url: scene.url,
          socket: { reconnectStrategy },
        });
        await client.on('error', ignore).connect();
        await using _ = {
          [Symbol.asyncDispose]: async () => void (client.isOpen && (await client.disconnect())),
        };
        await scene.allow('-select');
        const outcome = await attemptBehindLoss(new RedisStore(client), name, (words) =>
          client.sendCommand(words),
        );
        assert.match(JSON.stringify(outcome), /has refused the new connection|NOPERM/);
      });
    }
  }

  test('is answered if SELECT is accepted, and so is one that is made during the reconnection', async () => {
    await using scene = await sceneOf('accepted');
    await using open = await connected(clients['node-redis 6'](scene.url));
    const [{ client }, store] = [open, open.createStore()];
    const unwritten = attemptBehindLoss(store, 'accepted', (words) => client.sendCommand(words));
    await emitted(client, 'error');
    const later = store.acquire('accepted', 'b'.repeat(32), 60_000);
    for (const answer of await Promise.all([unwritten, later]))
      assert.equal(Object(answer).granted, false);
  });

  test('is not granted through a sentinel either', async () => {
    await using group = await startSentinelGroup();
    await using scene = await sceneOf('watched', (await group.master()).port);
    const client = createSentinel({
      name: group.name,
      sentinelRootNodes: [...group.sentinels],
      nodeClientOptions: { ...scene.credentials, database: 3 },
      maxCommandRediscovers: 0,
      reserveClient: true,
    });
    await client.on('error', ignore).connect();
    await using _ = { [Symbol.asyncDispose]: () => client.destroy() };
    await scene.allow('-select');
    const outcome = await attemptBehindLoss(new RedisStore(client), 'watched', (words) =>
      client.sendCommand(false, words),
    );
    assert.match(JSON.stringify(outcome), /has refused the new connection|NOPERM/);
  });
});

describe('ioredis', () => {
  const connect = (url: string, options = {}) => {
    const client = new Redis(url, options).on('error', ignore);
    return Object.assign(client, { [Symbol.dispose]: () => client.disconnect() });
  };

  test('with a database that the server does not have, the error names it', async () => {
    using client = connect(`${server.url}/99`);
    await assert.rejects(tryAcquire(new IoredisStore(client), 'import'), {
      name: 'StoreError',
      message: /cannot select database 99.*out of range/,
    });
  });

  for (const [configured, selected] of [
    [0, 3],
    [3, 0],
  ] as const) {
    test(`stays in database ${selected} after select(), also while it reconnects to database ${configured}`, async () => {
      using client = connect(server.url, { db: configured });
      const store = new IoredisStore(client);
      await client.ping();
      await client.select(selected);
      await using _lease = await tryAcquire(store, `selected ${selected}`);
      assert.equal(await client.exists(`dlock:selected ${selected}`), 1);
      client.disconnect(true);
      await emitted(client, 'connecting');
      assert.equal(await tryAcquire(store, `selected ${selected}`), null);
    });
  }

  test('works with a server that allows SELECT to clients, but not to scripts', async () => {
    // Scripts may not call AUTH.
    await using other = await startRedis([
      ...['--rename-command', 'SELECT', 'CHOOSE'],
      ...['--rename-command', 'AUTH', 'SELECT'],
    ]);
    using client = connect(`${other.url}/3`);
    await using lease = await tryAcquire(new IoredisStore(client), 'import');
    assert.ok(lease);
  });
});

test('a command function may choose the database by the async context of its caller', async () => {
  const open = (database: number) => createClient({ url: server.url, database }).connect();
  const tenants = await Promise.all([4, 5, 6].map(open));
  const tenant = new AsyncLocalStorage<(typeof tenants)[number]>();
  const store = new RedisStore(async (command, args) =>
    tenant.getStore()?.sendCommand([command, ...args]),
  );
  const run = () => once(store, 'import', '2026-12-25', () => {});
  try {
    const outcomes = await Promise.all(tenants.map((client) => tenant.run(client, run)));
    assert.deepEqual(
      outcomes.map(({ ran }) => ran),
      [true, true, true],
    );
  } finally {
    for (const client of tenants) client.destroy();
  }
});

for (const isStrict of [false, true]) {
  test(`a Proxy that chooses the tenant's client keeps batched leases${isStrict ? ', also if it throws without a tenant' : ''}`, async (t) => {
    const open = (db: number) => new Redis({ host: '127.0.0.1', port: server.port, db });
    const [shared, ...tenants] = [open(0), open(1), open(2)];
    for (const client of [shared, ...tenants]) t.after(() => client.disconnect());
    const tenant = new AsyncLocalStorage<Redis>();
    const proxy = new Proxy(shared, {
      get(_, key) {
        const client = tenant.getStore() ?? (isStrict ? assert.fail('no tenant') : shared);
        const member = Reflect.get(client, key);
        return typeof member === 'function' ? member.bind(client) : member;
      },
    });
    const store = tenant.run(shared, () => new IoredisStore(proxy));
    const forEach = <T>(request: () => Promise<T>) =>
      Promise.all(tenants.map((client) => tenant.run(client, request)));
    await forEach(() => store.acquire('batched', thief, 60_000));
    assert.deepEqual(await forEach(() => store.extend('batched', thief, 60_000)), [true, true]);
    assert.deepEqual(await forEach(() => store.release('batched', thief)), [true, true]);
  });
}
