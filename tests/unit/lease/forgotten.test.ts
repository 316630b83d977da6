/** What happens to a lease that the program drops without releasing it: it is renewed, and causes a warning. */

import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { acquireAll } from '../../../src/api/all/index.js';
import { lead } from '../../../src/api/lead.js';
import { locked } from '../../../src/api/locked.js';
import { once } from '../../../src/api/once.js';
import { runUnder } from '../../../src/api/run-under.js';
import { subscribe } from '../../../src/base/events.js';
import type { HeldLease, Lease } from '../../../src/lease/lease.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { DistantStore } from '../../support/distant-store.js';
import { settled, useFakeClock } from '../../support/fake-clock.js';
import { collectGarbage } from '../../support/gc.js';
import { cut, never, ScriptedStore } from '../../support/scripted-store.js';
import { rememberWarnings } from '../../support/warnings.js';

const clock = useFakeClock();
let store: ScriptedStore;
const warnings = rememberWarnings();

beforeEach(() => {
  store = new ScriptedStore();
});

/** Takes a lease, and keeps only what `keep` returns. */
async function take<T>(keep: (lease: Lease) => T): Promise<T> {
  const lease = await tryAcquire(store, 'import', { ttl: 30_000 });
  assert.ok(lease);
  return keep(lease);
}

/**
 * Collects garbage. Several turns of the event loop are needed, since reading a WeakRef keeps its target for a turn.
 */
async function collectAll(): Promise<void> {
  for (let round = 0; round < 8; round++) {
    collectGarbage();
    await settled();
  }
}

/** Waits for one renewal, collects garbage, and returns how many renewals follow. */
async function renewalsOnceCollected(): Promise<number> {
  await clock.advance(10_001);
  await collectAll();
  const renewals = store.count('extend');
  await clock.advance(100_000);
  return store.count('extend') - renewals;
}

function assertForgotten(renewals: number): void {
  assert.ok(renewals >= 9);
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['DLOCK_LEASE_FORGOTTEN'],
  );
  assert.match(warnings[0]?.message ?? '', /"import".* the lock stays taken/);
}

describe('a lease is still renewed, with a warning', () => {
  test('if the program keeps nothing of it', async () => {
    await take(() => {});
    assertForgotten(await renewalsOnceCollected());
  });

  test('if the program drops an object whose second wait for the lock has failed', async () => {
    const memory = new MemoryStore();
    const distant = new DistantStore(memory);
    // After a refusal, the local queue lives as long as the lease. The stack of an error refers to the caller's `this`.
    await memory.acquire('import', 'another', 100);
    class Reader {
      lease: Lease | undefined;
      async read() {
        this.lease = await acquire(distant, 'import', { limit: 2 });
        distant.fates.import = () => Promise.reject(cut);
        try {
          await acquire(distant, 'import', { limit: 2 });
        } catch {}
      }
    }
    await clock.passing(new Reader().read());
    await clock.advance(10_001);
    await collectAll();
    assert.deepEqual(
      warnings.map(({ code }) => code),
      ['DLOCK_LEASE_FORGOTTEN'],
    );
  });

  test('if the program has read its signal, and dropped that as well', async () => {
    await take((lease) => lease.signal.aborted);
    assertForgotten(await renewalsOnceCollected());
  });

  test('if the program keeps only a derived signal, which still reports the loss', async () => {
    const derived = await take(({ signal }) => AbortSignal.any([signal]));
    assertForgotten(await renewalsOnceCollected());
    store.answers.extend = [false];
    await clock.advance(10_000);
    assert.equal(derived.aborted, true);
  });

  test('if the program has removed the only listener of its signal', async () => {
    await take(({ signal }) => {
      const listener = () => {};
      signal.addEventListener('abort', listener);
      signal.removeEventListener('abort', listener);
    });
    assertForgotten(await renewalsOnceCollected());
  });
});

