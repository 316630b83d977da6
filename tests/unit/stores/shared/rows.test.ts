/** The rows in the results of different clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { columnOf, rowsOf } from '../../../../src/stores/shared/sql/rows.js';

const fields = [{ name: 'id' }];

for (const [client, resultOf] of [
  ['pg', (rows: unknown[]) => ({ rows })],
  ['postgres.js and mariadb', (rows: unknown[]) => rows],
  ['mysql2', (rows: unknown[]) => [rows, fields]],
] as const) {
  test(`${client}: the first column, with rows as objects or as arrays`, () => {
    for (const ids of [[], ['A1'], ['A1', 'B2'], ['A1', 'B2', 'C3']]) {
      assert.deepEqual(columnOf(resultOf(ids.map((id) => ({ id, more: 1 })))), ids);
      assert.deepEqual(columnOf(resultOf(ids.map((id) => [id, 1]))), ids);
    }
  });
}

test('a result without rows is an error', () => {
  assert.throws(() => rowsOf({ affectedRows: 1 }), { name: 'TypeError', message: /no rows/ });
});

test('empty slots before the rows are skipped, also if a query builder has filled them', () => {
  const rows = Object.assign([], { 2: { id: 'A1' }, 3: { id: 'B2' } });
  for (const result of [rows, { rows: Array.from(rows) }]) {
    assert.deepEqual(columnOf(result), ['A1', 'B2']);
  }
});
