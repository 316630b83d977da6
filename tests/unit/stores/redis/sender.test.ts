/** How a RedisStore sends its scripts, without a server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from 'redis';
import { RedisStore } from '../../../../src/stores/redis/index.js';

test('after the server has lost its scripts, leases are still renewed in one request', async () => {
  const sizes: number[] = [];
  const evaluate = async (_: string, { keys }: { keys: string[] }) => {
    sizes.push(keys.length / 3);
    return keys.slice(0, keys.length / 3).map(() => 1);
  };
  const evalSha = async () => {
    throw new Error('NOSCRIPT No matching script. Please use EVAL.');
  };
  const store = new RedisStore(Object.assign(createClient(), { eval: evaluate, evalSha }));
  const renew = () =>
    Promise.all(['a', 'b', 'c'].map((name) => store.extend(name, 'token', 1_000, 1)));
  for (let round = 0; round < 2; round++) assert.deepEqual(await renew(), [true, true, true]);
  assert.deepEqual(sizes, [3, 3]);
});
