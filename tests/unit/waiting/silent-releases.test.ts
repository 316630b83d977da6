/** Waiting beside a library whose releases notify nobody. */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { acquire } from '../../../src/api/acquire.js';
import { pause } from '../../../src/base/clock.js';
import type { LockStore } from '../../../src/store.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { answeredAfter, DistantStore } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();
let memory: MemoryStore;
let store: DistantStore;
beforeEach(() => {
  memory = new MemoryStore();
  store = connect();
});

/** As on Redis, only a call from the queue comes with details. */
function connect(): DistantStore {
  const watch: DistantStore['watch'] = (name, wake) =>
    memory.watch(name, (news) => wake(news?.token ? news : undefined));
  return Object.assign(new DistantStore(memory), { dlockSharesKeys: true, watch });
}

const times = <T>(length: number, work: (index: number) => Promise<T>) =>
  clock.passing(Promise.all(Array.from({ length }, (_, index) => work(index))));

/** Ways in which a holder ends. To let a lock expire early is the same for its waiters as to delete its key. */
const endings = {
  silently: (name: string) => memory.extend(name, 'holder', 0),
  notifying: (name: string) => memory.release(name, 'holder'),
};

/** Waits behind a holder that ends after `ms` milliseconds. Returns how late the grant is, and the number of attempts. */
async function waitBehind(
  ending: keyof typeof endings,
  { name = 'x', ms = 500, ttl = 3_600_000, work = 0, on = store } = {},
): Promise<{ delay: number; attempts: number }> {
  const count = () => on.attempts.filter((each) => each === name).length;
  const before = count();
  assert.ok((await memory.acquire(name, 'holder', ttl)).granted, `${name} is free`);
  const end = clock.monotonic() + ms;
  void pause(ms).then(() => endings[ending](name));
  await using _ = await acquire(on, name);
  const delay = clock.monotonic() - end;
  await pause(work);
  return { delay, attempts: count() - before };
}

const behind = (...args: Parameters<typeof waitBehind>) => clock.passing(waitBehind(...args));

/** A first attempt, one when the watch is open, and the one that is granted. */
const withoutPolls = 3;

async function assertNoPolls(on = store): Promise<void> {
  const { attempts } = await behind('notifying', { name: 'probe', on });
  assert.equal(attempts, withoutPolls);
}

test('after one silent release, a process notices the next ones within a quarter of a second', async () => {
  assert.ok((await behind('silently')).delay > 1_500, 'the first one is noticed late');
  for (const [index, ms] of [20, 300, 1_000, 7_000, 30_000].entries()) {
    const { delay } = await behind('silently', { name: `${index}`, ms });
    assert.ok(delay < 270, `${delay} ms after a hold of ${ms} ms`);
  }
});

for (const ttl of [500, 1_000, 2_000]) {
  test(`a process notices silent releases of a holder whose ttl is only ${ttl} ms`, async () => {
    await behind('silently', { ms: 50, ttl });
    const { delay } = await behind('silently', { name: 'next', ms: 50, ttl });
    assert.ok(delay < 100, `${delay} ms`);
  });
}

test('polls that overtake the notification of a release do not keep the polling going', async () => {
  await behind('silently');
  const { watch } = store;
  store.watch = (name, wake) =>
    watch.call(store, name, (news) => void pause(25).then(() => wake(news)));
  for (let round = 0; round < 20; round++) {
    await behind('notifying', { name: `${round}`, ms: 100 + round });
  }
  await assertNoPolls();
});

test('an overtaken notification without details, as in a quorum, does not keep the polling going', async () => {
  await behind('silently');
  const { watch } = store;
  store.watch = (name, wake) => watch.call(store, name, () => void pause(25).then(() => wake()));
  for (let round = 0; round < 60; round++) {
    await behind('notifying', { name: `${Math.floor(round / 3)}`, ms: 100 + round, work: 50 });
  }
  await assertNoPolls();
});

test('the release of one reader does not hide the silent release that let the readers in', async () => {
  await behind('silently');
  const { watch } = store;
  let notify = () => {};
  store.watch = (name, wake) => {
    notify = wake;
    return watch.call(store, name, wake);
  };
  await memory.acquire('shared', 'holder', 3_600_000);
  void pause(500).then(() => endings.silently('shared'));
  await times(2, async (index) => {
    const lease = await acquire(store, 'shared', { limit: Infinity, renew: false });
    if (index === 0) await Promise.all([lease.release(), pause(15).then(notify)]);
  });
  const waits = await times(50, (index) => waitBehind('notifying', { name: `${index}`, ms: 100 }));
  assert.equal(waits.filter(({ attempts }) => attempts > withoutPolls).length, 39);
});

