/**
 * The first release of each format writes to a new store, and is killed. Today's code then uses that data, in the tables
 * that the release has created.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { adopt, type LeaseTicket, type LockStore, once, tryAcquire } from 'dlock-js';
import { statusOf } from '../../support/command.js';
import { everyStore, open, type StoreKind, stores } from '../../support/every-store.js';
import { buildFirstRelease, formats, whyNotReleased } from '../../support/released.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';
import type { Order, Written } from './stored-data-writer.js';

const addedInFormat2: StoreKind[] = [stores.mongodb, stores.dynamodb];
const queuedSinceFormat2: StoreKind[] = [stores.memcache, stores.mysql];

async function write(order: Order): Promise<Written> {
  const writer = startWorker(
    new URL('stored-data-writer.ts', import.meta.url),
    JSON.stringify(order),
  );
  try {
    return (await nextMessage(writer)) as Written;
  } finally {
    writer.kill('SIGKILL');
    await ended(writer);
  }
}

/** Asserts that the lease still excludes others, and that it can be adopted, extended and released. */
async function assertContinues(store: LockStore, ticket: LeaseTicket): Promise<void> {
  assert.equal(await tryAcquire(store, ticket.name), null);
  const lease = await adopt(store, ticket);
  assert.ok(lease);
  assert.equal(lease.fence, ticket.fence);
  await lease.extend();
  assert.equal(await lease.release(), true);
}

async function assertRead(kind: StoreKind, format: number, library: string): Promise<void> {
  await using running = await kind.start();
  const { url } = running;
  const sharing = kind.canShare && { limit: kind.canCount ? 2 : ('Infinity' as const) };
  const hasJobRecords = format >= 4;
  const { held, hasPlace, shared, fence } = await write({
    library,
    url,
    hasJobRecords,
    ...sharing,
  });

  const [{ holders, waiting }] = (await statusOf(['held'], { store: url })).locks;
  assert.deepEqual(
    holders.map(({ owner }: { owner: unknown }) => owner),
    [format >= 3 ? 'old server' : null],
  );
  const hasQueue = kind !== stores.quorum && (format >= 2 || !queuedSinceFormat2.includes(kind));
  assert.equal(hasPlace, hasQueue);
  if (hasQueue) assert.equal(waiting, 1);

  await using store = await open(url, { timeout: '1m' });
  assert.equal(shared.length, kind.canShare ? 2 : 0);
  for (const ticket of [held, ...shared]) await assertContinues(store, ticket);
  await using next = await tryAcquire(store, 'free');
  assert.ok(next);
  if (kind.hasFences) assert.ok(Number(next.fence) > Number(fence));

  const done = { ran: false, reason: 'done' };
  assert.deepEqual(await once(store, 'report', '2026-11-24T05', () => {}), done);
  if (!hasJobRecords) return;
  assert.deepEqual(await once(store, 'import', '2025-01-01T00:00:00Z', () => {}), done);
  const period = '2026-01-01T00:00:00Z';
  const { job } = await statusOf(['import', '--once', period], { store: url });
  assert.deepEqual(job.run, { period, attempts: 1, state: 'failed' });
  assert.ok(job.lastSuccessAgo !== null && job.lastFailureAgo !== null);
}

for (const release of formats) {
  const { format } = release;
  const library = await buildFirstRelease(release);
  describe(`format ${format}`, { skip: !library && whyNotReleased, concurrency: 2 }, () => {
    for (const kind of everyStore) {
      if (format < 2 && addedInFormat2.includes(kind)) continue;
      test(kind.kind, { skip: kind.skip ?? false }, () => assertRead(kind, format, `${library}`));
    }
  });
}
