/** Waiting behind another library, whose releases notify nobody. */
import assert from 'node:assert/strict';
import { beforeEach, type TestContext, test } from 'node:test';
import { acquire } from '../../../../src/api/acquire.js';
import { pause } from '../../../../src/base/time/clock.js';
import { foreignHolder } from '../../../../src/base/token-format.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { DistantStore } from '../../../support/distant-store.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();
const hour = 3_600_000;
let memory: MemoryStore;
let store: DistantStore;
/** The holder that each refusal names. */
let holder: string | undefined;
beforeEach(() => {
  memory = new MemoryStore();
  store = connect();
  holder = `${foreignHolder}1`;
});

function connect(): DistantStore {
  const distant = new DistantStore(memory);
  const send = distant.acquire.bind(distant);
  distant.acquire = async (...request) => ({ ...(await send(...request)), holder });
  return distant;
}

/** Waits for a lock that comes free after `ms` milliseconds, without a notification. Returns how late the grant is. */
async function delayBehind(name: string, ms: number, on = store): Promise<number> {
  await memory.acquire(name, 'holder', hour);
  const end = clock.monotonic() + ms;
  void pause(ms).then(() => memory.releaseAfter(name, 'holder', 0));
  await using _ = await acquire(on, name);
  return clock.monotonic() - end;
}

/** Waits for a held lock until the test ends. */
async function standBy({ signal }: TestContext, name: string, on = store): Promise<void> {
  await memory.acquire(name, 'holder', hour);
  acquire(on, name, { signal }).catch(() => {});
}

async function attemptsWithin(ms: number): Promise<number> {
  store.attempts.length = 0;
  await clock.advance(ms);
  return store.attempts.length;
}

test('a process notices each release within a quarter of a second, including the first', async () => {
  for (const ms of [300, 20, 1_000, 7_000, 30_000]) {
    const delay = await clock.passing(delayBehind(`${ms}`, ms));
    assert.ok(delay < 270, `${delay} ms after a hold of ${ms} ms`);
  }
});

for (const own of [undefined, 'abcdef12']) {
  test(`a process does not poll if the holder is ${own}, even after a lock has come free in silence`, async (t) => {
    holder = own;
    await clock.passing(delayBehind('earlier', 500));
    await standBy(t, 'import');
    assert.equal(await attemptsWithin(2_000), 1, 'it asks again only when its watch opens');
  });
}

test('the polls end when Dlock takes the lock over', async (t) => {
  await standBy(t, 'import');
  assert.ok((await attemptsWithin(2_000)) > 10);
  holder = undefined;
  assert.ok((await attemptsWithin(2_000)) <= 1);
});

test('one holder is polled for 40 seconds, and the next one again', async (t) => {
  await standBy(t, 'leader');
  await clock.advance(41_000);
  assert.ok((await attemptsWithin(10_000)) <= 5);
  holder = `${foreignHolder}2`;
  assert.ok((await attemptsWithin(10_000)) > 25);
});

test('only the first two processes in the queue poll', async (t) => {
  const stores = Array.from({ length: 10 }, connect);
  for (const each of stores) await standBy(t, 'leader', each);
  await clock.advance(10_000);
  assert.equal(stores.filter(({ attempts }) => attempts.length > 10).length, 2);
});

test('the locks of a store share 500 polls a second evenly, and another store has its own', async (t) => {
  for (let index = 0; index < 300; index++) await standBy(t, `${index}`);
  await clock.advance(1_000);
  const attempts = await attemptsWithin(2_000);
  assert.ok(attempts > 950 && attempts < 1_050, `${attempts} attempts`);
  assert.equal(new Set(store.attempts).size, 300);
  assert.ok((await clock.passing(delayBehind('other', 100, connect()))) < 50);
});

test('with more locks than the polls can serve, each is still asked for every three seconds', async (t) => {
  for (let index = 0; index < 2_000; index++) await standBy(t, `${index}`);
  await clock.advance(100);
  assert.ok((await attemptsWithin(3_000)) < 4_000);
  assert.equal(new Set(store.attempts).size, 2_000);
});
