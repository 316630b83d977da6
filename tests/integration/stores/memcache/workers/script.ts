/** Scripts that must end after `client.shutdown()`, and leaders that must not. Arguments: server, story, name of a lock. */
import assert from 'node:assert/strict';
import { subscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { acquire, type LockStore, lead, locked } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { MemcacheClient } from 'memcache-client';

const [server = '', story = '', name = ''] = process.argv.slice(2);
const client = new MemcacheClient({ server, connectTimeout: 2_000 });
const store = new MemcacheStore(client);
const wrapped: LockStore = {
  acquire: store.acquire.bind(store),
  extend: store.extend.bind(store),
  release: store.release.bind(store),
};
const free = `${name}-free`;
const warmUp = () => locked(store, free, () => {});

async function abortAndShutDown(lock: string) {
  const controller = new AbortController();
  const taken = acquire(store, lock, { signal: controller.signal });
  controller.abort();
  await assert.rejects(taken, { name: 'AbortError' });
  client.shutdown();
}

/** Waits while the test restarts the server. */
async function restart() {
  process.send?.('ready');
  await once(process, 'message');
}

async function leadIdly(on: LockStore, first = async () => {}) {
  subscribe('dlock:renewed', () => process.send?.('renewed'));
  const idle = async () => {
    await first();
    await new Promise(() => {});
  };
  await lead(on, name, idle, { ttl: '6s' });
}

const stories: Record<string, () => Promise<void>> = {
  async 'a wait runs out'() {
    await assert.rejects(acquire(store, name, { wait: '1s' }));
    client.shutdown();
  },
  'a wait is aborted while its request is in flight': () =>
    warmUp().then(() => abortAndShutDown(name)),
  'a wait is aborted while its grant is in flight': () =>
    warmUp().then(() => abortAndShutDown(free)),
  'a wait is aborted while the client connects': () => abortAndShutDown(name),
  async 'the release follows the shutdown'() {
    const lease = await acquire(store, free);
    client.shutdown();
    assert.equal(await lease.release(), true);
  },
  'a leader': () => leadIdly(store),
  'a leader whose connection is reopened by a release': () =>
    leadIdly(store, async () => {
      // The client closes its connection in the same way after its `cmdTimeout`.
      await locked(new MemcacheStore(client), free, () => client.shutdown());
    }),
  async 'a leader with a wrapped store on a reopened connection'() {
    await store.release(free, 'nobody');
    client.shutdown();
    await leadIdly(wrapped);
  },
  async 'a leader with a wrapped store after a restart'() {
    await warmUp();
    await restart();
    await leadIdly(wrapped);
  },
  async 'the release follows a restart and the shutdown'() {
    const lease = await acquire(store, free);
    await restart();
    client.shutdown();
    assert.equal(await lease.release(), false);
  },
};
await (stories[story] ?? assert.fail(`there is no story "${story}"`))();
