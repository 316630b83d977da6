/** Requests, events and abort listeners see the AsyncLocalStorage values of their own caller only. */

import assert from 'node:assert/strict';
import { AsyncLocalStorage, AsyncResource, createHook } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { locked } from '../../../src/api/locked.js';
import { pause, useClock } from '../../../src/base/time/clock.js';
import type { LockStore } from '../../../src/store.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { altered, eventually } from '../../../src/testing/fixture.js';
import { DistantStore } from '../../support/distant-store.js';
import { settled, useFakeClock } from '../../support/fake-clock.js';
import { collectGarbage } from '../../support/gc.js';

const clock = useFakeClock();
const requests = new AsyncLocalStorage<string>();

interface Request {
  readonly operation: string;
  readonly token: string;
  readonly context: string | undefined;
}

/** A store that records each request, and the context in which it was made. */
function recordingStore(seen: Request[]): LockStore {
  const memory = new MemoryStore();
  const noting =
    <A extends [string, string, ...unknown[]], T>(operation: string, ask: (...request: A) => T) =>
    (...request: A): T => {
      seen.push({ operation, token: request[1], context: requests.getStore() });
      return ask(...request);
    };
  return altered(memory, {
    acquire: noting('acquire', memory.acquire.bind(memory)),
    extend: noting('extend', memory.extend.bind(memory)),
    release: noting('release', memory.release.bind(memory)),
  });
}

describe('the async context of a caller', () => {
  test('applies to its requests, even if another caller of the queue made room for it', async () => {
    const seen: Request[] = [];
    const store = recordingStore(seen);
    const callers = new Map<string, string>();
    const caller = (name: string) =>
      requests.run(name, async () => {
        const lease = await acquire(store, 'import', { ttl: 1_500 });
        callers.set(lease.token, name);
        const isRenewal = ({ operation, token }: Request) =>
          operation === 'extend' && token === lease.token;
        await pause(600);
        assert.ok(seen.some(isRenewal));
        await lease.release();
      });
    await clock.passing(Promise.all(['A', 'B', 'C'].map(caller)));
    assert.equal(callers.size, 3);
    for (const { token, context } of seen) {
      // A refused attempt has a token of its own.
      assert.ok(['A', 'B', 'C'].includes(callers.get(token) ?? context ?? 'nobody'));
      if (callers.has(token)) assert.equal(context, callers.get(token));
    }
  });

  test('applies to its events and to the listeners of its signal, whoever notices the loss', async () => {
    const heard: unknown[] = [];
    const listen = (message: unknown) => {
      const { token } = message as { token: string };
      heard.push([token, requests.getStore()]);
    };
    const channels = ['granted', 'renewed', 'lost'].map((event) => `dlock:${event}`);
    for (const channel of channels) subscribe(channel, listen);
    try {
      const store = new MemoryStore();
      const aborted = new Map<string, string | undefined>();
      const take = (name: string) =>
        requests.run(name, async () => {
          const lease = await tryAcquire(store, name, { ttl: 1_500 });
          assert.ok(lease);
          lease.signal.addEventListener('abort', () => aborted.set(name, requests.getStore()));
          return lease;
        });
      const leases = [await take('A'), await take('B')];
      const renewed = (count: number) => () => heard.length >= count;
      await clock.eventually('both are renewed', renewed(6));
      for (const { name, token } of leases) await store.release(name, token);
      await clock.eventually('both are lost', () => requests.run('C', () => aborted.size === 2));
      assert.deepEqual(
        [...aborted],
        [...aborted.keys()].map((name) => [name, name]),
      );
      for (const { name, token } of leases) {
        const ours = heard.filter((each) => (each as string[])[0] === token.slice(0, 8));
        assert.ok(ours.length >= 3);
        for (const each of ours) assert.equal((each as string[])[1], name);
      }
    } finally {
      for (const channel of channels) unsubscribe(channel, listen);
    }
  });

  test('applies to the loss of its lease, even if another caller is the first to notice it', async () => {
    const store = new MemoryStore();
    let heard: string | undefined = 'nobody';
    const lease = await requests.run('A', async () => {
      const lease = await tryAcquire(store, 'import', { ttl: 300, renew: false });
      assert.ok(lease);
      lease.signal.addEventListener('abort', () => {
        heard = requests.getStore();
      });
      return lease;
    });
    clock.block(300);
    requests.run('B', () => assert.throws(() => lease.assertHeld()));
    assert.equal(heard, 'A');
  });

  test('is not kept in memory by objects that callers share', async () => {
    useClock(); // only real timers keep a context
    const storage = new AsyncLocalStorage<object>();
    const store = new MemoryStore();
    const holder = await acquire(store, 'import');
    /** Makes a request that waits at first, and then succeeds or times out. */
    const request = async (wait: number, serve: () => Promise<unknown>) => {
      const values = { of: 'a finished request' };
      await storage.run(values, async () => {
        const waiting = locked(store, 'import', () => {}, { wait });
        await settled();
        await Promise.all([waiting, serve()]);
      });
      return new WeakRef(values);
    };
    const refused = await request(20, async () => {});
    // Other callers join the queue before the first is served, so that the queue never closes.
    const others: Promise<unknown>[] = [];
    const served = await request(60_000, async () => {
      others.push(storage.exit(() => acquire(store, 'import')));
      others.push(storage.exit(() => acquire(store, 'import')));
      await storage.exit(() => holder.release());
    });
    const forever = (await others[0]) as Awaited<ReturnType<typeof acquire>>;
    await eventually('the values are collected', async () => {
      collectGarbage();
      await settled();
      return refused.deref() === undefined && served.deref() === undefined;
    });
    assert.equal(forever.held, true);
    await forever.release();
    await ((await others[1]) as Awaited<ReturnType<typeof acquire>>).release();
  });
});

test("the core's async resources tell Jest's --detectOpenHandles that they keep no process alive", async (t) => {
  const hasRef = new Map<string, unknown>();
  const init = (_id: number, type: string, _trigger: number, resource: object) => {
    const isOurs = resource instanceof AsyncResource && type.startsWith('dlock');
    if (isOurs) hasRef.set(`${type} ${resource.constructor.name}`, Object(resource).hasRef?.());
  };
  const hook = createHook({ init }).enable();
  t.after(() => hook.disable());
  const store = Object.assign(new DistantStore(new MemoryStore()), { sharesRefusals: true });
  store.maxAttemptsInFlight = 4;
  const calls = ['a', 'a', 'b', 'c', 'd', 'e'].map((name) => locked(store, name, () => {}));
  await clock.passing(Promise.all(calls));
  const read = () => locked(store, 'page', () => {}, { limit: Infinity, wait: 1_000 });
  await clock.passing(Promise.all([read(), read(), read()]));
  assert.equal(hasRef.size, 4, 'alarms, shared tries, admission and bursts each make one');
  for (const [type, answer] of hasRef) assert.equal(answer, false, type);
});
