/** How messages show the values that callers pass. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tryAcquire } from '../../../../src/api/acquire.js';
import { shown } from '../../../../src/base/errors/shown.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';

test('a URL that is passed instead of a client or a store is shown without its password', async () => {
  for (const password of ['secret', 'se/cr@t', 'secret'.repeat(20)]) {
    const url = `redis://user:${password}@server:6379/0` as never;
    for (const use of [
      async () => new RedisStore(url),
      async () => new QuorumStore([url]),
      () => tryAcquire(url, 'import'),
    ]) {
      await assert.rejects(use, {
        name: 'TypeError',
        message: /, not "redis:\/\/\*\*\*@server:6379\/0"/,
      });
    }
  }
});

test('a long text with many colons and slashes is shown at once', () => {
  // A search for a password in all of it would take minutes.
  assert.equal(shown('://'.repeat(1_000_000)).length, 102);
});

test('an object is shown by its class or its keys, never by its values', () => {
  assert.equal(shown(new Map()), 'an instance of Map');
  assert.equal(shown({ password: 'secret' }), 'an object with "password"');
  assert.match(shown(Promise.resolve()), /await missing/);
});
