/** What a quorum does with locks that nobody renews or releases: the marks of periods, and locks with `minHold`. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { periodLock } from '../../../../src/base/arguments/names.js';
import { doneToken } from '../../../../src/base/token-format.js';
import { type LockStore, locked, once } from '../../../../src/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { Votes } from '../../../../src/stores/quorum/votes.js';
import { altered } from '../../../../src/testing/fixture.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { arriveAfter } from '../../../support/fates.js';
import { fated, memories } from './members.js';

const clock = useFakeClock();
const day = 24 * 3_600_000;

describe('quorum: the process soon forgets the votes', () => {
  const calls: Record<string, (store: LockStore, name: string) => Promise<unknown>> = {
    'of a finished period': (store, name) => once(store, name, 'sent', () => {}, { retain: day }),
    'of a lock with minHold': (store, name) => locked(store, name, () => {}, { minHold: day }),
  };
  for (const [what, call] of Object.entries(calls)) {
    test(what, async (t) => {
      const { mock } = t.mock.method(Votes.prototype, 'findOrAdd');
      const store = new QuorumStore(memories(3));
      for (let second = 0; second < 200; second++) {
        await clock.passing(call(store, `event ${second}`));
        await clock.advance(1_000);
      }
      const { all } = (mock.calls[0] ?? assert.fail()).this as Votes;
      assert.ok(all.length < 50, `a member has ${all.length} votes`);
    });
  }
});

describe('quorum: if a member lacks the mark of a period', () => {
  const mark = periodLock('import', '2026-11-24');
  const outcomeOn = (members: LockStore[]) =>
    clock.passing(
      once(new QuorumStore(members), 'import', '2026-11-24', () => {}, { retain: day }),
    );

  test('a call of `once` restores it there, for the time that is left', async () => {
    const [one, two, three] = memories(3);
    for (const member of [two, three]) await member.acquire(mark, doneToken, 20_000);
    assert.deepEqual(await outcomeOn([one, two, three]), { ran: false, reason: 'done' });
    await clock.advance(19_000);
    assert.equal(await one.extend(mark, doneToken, 1), true);
    await clock.advance(2_000);
    assert.equal((await outcomeOn([one, two, three])).ran, true);
  });

  test('it is also restored at a member that answers after the majority, for the shortest life', async () => {
    const [one, two, three] = memories(3);
    await two.acquire(mark, doneToken, day);
    await three.acquire(mark, doneToken, 10_000);
    await outcomeOn([fated(one, () => arriveAfter(100)), two, three]);
    await clock.advance(1_000);
    assert.equal(await one.extend(mark, doneToken, 1), true);
    await clock.advance(10_000);
    assert.equal(await one.extend(mark, doneToken, 1), false);
  });

  test('the period is forgotten in time, although the members round its life up and callers keep asking', async () => {
    // Like etcd, each of these members would restart the whole ttl of a mark that is extended.
    const members = memories(3).map((memory) =>
      altered(memory, {
        acquire: (name, token, ttl) => memory.acquire(name, token, ttl + 2_000),
        extend: (name, token, ttl) => memory.extend(name, token, name === mark ? 20_000 : ttl),
      }),
    );
    for (const member of members.slice(1)) await member.acquire(mark, doneToken, 20_000);
    let seconds = 0;
    for (; seconds < 60 && !(await outcomeOn(members)).ran; seconds++) await clock.advance(1_000);
    assert.ok(seconds >= 20 && seconds <= 25, `it has run again after ${seconds} seconds`);
  });

  test('a mark at a minority does not count as done while another token holds the period', async () => {
    const [one, two, three] = memories(3);
    await one.acquire(mark, doneToken, day);
    for (const member of [two, three]) await member.acquire(mark, 'runner', day);
    assert.deepEqual(await outcomeOn([one, two, three]), { ran: false, reason: 'held' });
  });

  test('it is not restored just before its end', async () => {
    const [one, two, three] = memories(3);
    for (const member of [two, three]) await member.acquire(mark, doneToken, 4_000);
    assert.deepEqual(await outcomeOn([one, two, three]), { ran: false, reason: 'done' });
    assert.equal(await one.extend(mark, doneToken, 1), false);
  });
});

test('quorum: a slow member does not prolong a mark, if another member has no releaseAfter and names no holder', async () => {
  const [one, two, three] = memories(3);
  const custom = altered(one, {
    acquire: async (...request) => ({ ...(await one.acquire(...request)), holder: undefined }),
    extend: one.releaseAfter.bind(one),
    releaseAfter: undefined,
  });
  const store = new QuorumStore([custom, two, fated(three, () => arriveAfter(20))]);
  const ask = () =>
    clock.passing(once(store, 'import', '2026-11-24', () => {}, { retain: 10_000 }));
  assert.equal((await ask()).ran, true);
  await clock.advance(9_000);
  assert.equal((await ask()).ran, false);
  await clock.advance(2_000);
  assert.equal((await ask()).ran, true);
});
