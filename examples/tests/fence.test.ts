/** The example of a fence in PostgreSQL. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { altered, eventually } from '../../src/testing/fixture.js';
import { openSchema } from '../../tests/support/servers/postgres.js';
import { refreshReport, table as reports } from '../fence-postgres.js';
import { twoStores } from './two-stores.js';

test('a worker that has lost its lease without noticing cannot overwrite a newer report', async () => {
  await using schema = await openSchema();
  const query = (sql: string, values: unknown[]) => schema.pool.query(sql, values);
  await schema.pool.query(reports);
  const report = async () =>
    (await schema.pool.query('SELECT content FROM reports')).rows[0].content;

  const [one, two] = twoStores();
  await refreshReport(one, query, async () => 'first');
  assert.equal(await report(), 'first');

  const cutOff = altered(one, {
    ttl: 3_000,
    extend: async () => {
      throw new Error('disconnected');
    },
  });
  const late = refreshReport(cutOff, query, async () => {
    await eventually('another worker writes the report', async () => {
      await refreshReport(two, query, async () => 'second');
      return (await report()) === 'second';
    });
    return 'late';
  });
  await assert.rejects(late, /A holder with a higher fence than \d+ has written/);
  assert.equal(await report(), 'second');
});