test('a process keeps polling for as long as it meets silent releases, on one lock or on many', async () => {
  await behind('silently');
  for (let round = 0; round < 200; round++) {
    const name = round < 100 ? 'x' : `${round}`;
    const { delay } = await behind(round % 10 === 9 ? 'silently' : 'notifying', { name, ms: 200 });
    assert.ok(delay < 270, `${delay} ms in round ${round}`);
  }
});

test('the more silent releases a process has met, the more locks it polls at once, up to a limit', async () => {
  await behind('silently');
  const polling = async (length: number, ending: keyof typeof endings) => {
    const waits = await times(length, (index) => waitBehind(ending, { name: `${index}`, ms: 100 }));
    await clock.advance(2_000);
    return waits.filter(({ attempts }) => attempts > withoutPolls).length;
  };
  assert.equal(await polling(60, 'silently'), 20);
  assert.equal(await polling(1_100, 'notifying'), 1_000);
  await assertNoPolls();
});

test('a busy lock of Dlock stops being polled, and leaves the polls of other locks alone', async () => {
  await behind('silently');
  const attempts = [];
  for (let round = 0; round < 150; round++) {
    attempts.push((await behind('notifying', { name: 'busy', ms: 200 })).attempts);
  }
  assert.deepEqual(attempts.slice(-50), Array(50).fill(2));
  assert.ok((await behind('silently', { name: 'other' })).delay < 270, 'the other lock is polled');
});

test('standbys that have each waited behind a minHold poll only at the front, and only for a minute', async () => {
  const stores = Array.from({ length: 50 }, connect);
  await times(50, async (index) => {
    const lease = await acquire(connect(), `${index}`, { minHold: 1_000 });
    void pause(300).then(() => lease.release());
    await (await acquire(stores[index] as LockStore, `${index}`)).release();
  });
  await memory.acquire('leader', 'holder', 3_600_000);
  const stop = new AbortController();
  const standbys = stores.map((each) => acquire(each, 'leader', { signal: stop.signal }));
  const attemptsInMinute = async () => {
    for (const each of stores) each.attempts.length = 0;
    await clock.advance(60_000);
    return stores.map(({ attempts }) => attempts.length);
  };
  assert.equal((await attemptsInMinute()).filter((count) => count > 30).length, 2);
  assert.equal((await attemptsInMinute()).filter((count) => count > 30).length, 0);
  stop.abort();
  await clock.passing(Promise.allSettled(standbys));
});

test('a silent release counts once, however many readers it lets in', async () => {
  await memory.acquire('x', 'holder', 3_600_000);
  void pause(500).then(() => endings.silently('x'));
  await times(5, () => acquire(store, 'x', { limit: Infinity, renew: false }));
  const waits = await times(30, (index) => waitBehind('notifying', { name: `${index}`, ms: 100 }));
  assert.equal(waits.filter(({ attempts }) => attempts > withoutPolls).length, 20);
});

test('a wait that follows right after the first silent release is polled', async () => {
  const send = store.acquire.bind(store);
  store.acquire = (name, ...rest) =>
    name === 'next' ? memory.acquire(name, ...rest) : send(name, ...rest);
  await behind('silently');
  assert.ok((await behind('silently', { name: 'next' })).delay < 270, 'it is noticed soon');
});

test('a store whose keys only Dlock uses is never polled', async () => {
  const own = new DistantStore(memory);
  await behind('silently', { on: own });
  await assertNoPolls(own);
});

test('a silent release on one store does not make the callers of another store poll', async () => {
  await behind('silently');
  await assertNoPolls(connect());
});

test('a release with a notification causes no polls', async () => {
  await behind('notifying');
  await assertNoPolls();
});

test('a notification that overtakes a refusal causes no polls', async () => {
  store.fates[1] = answeredAfter(600);
  await behind('notifying');
  await assertNoPolls();
});

test('a lock that expires when the store has said causes no polls', async () => {
  await memory.acquire('x', 'holder', 1_000);
  await clock.passing(acquire(store, 'x').then((lease) => lease.release()));
  assert.equal(store.attempts.length, withoutPolls + 1, 'it asks once just before the expiry');
  await assertNoPolls();
});

test('a grant before the watch is open causes no polls', async () => {
  const { watch } = store;
  store.watch = () => new Promise(() => {});
  await behind('notifying');
  store.watch = watch;
  await assertNoPolls();
});

test('a grant after the store has said that it cannot notify the process causes no polls', async () => {
  const { acquire: send, watch } = store;
  store.watch = (name) => watch.call(store, name, () => {});
  store.acquire = async (...request) => ({ ...(await send.apply(store, request)), ahead: 0 });
  await behind('notifying');
  Object.assign(store, { acquire: send, watch });
  await assertNoPolls();
});
