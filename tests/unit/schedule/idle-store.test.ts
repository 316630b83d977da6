/** The login of an idle store neither fails a short wait nor delays a job. A late grant would cost the job a whole ttl. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { acquireAll, type LockStore, locked } from '../../../src/index.js';
import { permanent } from '../../../src/open/backend.js';
import { ManagedStore } from '../../../src/open/managed-store.js';
import { schedule } from '../../../src/schedule/index.js';
import { Pool } from '../../../src/stores/shared/pool/index.js';
import { sqlSizes } from '../../../src/stores/shared/pool/settings.js';
import { clock, connect, elapsed, minute, until } from './fleet.js';

type Dial = () => { open(): Promise<void>; ping(): Promise<void> };

const never = () => new Promise<void>(() => {});
const prompt = () => pause(10);
const slow: Dial = () => ({ open: () => pause(1_200), ping: prompt });

function after(trip: () => Promise<void>): LockStore {
  const near = connect();
  return {
    ...near,
    acquire: (...all) => trip().then(() => near.acquire(...all)),
    release: (...all) => trip().then(() => near.release(...all)),
  };
}

function withClient(dial: Dial) {
  return new ManagedStore({
    template: connect(),
    async connect() {
      const { open, ping } = dial();
      await open();
      return { store: after(ping), probe: { ping, isAnswer: () => true } };
    },
  });
}

function withPool(dial: Dial, connectTimeout = 10_000) {
  const pool = new Pool(dial, { ...sqlSizes(2), timeout: 5_000, connectTimeout });
  return new ManagedStore(permanent({ store: after(() => pool.use(({ ping }) => ping())), pool }));
}

/** @param usedAt when the store gets its last request, in milliseconds from the due time. */
async function assertPunctual(store: LockStore, usedAt = -minute) {
  let starts = 0;
  clock.step(-10 * minute);
  schedule(store, 'job', '@hourly', () => starts++);
  await until(usedAt);
  void store.acquire('other', 'token', 1_000);
  await until(1_000);
  assert.equal(starts, 1);
}

for (const [kind, storeOver, idleTime] of [
  ['client', withClient, 30_000],
  ['pool', withPool, 10_000],
] as const) {
  test(`${kind}: a short wait outlasts a login, but for three seconds at most`, async () => {
    let open = () => pause(300);
    let ping = prompt;
    const store = storeOver(() => ({ open, ping: () => ping() }));
    await clock.passing(store.acquire('taken', 'rival', 60 * minute));
    /** Resolves to the outcome, and to its time in tenths of a second. */
    const afterRest = async (name: string, rest = minute) => {
      await clock.advance(rest);
      const start = elapsed();
      const outcome = locked(store, name, () => {}, { wait: 50 }).then(
        ({ ran }) => ran,
        ({ code }) => code,
      );
      return [await clock.passing(outcome), Math.floor((elapsed() - start) / 100)];
    };
    assert.deepEqual(await afterRest('free'), [true, 3]);
    assert.deepEqual(await afterRest('taken'), [false, 3]);
    open = () => pause(2_000);
    assert.deepEqual(await afterRest('free'), [true, 20]);
    open = never;
    // Unlike a pool, this store still has its old client.
    if (kind === 'client') assert.deepEqual(await afterRest('free'), [true, 25]);
    ping = never;
    assert.deepEqual(await afterRest('free'), ['ERR_DLOCK_STORE', 30]);
    assert.deepEqual(await afterRest('free', 100), ['ERR_DLOCK_STORE', 0], 'while the login hangs');
  });

  test(`${kind}: acquireAll gets free locks, however much of its wait the login takes`, async () => {
    const store = storeOver(() => ({ open: () => pause(300), ping: prompt }));
    await clock.passing(store.acquire('first', 'token', 1_000));
    for (let wait = 300; wait < 350; wait += 5) {
      await clock.advance(minute);
      const leases = await clock.passing(acquireAll(store, ['a', 'b'], { wait }));
      assert.equal(await clock.passing(leases.release()), true);
    }
  });

  test(`${kind}: a slow login does not delay the job`, () => assertPunctual(storeOver(slow)));

  test(`${kind}: an idle time that ends just before the due time does not delay the job`, () =>
    assertPunctual(storeOver(slow), -idleTime - 2_500));

  test(`${kind}: a connection that dies just before the due time does not delay the job`, () => {
    const dial: Dial = () => {
      const diesAt = elapsed() < -1_000 ? -1_000 : Infinity;
      return { open: prompt, ping: () => (elapsed() < diesAt ? prompt() : never()) };
    };
    return assertPunctual(storeOver(dial));
  });

  test(`${kind}: logins that hang until just before the due time do not delay the job`, () => {
    const open = () => (elapsed() > -10_000 && elapsed() < -300 ? never() : prompt());
    return assertPunctual(storeOver(() => ({ open, ping: prompt })));
  });
}

for (const [fate, rest] of [
  ['still hangs', 12_000],
  ['has timed out', 25_000],
] as const) {
  test(`a short wait outlasts a pool's login, although one from before the idle time ${fate}`, async () => {
    let logins = 0;
    const open = () => (++logins === 1 ? never() : pause(300));
    const store = withPool(() => ({ open, ping: prompt }), 20_000);
    await clock.passing(store.acquire('first', 'token', 1_000));
    await clock.advance(rest);
    assert.ok((await clock.passing(locked(store, 'free', () => {}, { wait: 50 }))).ran);
  });
}
