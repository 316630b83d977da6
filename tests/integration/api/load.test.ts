/** A process that holds a lease makes many attempts, on every store. The bench measures the same for a long time. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, tryAcquire } from 'dlock-js';
import { createConnection } from 'mysql2/promise';
import { Client } from 'pg';
import { internalsOf } from '../../../src/base/internals.js';
import { everyStore, open } from '../../support/every-store.js';

const times = <T>(count: number, call: (index: number) => T) =>
  Array.from({ length: count }, (_, index) => call(index));

describe('under load', { concurrency: 2 }, () => {
  for (const { kind, start, skip = false } of everyStore) {
    test(`${kind}: tries on a held lock share their requests, and a renewal passes the attempts that wait`, {
      skip,
    }, async (t) => {
      await using server = await start();
      await using store = await open(server.url, { timeout: '5m', ttl: '5m' });
      await using lease = await acquire(store, 'hot');
      const sent = t.mock.method(store, 'acquire').mock;
      const tries = await Promise.all(times(3_000, () => tryAcquire(store, 'hot')));
      assert.deepEqual(new Set(tries), new Set([null]));
      // Two, and one more whenever an answer is slow.
      assert.ok(sent.callCount() <= 100, `${sent.callCount()} requests`);

      sent.resetCalls();
      const { mostTogether } = internalsOf(store);
      const room = Number(store.maxAttemptsInFlight) * (mostTogether?.batchSize ?? 1);
      const extended = t.mock.method(store, 'extend').mock;
      const attempts = times(room + 20, (index) => tryAcquire(store, `${index}`, { renew: false }));
      const renewal = lease.extend();
      assert.deepEqual([sent.callCount(), extended.callCount()], [room, 1]);
      await renewal;
      assert.ok((await Promise.all(attempts)).every(Boolean));
    });
  }

  for (const { kind, start } of everyStore.filter(({ kind }) => kind.endsWith('SQL'))) {
    test(`${kind}: a pool of two renews while attempts hang on locked rows`, async () => {
      await using server = await start();
      await using store = await open(server.url, { timeout: '5m', ttl: '5m' });
      for (const name of ['a', 'b']) await (await acquire(store, name)).release();
      const lease = await acquire(store, 'held');
      const other = kind === 'MySQL' ? await createConnection(server.url) : new Client(server.url);
      await other.connect();
      const query = (text: string) => (other as Client).query(text);
      const key = (name: string) =>
        kind === 'MySQL' ? `id = UNHEX(SHA2('${name}', 256))` : `name = 'dlock:${name}'`;
      await query('BEGIN');
      for (const name of ['a', 'b'])
        await query(`SELECT 1 FROM dlock_locks WHERE ${key(name)} FOR UPDATE`);
      const attempts = ['a', 'b'].map((name) => tryAcquire(store, name));
      for (let renewal = 0; renewal < 3; renewal++) await lease.extend();
      assert.equal(await lease.release(), true);
      await other.end();
      assert.ok((await Promise.all(attempts)).every(Boolean));
    });
  }
});
