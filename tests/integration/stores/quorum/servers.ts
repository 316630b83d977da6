/** Starts Redis servers and clients for the tests of QuorumStore. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { type LockStore, StoreError, tryAcquire } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { eventually } from '../../../../src/testing/fixture.js';
import { startRedis } from '../../../support/servers.js';

// The background work of a quorum does not keep the process alive. This does while tests wait for it.
const alive = setInterval(() => {}, 60_000);
after(() => clearInterval(alive));

const clients: { destroy(): void }[] = [];
after(() => {
  for (const client of clients) client.destroy();
});

/** A client that reconnects quickly, and is closed after the tests. */
export async function connect(url: string) {
  const client = createClient({ url, socket: { reconnectStrategy: 20 } });
  client.on('error', () => {});
  clients.push(client);
  return client.connect();
}

/** Starts five servers, and connects to each. */
export async function startServers() {
  const servers = await Promise.all(Array.from({ length: 5 }, () => startRedis()));
  // A client that is closed while it reconnects leaks its connection. Stopping the server ends it.
  after(() => Promise.all(servers.map((server) => server.stop())));
  const connectAll = () => Promise.all(servers.map(({ url }) => connect(url)));
  const raw = await connectAll();

  /** Stores for the first `size` servers, with new connections. */
  async function members(size: number): Promise<LockStore[]> {
    return (await connectAll()).slice(0, size).map((client) => new RedisStore(client));
  }

  /** The keys of all locks that are taken on any server. */
  async function taken(): Promise<string[]> {
    return (await Promise.all(raw.map((client) => client.keys('dlock:*')))).flat();
  }

  function nothingIsLeft(): Promise<void> {
    return eventually('no key is left on any server', async () => (await taken()).length === 0);
  }

  return { servers, raw, members, taken, nothingIsLeft };
}

/**
 * Takes a lock, checks that another store cannot take it, and releases it. The ttl is long, so a leftover is noticed.
 */
export async function cycle(store: LockStore, other: LockStore, name: string): Promise<void> {
  const lease = await tryAcquire(store, name, { ttl: 1_200_000 });
  assert.ok(lease, 'the lock can be taken');
  assert.equal(await tryAcquire(other, name, { ttl: 1_200_000 }), null);
  await lease.extend();
  assert.equal(await lease.release(), true);
}

export async function assertUnavailable(store: LockStore, name: string): Promise<void> {
  await assert.rejects(tryAcquire(store, name, { ttl: 1_200_000 }), (error: Error) => {
    assert.ok(error instanceof StoreError, String(error));
    // If the machine was busy, the time limit of the whole request may pass before the members have failed.
    assert.match(error.message, /there is no majority|no answer within/);
    return true;
  });
}
