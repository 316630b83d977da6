/** Many readers and many names leave room in the client that the application shares with its store. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { acquire, acquireAll, type LockStore, locked, settled, subscribe } from 'dlock-js';
import { type StoreKind, stores } from '../../../support/every-store.js';
import { passOnAfter, startProxy } from '../../../support/proxy/proxy.js';
import { startCluster } from '../../../support/servers/cluster.js';
import { ask } from '../../../support/servers/ports.js';
import { startSentinelGroup } from '../../../support/servers/sentinel.js';
import type { OwnServer } from '../../../support/servers.js';
import { type Address, clientsOf, type Row } from './capacity-clients.js';

interface Server extends Address, AsyncDisposable {
  /** How many connections clients have opened so far. */
  connections(): Promise<number>;
}

const host = '127.0.0.1';

async function behindProxy(kind: StoreKind): Promise<Server> {
  const running = await kind.start();
  const target = Number(running.servers[0]?.port);
  let connections = 0;
  const proxy = await startProxy(target, (link) => {
    connections += 1;
    passOnAfter(2)(link);
  });
  return {
    host,
    port: proxy.port,
    url: running.url.replace(`:${target}`, `:${proxy.port}`),
    connections: async () => connections,
    async [Symbol.asyncDispose]() {
      await proxy[Symbol.asyncDispose]();
      await running[Symbol.asyncDispose]();
    },
  };
}

/** The clients of a cluster and of Sentinel find their servers themselves, so the servers count the connections. */
function direct(port: number, servers: readonly OwnServer[], stop: () => Promise<void>): Server {
  let own = 0;
  async function connections() {
    let all = 0;
    for (const server of servers) {
      const stats = await ask(server.port, 'INFO stats');
      all += Number(/total_connections_received:(\d+)/.exec(`${stats}`)?.[1]);
      own += 1;
    }
    return all - own;
  }
  return { host, port, url: `redis://${host}:${port}`, connections, [Symbol.asyncDispose]: stop };
}

async function start(kind: keyof typeof clientsOf): Promise<Server> {
  if (kind === 'cluster') {
    const { nodes, stop } = await startCluster();
    return direct(Number(nodes[0]?.port), nodes, stop);
  }
  if (kind === 'sentinel') {
    const { sentinels, master, stop } = await startSentinelGroup();
    return direct(Number(sentinels[0]?.port), [await master()], stop);
  }
  return behindProxy(stores[kind]);
}

async function takeManyNames(store: LockStore, id: string): Promise<void> {
  const leases = await acquireAll(
    store,
    Array.from({ length: 150 }, (_, index) => `${id} ${index}`),
  );
  // In turn, since `leases.release()` sends all releases at once, whatever the client.
  for (const lease of leases) assert.equal(await lease.release(), true);
}

async function letManyRead(
  store: LockStore,
  id: string,
  read: () => Promise<unknown>,
): Promise<void> {
  const reader = () => locked(store, `${id} page`, read, { limit: Infinity, wait: Infinity });
  await Promise.all(Array.from({ length: 150 }, reader));
}

async function assertLeavesRoom(t: TestContext, server: Server, [, bound, open]: Row) {
  const { store, request, close } = await open(server);
  t.after(() => settled(store, { wait: 3_000 }).then(close));
  const id = randomUUID();
  // The core repeats a failed request, so its caller may not notice an overflow.
  const failures = new Set<string>();
  t.after(
    subscribe('store-error', ({ name, error }) => name.startsWith(id) && failures.add(`${error}`)),
  );
  await using lease = await acquire(store, id);
  await request();
  const before = await server.connections();

  let isOver = false;
  const application = (async () => {
    while (!isOver) {
      await request();
      await lease.extend();
      await setImmediate();
    }
  })().catch((error) => failures.add(`${error}`));
  try {
    await takeManyNames(store, id);
    if (store.acquireShared) await letManyRead(store, id, request);
  } finally {
    isOver = true;
    await application;
  }

  assert.deepEqual([...failures], []);
  assert.equal(await lease.release(), true);
  const opened = (await server.connections()) - before;
  t.diagnostic(`${opened} new connections`);
  assert.ok(opened <= bound, `${opened} new connections are more than ${bound}`);
}

for (const kind of Object.keys(clientsOf) as (keyof typeof clientsOf)[]) {
  const skip = kind === 'mongodb' && stores.mongodb.skip;
  test(`${kind}: the application's requests succeed, its lease lives, and few connections open`, {
    skip,
  }, async (t) => {
    await using server = await start(kind);
    for (const row of clientsOf[kind])
      await t.test(row[0], (t) => assertLeavesRoom(t, server, row));
  });
}
