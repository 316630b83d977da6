/**
 * A released version that leaves each kind of data in a store. It sends what the test needs to read that data, and then
 * waits to be killed.
 */
import type { LeaseTicket } from 'dlock-js';
import type { Library } from '../../support/released.js';

export interface Order {
  readonly library: string;
  readonly url: string;
  /** The limit of the shared lock. Missing if the store cannot share locks. */
  readonly limit?: number | 'Infinity';
  readonly hasJobRecords: boolean;
}

export interface Written {
  readonly held: LeaseTicket;
  /** Whether a waiting process has got a place in the queue of the held lock. */
  readonly hasPlace: boolean;
  readonly shared: readonly LeaseTicket[];
  /** The last fence of the lock that is free again. */
  readonly fence: number | undefined;
}

process.on('message', () => {}); // keeps the process alive

const { library, url, limit, hasJobRecords }: Order = JSON.parse(`${process.argv[2]}`);
const { acquire, once, openStore, schedule, settled }: Library = await import(library);
const store = await openStore(url, { timeout: 60_000 });
const ttl = 600_000;

const take = async (name: string, options = {}) =>
  (await acquire(store, name, { ttl, ...options })).handOver();

const free = await acquire(store, 'free');
await free.release();
await once(store, 'report', '2026-11-24T05', () => {});

if (hasJobRecords) {
  const body = (_: unknown, { period }: { period: string }) => {
    if (period.startsWith('2026')) throw new Error('no data');
  };
  const job = schedule(store, 'import', '@yearly', body, { catchUp: 0 });
  await job.run('2025-01-01T00:00:00Z');
  await job.run('2026-01-01T00:00:00Z').catch(() => {});
  await job.stop();
}

const shared: LeaseTicket[] = [];
while (limit && shared.length < 2) shared.push(await take('shared', { limit: Number(limit) }));
const held = await take('held');
// A lease sends its owner only once it is a second old. Formats 1 and 2 ignore it.
await store.extend('held', held.token, ttl, 1, { label: 'old server', since: Date.now() });
// In format 1, only a process that listens gets a place. Some stores cannot listen.
await store.watch?.('held', () => {}).catch(() => {});
const attempt = await store.acquire('held', 'a'.repeat(32), ttl, ttl);
const hasPlace = !attempt.granted && attempt.placeFor !== undefined;
await settled(store);

process.send?.({ held, hasPlace, shared, fence: free.fence } satisfies Written);
