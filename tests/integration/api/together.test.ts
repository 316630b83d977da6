/** Attempts that are sent together, on every store: the callers of a shared lock, and the names of `acquireAll`. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { acquire, acquireAll, type LockStore, settled } from 'dlock-js';
import { eventually, isFree } from '../../../src/testing/fixture.js';
import { everyStore, open } from '../../support/every-store.js';

const upTo = (length: number) => Array.from({ length }, (_, index) => index);
/** Long enough for a busy machine. */
const patient = { timeout: 30_000, ttl: 120_000 };

/** Counts the most calls of a method that were in flight at once. */
function mostAtOnce(t: TestContext, store: LockStore, method: 'acquire' | 'acquireShared') {
  const original = store[method] as (...request: unknown[]) => Promise<unknown>;
  let inFlight = 0;
  let most = 0;
  t.mock.method(store, method as 'acquire', (...request: unknown[]) => {
    most = Math.max(most, ++inFlight);
    return original.apply(store, request).finally(() => inFlight--);
  });
  return () => most;
}

/** Holds back the first grant of a lock until the store has refused a later attempt on it. */
function stallFirstGrant(t: TestContext, store: LockStore, name: string) {
  const original = store.acquire.bind(store);
  let passOn: (() => void) | undefined;
  t.mock.method(store, 'acquire', async (...request: Parameters<typeof original>) => {
    const answer = await original(...request);
    if (request[0] !== name) return answer;
    if (!answer.granted) passOn?.();
    else if (!passOn) {
      await new Promise<void>((resolve) => {
        passOn = resolve;
      });
    }
    return answer;
  });
}

for (const entry of everyStore) {
  describe(entry.kind, { skip: entry.skip ?? false }, () => {
    test('one process gets many grants', async (t) => {
      await using running = await entry.start();
      await using store = await open(running.url, patient);
      await using other = await open(running.url, patient);
      const names = upTo(20).map((index) => `name ${index + 10}`);

      await t.test('acquireAll asks for free locks together', async (t) => {
        const most = mostAtOnce(t, store, 'acquire');
        await using leases = await acquireAll(store, names);
        assert.deepEqual(
          [...leases].map(({ name }) => name),
          names,
        );
        assert.ok(most() > 1);
      });

      await t.test('acquireAll leaves later locks to others while it waits', async () => {
        await settled(store);
        const holder = await acquire(other, 'name 12');
        const waiting = acquireAll(store, names);
        await eventually('it has the earlier locks', async () => !(await isFree(other, 'name 11')));
        await (await acquireAll(other, names.slice(3), { wait: 30_000 })).release();
        await holder.release();
        assert.equal(await (await waiting).release(), true);
      });

      // The local queue asks for the second of two names. Of three names, the last two are tried together.
      for (const length of [2, 3]) {
        await t.test(
          `acquireAll of ${length} names is not kept out by its own late grant`,
          async (t) => {
            const wanted = upTo(length).map((index) => `late ${index} of ${length}`);
            stallFirstGrant(t, store, `late 1 of ${length}`);
            const leases = await acquireAll(store, wanted, { wait: 2_000 });
            assert.equal(await leases.release(), true);
          },
        );
      }

      if (!entry.canShare) return;
      await t.test('readers ask together, and a writer follows them', async (t) => {
        const most = mostAtOnce(t, store, 'acquireShared');
        const served: number[] = [];
        const read = (index: number) =>
          acquire(store, 'page', { limit: Infinity }).finally(() => served.push(index));
        const readers = await Promise.all(upTo(40).map(read));
        assert.deepEqual(served, upTo(40));
        assert.ok(most() > 1);
        assert.equal(await isFree(other, 'page'), false);
        await Promise.all(readers.map((lease) => lease.release()));
        await (await acquire(other, 'page', { wait: 30_000 })).release();
      });
    });
  });
}
