/** A deployment ends many waiting processes, whose places stay in the queue. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, type LockStore } from 'dlock-js';
import { within } from '../../../src/base/time/time-limit.js';
import { eventually } from '../../../src/testing/fixture.js';
import { everyStore, open, type StoreKind, stores } from '../../support/every-store.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';
import { joinQueue } from './join-queue.js';

const worker = new URL('workers/waiting-crowd.ts', import.meta.url);
const patient = { timeout: 30_000, ttl: 600_000 };

/** @param scheme chooses another client for the processes that end. */
async function assertPassesTheDead({ start }: StoreKind, scheme?: string): Promise<void> {
  await using running = await start();
  await using holder = await open(running.url, patient);
  await using newcomer = await open(running.url, patient);
  const held = await acquire(holder, 'import');
  const url = scheme ? running.url.replace(/^\w+/, scheme) : running.url;
  const crowd = startWorker(worker, url, 'import', '25');
  await nextMessage(crowd);
  const waiting = await joinQueue(newcomer, 'import');
  crowd.kill('SIGTERM');
  await ended(crowd);
  await held.release();
  // It takes about five seconds. Without a wake-up, a process in this place sleeps for about a minute.
  const lease = await within(30_000, 'no grant', waiting.lease);
  assert.equal(await lease.release(), true);
}

describe('a new process gets a released lock, although 25 dead ones are ahead of it', {
  concurrency: 3,
}, () => {
  for (const entry of everyStore.filter((each) => each !== stores.quorum)) {
    test(entry.kind, { skip: entry.skip ?? false }, () => assertPassesTheDead(entry));
  }
  // As in a cluster and behind Sentinel, a script cannot see whether these processes still listen.
  test('Redis with GLIDE', () => assertPassesTheDead(stores.redis, 'redis+glide'));
});

/** Puts 60 places behind a holder, all with this limit. Writers then ask before and after the holder's lease ends. */
async function assertLatecomerAsksSoon(store: LockStore, limit: number): Promise<void> {
  const name = `limit ${limit}`;
  const delayOf = async (token: string, most = 1) => {
    const answer = await (most === 1
      ? store.acquire(name, token, patient.ttl, 60_000)
      : store.acquireShared?.(name, token, patient.ttl, most, 60_000));
    // On a stalled machine, the reservation has already expired.
    return answer?.granted ? 0 : Number(answer?.retryAfter);
  };
  await using _watch = await store.watch?.(name, () => {});
  await delayOf('holder', limit);
  // Without a waiting writer, the readers would get the lock at once.
  await delayOf('writer');
  for (let place = 1; place <= 60; place++) await delayOf(`${place}`, limit);
  // The first reader now gets a reservation beside the holder.
  await store.release(name, 'writer');
  await store.extend(name, 'holder', patient.ttl);
  assert.ok((await delayOf('early')) > patient.ttl + 6_000, 'behind a lease, each place adds time');
  if (limit === 1) await store.release(name, 'holder');
  else await store.releaseAfter?.(name, 'holder', 1).then(() => sleep(5));
  const delay = await delayOf('late');
  assert.ok(delay <= 6_010, `${delay} ms`);
}

for (const { kind, start } of [stores.redis, stores.postgres, stores.file]) {
  test(`${kind}: a process that comes just after the release asks again within six seconds`, async () => {
    await using running = await start();
    await using store = await open(running.url, patient);
    for (const limit of [1, Infinity]) await assertLatecomerAsksSoon(store, limit);
  });
}

test('etcd tells a process far back to ask three seconds after the lock has come free', async (t) => {
  // The connections of etcd do not keep the process alive.
  const alive = setInterval(() => {}, 60_000);
  t.after(() => clearInterval(alive));
  await using running = await stores.etcd.start();
  await using dead = await open(running.url, patient);
  await using live = await open(running.url, patient);
  const alarms: (number | undefined)[] = [];
  await using _dead = await dead.watch?.('import', () => {});
  await using _live = await live.watch?.('import', (news) => alarms.push(news?.after));
  await dead.acquire('import', 'holder', patient.ttl);
  for (let place = 1; place <= 50; place++) {
    await (place < 50 ? dead : live).acquire('import', `${place}`, patient.ttl, 60_000);
  }
  await dead.release('import', 'holder');
  await eventually('the reservation expires', () => alarms.length > 0);
  assert.deepEqual(alarms, [3_000]);
});
