/** A request that hangs in the client keeps little memory, and no more as time passes. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, type LockStore, tryAcquire } from '../../../src/index.js';
import { settled, useFakeClock } from '../../support/fake-clock.js';
import { collectGarbage } from '../../support/gc.js';
import { cut } from '../../support/scripted-store.js';

const clock = useFakeClock();
/** The client's queue, which keeps each request alive. */
const queue: unknown[] = [];
const hang = () => new Promise<never>((resolve) => queue.push(resolve));
const fail = () => Promise.reject(cut);
const granted = async () => ({ granted: true }) as const;

const storeWith = (methods?: Partial<LockStore>): LockStore => ({
  ttl: 3_600_000,
  acquire: hang,
  extend: hang,
  release: fail,
  ...methods,
});

const calls: Record<string, () => Promise<unknown>> = {
  'a try': () => tryAcquire(storeWith(), 'x'),
  'a wait': () => acquire(storeWith(), 'x'),
  'an aborted try'() {
    const controller = new AbortController();
    const call = tryAcquire(storeWith(), 'x', { signal: controller.signal });
    controller.abort(new Error('the user has left'));
    return call;
  },
  'a release': () =>
    acquire(storeWith({ acquire: granted, release: hang }), 'x').then((lease) => lease.release()),
};

for (const [what, call] of Object.entries(calls)) {
  test(`the error of ${what} is collected while its request hangs`, async () => {
    const error = await clock.passing(
      call().then(
        () => assert.fail('it has succeeded'),
        (each) => new WeakRef(each),
      ),
    );
    await settled();
    collectGarbage();
    assert.equal(error.deref(), undefined);
  });
}

test('the releases for an attempt that hangs leave nothing behind', async () => {
  const store = storeWith({ timeout: 100 });
  const tries = Array.from({ length: 20 }, (_, index) => tryAcquire(store, `order ${index}`));
  await clock.passing(Promise.allSettled(tries));
  async function heapAfter(ms: number): Promise<number> {
    await clock.advance(ms);
    collectGarbage();
    return process.memoryUsage().heapUsed;
  }
  const before = await heapAfter(10_000);
  // These are more than 10,000 pauses. A listener for each would take several megabytes.
  const growth = (await heapAfter(50_000)) - before;
  assert.ok(growth < 1_000_000, `the heap has grown by ${growth} bytes`);
});

describe('beside a frozen server', () => {
  /** Tries 100 locks a second for a minute, on a client that answers only after `thaw`. */
  async function freeze(isSharded = false) {
    const pending: (() => void)[] = [];
    const client = { isFrozen: true, requests: 0, thaw: () => pending.map((answer) => answer()) };
    const answering =
      <T>(answer: T) =>
      async () => {
        client.requests += 1;
        if (client.isFrozen) await new Promise<void>((resolve) => pending.push(resolve));
        return answer;
      };
    const methods = { acquire: answering({ granted: true } as const), release: answering(true) };
    const store = storeWith({
      ...methods,
      ttl: 30_000,
      maxAttemptsInFlight: 100,
      dlockInternals: { isSharded },
    });
    const signals: WeakRef<AbortSignal>[] = [];
    for (let order = 0; order < 6_000; order++) {
      const { signal } = new AbortController();
      signals.push(new WeakRef(signal));
      tryAcquire(store, `order ${order}`, { signal }).catch(() => {});
      await clock.advance(10);
    }
    client.isFrozen = false;
    return { client, store, signals };
  }

  test('the client gets few requests, the calls that have failed are forgotten, and a thaw ends the limit', async () => {
    const { client, store, signals } = await freeze();
    assert.ok(client.requests < 220, `${client.requests}`);
    await settled();
    collectGarbage();
    const kept = signals.filter((signal) => signal.deref()).length;
    assert.ok(kept < 1_000, `${kept}`);
    client.thaw();
    await using lease = await clock.passing(tryAcquire(store, 'import'));
    assert.ok(lease);
  });

  test('a cluster keeps getting requests, since another node may answer', async () => {
    const { client } = await freeze(true);
    assert.ok(client.requests > 800, `${client.requests}`);
  });

  test('the store recovers within seconds, even if the client never ends the old requests', async () => {
    const { store } = await freeze();
    await clock.advance(7_000);
    for (const name of 'abc') {
      await using lease = await clock.passing(tryAcquire(store, name));
      assert.ok(lease);
    }
  });
});
