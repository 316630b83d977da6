/** A refused login comes first in a message. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refusedLoginFirst } from '../../../../src/base/errors/connection-errors.js';

const silence = 'no answer within 500 ms; the client is not connected';
const after = (error: string) => `${silence}; the last connection error was: ${error}`;

for (const refusal of [
  'WRONGPASS invalid username-password pair or user is disabled.',
  'NOAUTH Authentication required.',
  'ERR invalid password',
  'ERR AUTH <password> called without any password configured for the default user.',
  'password authentication failed for user "app"',
  'role "app" does not exist',
  'role "app" is not permitted to log in',
  'database "shop" does not exist',
  'permission denied for database "shop"',
  'SASL: SCRAM-SERVER-FIRST-MESSAGE: client password must be a string',
  'no pg_hba.conf entry for host "10.0.0.1", user "app", database "app", no encryption',
  "Access denied for user 'app'@'localhost' (using password: YES)",
  'Access denied, this account is locked',
  "Unknown database 'shop'",
  'Authentication failed.',
]) {
  test(`"${refusal}" comes first`, () => {
    assert.equal(refusedLoginFirst(after(refusal)), `${refusal} (${silence})`);
    assert.equal(refusedLoginFirst(refusal), refusal);
  });
}

test('other connection errors and the reasons of a quorum keep their order', () => {
  for (const reason of [
    silence,
    after('connect ECONNREFUSED 127.0.0.1:6379'),
    `there is no majority (store 1: ${after('WRONGPASS')}; store 2: no answer yet)`,
  ]) {
    assert.equal(refusedLoginFirst(reason), reason);
  }
});
