/** When a lease tells the store its owner. */
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { test } from 'node:test';
import { acquire } from '../../../src/api/acquire.js';
import { once } from '../../../src/api/once.js';
import type { LeaseOwner } from '../../../src/store.js';
import { FileStore } from '../../../src/stores/file/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { ownerRecord, readOwner } from '../../../src/stores/shared/owner.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

/** Notes the owner of each extension. */
class NotingStore extends MemoryStore {
  ownerLabel: string | boolean = true;
  isBrokenByOwner = false;
  readonly owners: (LeaseOwner | undefined)[] = [];

  override extend(name: string, token: string, ttl: number, _?: number, owner?: LeaseOwner) {
    this.owners.push(owner);
    if (owner && this.isBrokenByOwner) return Promise.reject(new Error('unknown field'));
    return super.extend(name, token, ttl);
  }
}

test('a lease with a long ttl names its owner within ten seconds, and is then renewed as usual', async () => {
  const store = new NotingStore();
  const since = clock.wall();
  await using _lease = await acquire(store, 'import', { ttl: '1h' });
  await clock.advance(10_000);
  assert.deepEqual(store.owners, [{ label: `${hostname()} pid ${process.pid}`, since }]);
  await clock.advance(15 * 60_000);
  assert.equal(store.owners.length, 1);
});

test('a short run sends no owner, and a store without a label gets no early renewal', async () => {
  const store = new NotingStore();
  await once(store, 'import', '2026-11-24', () => {});
  store.ownerLabel = false;
  await using _lease = await acquire(store, 'import', { ttl: '1h' });
  await clock.advance(60_000);
  assert.deepEqual(store.owners, [undefined]);
});

test('a store that fails whenever it gets an owner costs no lease', async () => {
  const store = Object.assign(new NotingStore(), { isBrokenByOwner: true });
  await using lease = await acquire(store, 'import');
  await clock.advance(300_000);
  assert.ok(lease.held && store.owners.some(Boolean));
});

test('the record of an owner is ASCII, and counts only for its own token', () => {
  const owner = { label: 'web 3 \u00e9\0\n%', since: 5 };
  const record = ownerRecord('a'.repeat(32), owner);
  assert.match(`${record}`, /^[ -~]+$/);
  assert.deepEqual(readOwner('a'.repeat(32), record), owner);
  assert.equal(readOwner('b'.repeat(32), record), undefined);
});

test('the option owner is a short text, or false', () => {
  assert.equal(new FileStore('locks', { owner: false }).ownerLabel, false);
  assert.throws(() => new FileStore('locks', { owner: 'x'.repeat(101) }), /at most 100/);
  assert.throws(() => new FileStore('locks', { owner: 7 as never }), /a string, or false/);
});
