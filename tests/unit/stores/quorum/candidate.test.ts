/** An attempt takes a new token when it releases the votes of a lost round, and the core learns that token. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inspect } from 'node:util';
import { pause } from '../../../../src/base/time/clock.js';
import { doneToken } from '../../../../src/base/token-format.js';
import { adopt, type LockStore, StoreError, settled, tryAcquire } from '../../../../src/index.js';
import { permanent } from '../../../../src/open/backend.js';
import { ManagedStore } from '../../../../src/open/managed-store.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { altered, assertFree, thief } from '../../../../src/testing/fixture.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { arriveAfter, type Fate, fail, hang, pass, replyAfter } from '../../../support/fates.js';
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

function failAfter(ms: number): Fate {
  return (send) => pause(ms).then(() => fail(send));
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

test('a lost round releases a vote although the refusal of an earlier request has arrived after its grant', async () => {
  const [one, two, three] = memories(3);
  await one.acquire('import', thief, 1);
  for (const member of [two, three]) await member.acquire('import', thief, 60_000);
  const others = [two, three].map((each) => asked(each, [failAfter(10)], replyAfter(200)));
  const store = new QuorumStore([asked(one, [replyAfter(100)]), ...others]);
  assert.equal(await clock.passing(tryAcquire(store, 'import')), null);
  await clock.passing(settled(store));
  await assertFree(one, 'import');
});

for (const roundTrip of [30, 70, 150, 300, 400]) {
  test(`a member that is ${roundTrip} ms away decides in less than four round trips`, async () => {
    const [one, two, three] = memories(3);
    const store = new QuorumStore([one, two, fated(three, () => arriveAfter(roundTrip))]);
    await two.acquire('import', thief, 60_000);
    const start = clock.monotonic();
    assert.ok(await clock.passing(tryAcquire(store, 'import')));
    const elapsed = clock.monotonic() - start;
    assert.ok(elapsed < 4 * roundTrip, `${elapsed} ms`);
  });
}

test('a distant member can catch up and decide, even if that takes more than half of the ttl', async () => {
  const [one, two, three] = memories(3);
  const store = new QuorumStore([one, two, fated(three, () => arriveAfter(200))]);
  await two.acquire('import', thief, 60_000);
  assert.ok(await clock.passing(tryAcquire(store, 'import', { ttl: 1_000 })));
});

for (const [ttl, busy] of [
  [1_500, 100],
  [1_500, 800],
  [30_000, 100],
] as const) {
  test(`a member that hangs while it catches up hardly delays a lock that is free after ${busy} ms, at a ttl of ${ttl} ms`, async () => {
    const [one, two, three] = memories(3);
    const fates = [arriveAfter(50)];
    const store = new QuorumStore([one, two, fated(three, () => fates.shift() ?? hang)]);
    await two.acquire('import', thief, busy);
    const start = clock.monotonic();
    assert.ok(await clock.passing(tryAcquire(store, 'import', { ttl })));
    const elapsed = clock.monotonic() - start;
    assert.ok(elapsed < busy + 400, `${elapsed} ms`);
  });
}

test('a refusal waits only once for the mark of a member that hangs', async () => {
  const [marked, one, two, ...free] = memories(4);
  await marked.acquire('import', doneToken, 60_000);
  for (const member of [one, two]) await member.acquire('import', thief, 60_000);
  const store = new QuorumStore([marked, one, two, ...free, fated(memories(3)[0], () => hang)]);
  const start = clock.monotonic();
  assert.equal(await clock.passing(tryAcquire(store, 'import')), null);
  const elapsed = clock.monotonic() - start;
  assert.ok(elapsed < 500, `${elapsed} ms`);
});

describe('after a lost round of a quorum within a quorum', () => {
  for (const [what, fates] of Object.entries({ succeeds: [pass], fails: [pass, fail] })) {
    test(`whose next round ${what}, the lease can be extended and released`, async () => {
      const [one, ...others] = await contested();
      const inner = [one, ...others.map((each) => asked(each, [...fates]))];
      const store = new QuorumStore([new QuorumStore(inner)]);
      const lease = await clock.passing(tryAcquire(store, 'import'));
      assert.ok(lease);
      await clock.passing(lease.extend());
      assert.equal(await clock.passing(lease.release()), true);
      for (const member of inner) await assertFree(member, 'import');
    });
  }
});
