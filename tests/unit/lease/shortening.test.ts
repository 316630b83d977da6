/** Renewals never shorten a lease by accident. A lease that was shortened on purpose must not stay long because of that. */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { acquire, adopt, type Lease, settled } from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { type LateLink, lateLink } from '../../support/late-link.js';

const clock = useFakeClock();
const [short, hour] = [3_000, 3_600_000];

let memory: MemoryStore;
let link: LateLink;
beforeEach(() => {
  memory = new MemoryStore();
  link = lateLink(memory);
});

/** For how many milliseconds the store still keeps the lock. */
async function life(): Promise<number> {
  return Number(Object(await memory.acquire('import', thief, 1)).retryAfter);
}

/** Resolves to a function that lets the failed extension arrive. */
async function failToExtend(lease: Lease, ttl: number): Promise<() => Promise<boolean>> {
  const held = link.holdNext('fails');
  await assert.rejects(lease.extend(ttl));
  return held;
}

test('a renewal repeats a shortening that has failed', async () => {
  const lease = await acquire(link.store, 'import', { ttl: hour });
  await failToExtend(lease, short);
  await clock.advance(short / 2);
  assert.ok((await life()) <= short);
});

test('a renewal shortens the lease again after a longer extension has arrived late', async () => {
  const lease = await acquire(link.store, 'import', { ttl: short });
  const arrive = await failToExtend(lease, hour);
  await lease.extend(short);
  await arrive();
  await clock.advance(short / 2);
  assert.ok((await life()) <= short);
});

test("a renewal shortens an adopted lease again after the last holder's renewal has arrived late", async () => {
  const lease = await acquire(link.store, 'import', { ttl: hour });
  const arrive = await failToExtend(lease, hour);
  const adopted = await adopt(memory, lease.handOver(), { ttl: short });
  await arrive();
  await clock.advance(short / 2);
  assert.ok(adopted?.held && (await life()) <= short);
});

test('once a shortening is confirmed, a late renewal is harmless again', async () => {
  const lease = await acquire(link.store, 'import', { ttl: hour });
  await lease.extend(short);
  const held = link.holdNext('is sent twice');
  await lease.extend();
  await lease.extend(hour);
  await (await held)();
  assert.equal(await life(), hour);
});

test('a lease that was adopted with a shorter ttl leaves no background work for its minHold', async () => {
  const ticket = (await acquire(memory, 'import', { ttl: hour })).handOver();
  const adopted = await adopt(memory, ticket, { ttl: short, minHold: 60_000 });
  await adopted?.release();
  assert.equal(await clock.passing(settled(memory, { wait: 1_000 })), true);
});
