/** What a PostgresStore remembers of its places in the queues. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Queue } from '../../../../src/stores/postgres/queue.js';
import { Table } from '../../../../src/stores/postgres/table.js';

test('a token that takes up a reservation has no place any more, even if its lock is never released', async () => {
  const queue = new Queue(new Table({ query: async () => [{ fence: '5' }] }, 'dlock_locks', 5_000));
  queue.reserved('lock', 'heir');
  assert.equal(queue.has('lock', 'heir'), true);
  assert.equal(await queue.takeReserved('lock', { token: 'heir', ttl: 1_000 }), 5);
  assert.equal(queue.has('lock', 'heir'), false);
});
