/** The one case on PostgreSQL that `npm test` runs. The others need the clients of `tests/package.json`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { openSchema } from '../../../support/servers/postgres.js';

test('PostgreSQL refuses a held lock, and grants it with a larger fence after its release', async () => {
  await using database = await openSchema();
  await database.pool.query(schema());
  // A new store each time, so that the answer comes from the server.
  const attempt = () => tryAcquire(new PostgresStore(database.pool, { timeout: 10_000 }), 'job');
  await using first = await attempt();
  assert.ok(first);
  assert.equal(await attempt(), null);
  await first.release();
  await using second = await attempt();
  assert.ok(Number(second?.fence) > Number(first.fence));
});
