/** An attempt takes a new token when it releases the votes of a lost round, and the core learns that token. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inspect } from 'node:util';
import { adopt, type LockStore, StoreError, settled, tryAcquire } from '../../../../src/index.js';
import { permanent } from '../../../../src/open/backend.js';
import { ManagedStore } from '../../../../src/open/managed-store.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { altered, assertFree, thief } from '../../../../src/testing/fixture.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { arriveAfter, type Fate, fail, pass } from '../../../support/fates.js';
import { cut } from '../../../support/scripted-store.js';
import { fated, type Memories, memories } from './members.js';

const clock = useFakeClock();

const ways: Record<string, (quorum: QuorumStore) => LockStore> = {
  'a quorum': (quorum) => quorum,
  'an opened quorum': (store) => new ManagedStore(permanent({ store })) as LockStore,
  'a wrapped quorum': (quorum) => ({
    acquire: (name, token, ttl) => quorum.acquire(name, token, ttl),
    extend: (name, token, ttl) => quorum.extend(name, token, ttl),
    release: (name, token) => quorum.release(name, token),
  }),
};

/** A competitor has the second and the third member for a moment, so the first round of an attempt is lost. */
async function contested(): Promise<Memories> {
  const members = memories(3);
  for (const member of members.slice(1)) await member.acquire('import', thief, 1);
  return members;
}

/** A member whose acquires have these fates, and `rest` after them. */
function asked(member: LockStore, fates: Fate[], rest = pass): LockStore {
  return fated(member, (operation) => (operation === 'acquire' ? (fates.shift() ?? rest) : pass));
}

/** A member that notes the token of each acquire. */
function noting(member: LockStore, tokens: string[]): LockStore {
  return altered(member, {
    acquire(name, token, ttl) {
      tokens.push(token);
      return member.acquire(name, token, ttl);
    },
  });
}

for (const [what, around] of Object.entries(ways)) {
  describe(`after a lost round, ${what}`, () => {
    test('gives the lease a token that it has not released', async () => {
      const [one, two, three] = await contested();
      const released: string[] = [];
      const failing = altered(one, {
        release: (_name, token) => {
          released.push(token);
          return Promise.reject(cut);
        },
      });
      const store = around(new QuorumStore([failing, two, three]));
      const lease = await clock.passing(tryAcquire(store, 'import'));
      await clock.advance(1_000);
      assert.ok(lease && released.length > 1, 'the release is being repeated');
      assert.ok(!released.includes(lease.token));
      assert.ok(await adopt(new QuorumStore([one, two, three]), lease.handOver()));
    });

    test('has a failed attempt repeated with the new token', async () => {
      const [one, ...others] = await contested();
      const tokens: string[] = [];
      const members = [noting(one, tokens), ...others.map((each) => asked(each, [pass, fail]))];
      const lease = await clock.passing(tryAcquire(around(new QuorumStore(members)), 'import'));
      assert.deepEqual(tokens.slice(1), [lease?.token, lease?.token]);
      assert.notEqual(tokens[0], lease?.token);
    });

    test('has the new token released if the attempt fails, and keeps it out of the error', async () => {
      const [one, ...others] = await contested();
      const tokens: string[] = [];
      const members = [noting(one, tokens), ...others.map((each) => asked(each, [pass], fail))];
      const store = around(new QuorumStore(members));
      const error = await clock.passing(tryAcquire(store, 'import').catch((error) => error));
      assert.ok(error instanceof StoreError);
      const shown = inspect(error, { showHidden: true, depth: 10 });
      assert.ok(tokens.length > 1 && !tokens.some((token) => shown.includes(token)));
      await clock.passing(settled(store));
      await assertFree(one, 'import');
    });
  });
}

test("a slow member's grant of an earlier token does not count", async () => {
  const [one, two, three] = memories(3);
  await two.acquire('import', thief, 60_000);
  const store = new QuorumStore([one, two, asked(three, [arriveAfter(20)])]);
  const lease = await clock.passing(tryAcquire(store, 'import'));
  assert.ok(lease);
  for (const member of [one, three]) assert.ok(await member.extend('import', lease.token, 1));
});

test('a quorum within a quorum leaves no lock behind for a token of its own', async () => {
  const inner = await contested();
  const [, two, three] = memories(3);
  const slow = [two, three].map((member) => asked(member, [], arriveAfter(100)));
  const store = new QuorumStore([new QuorumStore(inner), ...slow]);
  const lease = await clock.passing(tryAcquire(store, 'import'));
  assert.equal(await clock.passing(Promise.resolve(lease?.release())), true);
  await clock.passing(settled(store));
  for (const member of inner) await assertFree(member, 'import');
});
