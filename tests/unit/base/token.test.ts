/** The tokens of processes that were cloned from one memory snapshot. */
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { newToken } from '../../../src/base/token.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

test('with the same random bits, the first digits of a token differ if either clock does', async (t) => {
  t.mock.method(crypto, 'randomBytes', (size: number) => Buffer.alloc(size, 7));
  syncBuiltinESMExports();
  const tokens = [newToken()];
  assert.equal(newToken(), tokens[0], 'the random bits are the same');
  clock.step(1);
  tokens.push(newToken());
  await clock.advance(1);
  clock.step(-1);
  tokens.push(newToken());
  assert.equal(new Set(tokens.map((token) => token.slice(0, 16))).size, 3);
  for (const token of tokens) assert.match(token, /^[0-9a-f]{28}d10c$/);
});
