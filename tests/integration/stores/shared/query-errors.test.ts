/** The errors of query functions that users pass to a store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DrizzleQueryError } from 'drizzle-orm/errors';
import { isRowLocked as isLockedInMysql } from '../../../../src/stores/mysql/errors.js';
import { isRowLocked as isLockedInPostgres } from '../../../../src/stores/postgres/errors.js';
import { throughFunction } from '../../../../src/stores/shared/sql/connections.js';

const statement = 'SELECT ends FROM locks WHERE holder = ? AND id = ? LIMIT 1';

for (const [library, error] of Object.entries({
  Drizzle: new DrizzleQueryError(statement, ['secret', 'a'], new Error('too many connections')),
  Knex: new Error(`${statement.replace('?', "'secret'")} - too many connections`),
  'any other library': new Error('too many connections'),
  'an error with a read-only message': new DOMException('too many connections'),
})) {
  test(`${library}: the error has the reason, without the statement and its values`, async () => {
    const query = throughFunction(() => Promise.reject(error), 5_000);
    await assert.rejects(query(statement, []), { message: 'too many connections' });
    assert.ok(!error.message.includes('secret'));
  });
}

test('Sequelize: a locked row is recognised by the error in `parent`', () => {
  const wrapped = (fields: object) =>
    Object.assign(new Error('locked'), { parent: Object.assign(new Error(), fields) });
  assert.equal(isLockedInPostgres(wrapped({ code: '55P03' })), true);
  assert.equal(isLockedInMysql(wrapped({ errno: 1205 })), true);
});