describe('the listeners of a signal can be garbage-collected after the lease has ended', () => {
  let heard: WeakRef<object>;
  const listen = <T extends { signal: AbortSignal }>(lease: T): T => {
    const { signal } = lease;
    const known = { size: 0 };
    heard = new WeakRef(known);
    signal.addEventListener('abort', () => void known.size++);
    signal.addEventListener('abort', () => void known.size++, { capture: true });
    return lease;
  };
  const assertLetGo = async () => {
    await collectAll();
    assert.equal(heard.deref(), undefined);
  };

  test('by a release', async () => {
    await (await take(listen)).release();
    await assertLetGo();
  });

  test('by a loss', async () => {
    store.answers.release = [false];
    assert.equal(await (await take(listen)).release(), false);
    await assertLetGo();
  });

  test('by a loss, while the body of locked still waits', async () => {
    void locked(store, 'import', (lease) => {
      heard = new WeakRef(lease);
      return new Promise(() => {});
    });
    store.answers.extend = [false];
    await clock.advance(10_001);
    await assertLetGo();
  });

  test('by a handover', async () => {
    (await take(listen)).handOver();
    await assertLetGo();
  });

  test('together with others in `Leases`', async () => {
    for (const end of ['release', Symbol.asyncDispose] as const) {
      const leases = await acquireAll(store, ['import', 'export']);
      listen(leases);
      await leases[end]();
      await assertLetGo();
    }
  });

  test('but not before `Leases` are released, even after an invalid release', async () => {
    const leases = await acquireAll(store, ['import', 'export']);
    let heard = false;
    leases.signal.addEventListener('abort', () => {
      heard = true;
    });
    await assert.rejects(leases.release({ after: -1 }), RangeError);
    store.answers.extend = [false];
    await assert.rejects(leases.extend());
    assert.equal(heard, true);
    await leases.release();
  });

  test('when a leader was told to stop', async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const body = (lease: Lease) => {
      listen(lease);
      controller.abort();
    };
    await assert.rejects(lead(store, 'import', body, { signal }), { name: 'AbortError' });
    await assertLetGo();
    assert.equal(signal.aborted, true);
  });
});

describe('a lease causes no warning, and its loss is reported', () => {
  /** Asserts that the lease is still renewed, and that `heard` is true once the store reports its loss. */
  async function assertKept(heard: () => boolean): Promise<void> {
    assert.ok((await renewalsOnceCollected()) >= 9);
    await collectAll();
    assert.deepEqual(warnings, []);
    assert.equal(heard(), false);
    store.answers.extend = [false];
    await clock.advance(10_000);
    assert.equal(heard(), true);
  }

  test('if the program keeps only its signal', async () => {
    const signal = await take((lease) => lease.signal);
    await assertKept(() => signal.aborted);
  });

  test('if its signal has a listener', async () => {
    let heard = false;
    await take(({ signal }) => {
      signal.addEventListener('abort', () => {
        heard = true;
      });
    });
    await assertKept(() => heard);
  });

  test('if its signal has an `onabort` handler', async () => {
    let heard = false;
    await take(({ signal }) => {
      signal.onabort = () => {
        heard = true;
      };
    });
    await assertKept(() => heard);
  });

  const owners: Record<string, (body: () => Promise<never>) => Promise<unknown>> = {
    lead: (body) => lead(store, 'import', body),
    locked: (body) => locked(store, 'import', body),
    once: (body) => once(store, 'import', '2026-11-24', body),
  };
  for (const [name, call] of Object.entries(owners)) {
    test(`if the body of ${name} waits for a promise to which nothing refers`, async (t) => {
      let heard = false;
      t.after(subscribe('lost', () => (heard = true)));
      void call(() => new Promise(() => {}));
      await assertKept(() => heard);
    });
  }

  test('if a function takes charge of the lease after its first renewal', async (t) => {
    let heard = false;
    t.after(subscribe('lost', () => (heard = true)));
    await take(async (lease) => {
      await clock.advance(10_001);
      void runUnder(lease as HeldLease, () => new Promise(() => {}));
    });
    await assertKept(() => heard);
  });

  test('if the body of lead keeps only the signal, which the caller can abort as well', async () => {
    const { signal: shutdown } = new AbortController();
    const signal = await new Promise<AbortSignal>((resolve) => {
      const body = (lease: Lease) => {
        resolve(lease.signal);
        return new Promise(() => {});
      };
      void lead(store, 'import', body, { signal: shutdown });
    });
    await assertKept(() => signal.aborted);
  });
});

test('eleven listeners on one signal cause no warning about a leak', async () => {
  const lease = await take((lease) => lease);
  for (let count = 0; count < 11; count++) lease.signal.addEventListener('abort', () => {});
  await settled();
  assert.deepEqual(warnings, []);
  await lease.release();
});

test('a burst that has failed does not keep the leases of its callers in use', async () => {
  const distant = new DistantStore(new MemoryStore());
  distant.fates[2] = () => never;
  const ask = () => acquire(distant, 'import', { limit: 5, minHold: 60_000 });
  // The first lease lingers after its release, which keeps the state of the bursts in memory.
  const calls = [ask().then((lease) => lease.release()), ask().then(() => {}), ask()];
  const results = await clock.passing(Promise.allSettled(calls));
  assert.deepEqual(distant.rounds.slice(0, 2), [1, 2]);
  assert.deepEqual(
    results.map(({ status }) => status),
    ['fulfilled', 'fulfilled', 'rejected'],
  );
  await clock.advance(10_001);
  await collectAll();
  await clock.advance(20_000);
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['DLOCK_LEASE_FORGOTTEN'],
  );
});
