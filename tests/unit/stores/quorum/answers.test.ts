/** How QuorumStore reports answers that no store should give. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LockStore } from '../../../../src/store.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { altered } from '../../../../src/testing/fixture.js';
import { token } from './members.js';

function quorumWhoseMembersAnswer(answer: unknown): QuorumStore {
  const acquire = (async () => answer) as LockStore['acquire'];
  return new QuorumStore([altered(new MemoryStore(), { acquire })]);
}

test('the error for an unexpected answer does not show the token in it', async () => {
  const store = quorumWhoseMembersAnswer({ granted: 'yes', holder: token });
  await assert.rejects(store.acquire('import', token, 1_000), {
    message: 'there is no majority (store 1: unexpected answer { granted, holder })',
  });
});

test('the error for an unexpected answer shows one that is no JSON', async () => {
  await assert.rejects(quorumWhoseMembersAnswer(1n).acquire('import', token, 1_000), {
    message: 'there is no majority (store 1: unexpected answer 1)',
  });
});
