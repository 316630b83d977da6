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
import { memories } from './members.js';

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
  const mark = periodLock('import', 'today');
  const outcomeOn = (members: LockStore[]) =>
    clock.passing(once(new QuorumStore(members), 'import', 'today', () => {}));

  test('`once` restores it there, for the time that is left', async () => {
    const [one, two, three] = memories(3);
    for (const member of [two, three]) await member.acquire(mark, doneToken, 20_000);
    assert.deepEqual(await outcomeOn([one, two, three]), { ran: false, reason: 'done' });
    await clock.advance(19_000);
    assert.equal(await one.extend(mark, doneToken, 1), true);
    await clock.advance(2_000);
    assert.equal((await outcomeOn([one, two, three])).ran, true);
  });

  for (const [when, retryAfter] of [
    ['ends soon', 2_000],
    ['has an unknown life', undefined],
  ] as const) {
    test(`\`once\` does not extend it if it ${when}, since Memcached would restart its whole ttl`, async () => {
      const [one, ...others] = memories(3);
      const extended: string[] = [];
      const marked = others.map((member) =>
        altered(member, {
          acquire: async (name, ...rest) =>
            name === mark
              ? { granted: false, holder: doneToken, retryAfter }
              : member.acquire(name, ...rest),
          extend: async (name) => extended.push(name) > 0,
        }),
      );
      assert.deepEqual(await outcomeOn([one, ...marked]), { ran: false, reason: 'done' });
      assert.deepEqual(extended, []);
    });
  }
});
