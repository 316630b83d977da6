/**
 * Waiting in the queue of a store that cannot wake processes: polls rarely at first, and often when the turn is near.
 */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire } from '../../../../src/api/acquire.js';
import type { Attempt, LockStore } from '../../../../src/store.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { never, ScriptedStore } from '../../../support/scripted-store.js';

const clock = useFakeClock();
const work = 20;

/** A store with a queue of other processes, each of which holds the lock for `work` milliseconds. */
class BusyStore extends ScriptedStore {
  readonly patience: (number | undefined)[] = [];
  /** When each token gets its turn. */
  readonly #turns = new Map<string, number>();
  others = 1;
  turn = work;

  override async acquire(
    name: string,
    token: string,
    ttl: number,
    patience?: number,
  ): Promise<Attempt> {
    this.patience.push(patience);
    await super.acquire(name, token, ttl);
    const now = clock.monotonic();
    const due = this.#turns.get(token) ?? now + this.others * this.turn;
    this.#turns.set(token, due);
    if (due <= now) return { granted: true };
    return { granted: false, placeFor: 30_000, ahead: Math.ceil((due - now) / this.turn) - 1 };
  }
}

let store: BusyStore;
beforeEach(() => {
  store = new BusyStore();
});

/** Takes and releases the lock. Resolves to the waiting time and the number of requests. */
async function takeTurn(): Promise<{ waited: number; requests: number }> {
  const start = clock.monotonic();
  const before = store.count('acquire');
  const lease = await clock.passing(acquire(store, 'import'));
  const waited = clock.monotonic() - start;
  await clock.passing(lease.release());
  return { waited, requests: store.count('acquire') - before };
}

describe('polling with a place in the queue', () => {
  for (const others of [1, 3, 15, 200]) {
    test(`behind ${others} others, a process gets the lock in time with few requests, once it has seen how long turns take`, async () => {
      store.others = others;
      for (let round = 0; round < 6; round++) await takeTurn();
      const { waited, requests } = await takeTurn();
      const late = waited - others * work;
      assert.ok(late >= 0 && late <= 0.1 * others * work + 3, `${late} ms late`);
      assert.ok(requests <= 8, `${requests} requests`);
    });
  }

  test('a process asks for a place from its first request on, and keeps its token', async () => {
    await takeTurn();
    assert.ok(store.patience.every((ms) => ms === 2_000));
    const tokens = store.requests.map(({ token }) => token);
    assert.equal(new Set(tokens).size, 1);
  });

  test('one long turn does not delay the next one', async () => {
    for (let round = 0; round < 4; round++) await takeTurn();
    store.turn = 1_000;
    await takeTurn();
    store.turn = work;
    const { waited } = await takeTurn();
    assert.ok(waited <= 2.2 * work, `${waited} ms`);
  });

  test('while the queue does not move, a process asks four times a second, and every five seconds far behind', async () => {
    for (const [others, least, most] of [
      [1, 200, 330],
      [100, 12, 13],
    ] as const) {
      store = new BusyStore();
      store.others = others;
      store.turn = 1e9;
      const controller = new AbortController();
      const waiting = acquire(store, 'import', { signal: controller.signal }).catch(() => {});
      await clock.advance(30_000);
      store.requests.length = 0;
      await clock.advance(60_000);
      const requests = store.count('acquire');
      assert.ok(requests >= least && requests <= most, `${requests} in a minute, behind ${others}`);
      controller.abort();
      await waiting;
      await clock.advance(1_000);
    }
  });
});

for (const [title, watch] of Object.entries({
  'cannot be opened': () => Promise.reject(new Error('this client cannot listen')),
  'is still being opened': () => never,
})) {
  test(`a process also asks for a place while the watch ${title}`, async () => {
    const deaf: LockStore = {
      acquire: (...request) => store.acquire(...request),
      extend: (name, token, ttl) => store.extend(name, token, ttl),
      release: (name, token) => store.release(name, token),
      watch,
    };
    const lease = await clock.passing(acquire(deaf, 'import'));
    await lease.release();
    const [first, ...others] = store.patience;
    assert.equal(first, undefined, 'it does not know yet');
    assert.ok(others.length > 0 && others.every((ms) => ms === 2_000), `${others}`);
  });
}
