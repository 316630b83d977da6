/** QuorumStore with members that hold a lock, fail, answer late or never answer. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { tryAcquire } from '../../../../src/api/acquire.js';
import { StoreError } from '../../../../src/base/errors/errors.js';
import { pause } from '../../../../src/base/time/clock.js';
import type { LockStore } from '../../../../src/store.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { altered, assertFree, assertTaken, thief } from '../../../../src/testing/fixture.js';
import { settled, useFakeClock } from '../../../support/fake-clock.js';
import { cut, never, ScriptedStore } from '../../../support/scripted-store.js';
import { type Condition, gated, memberIn, memories, token } from './members.js';

const clock = useFakeClock();

/** A ttl that does not pass in any test. */
const ttl = 3_600_000;

function* combinations<T>(choices: readonly T[], length: number): Generator<T[]> {
  if (length === 0) return yield [];
  for (const rest of combinations(choices, length - 1)) {
    for (const choice of choices) yield [...rest, choice];
  }
}

type Outcome = 'lease' | 'null' | 'error';

/** Takes and releases a lock on a quorum whose members are in these conditions. */
async function tryIn(conditions: Condition[], timeout: number) {
  const stores = memories(conditions.length);
  for (const [index, condition] of conditions.entries()) {
    if (condition === 'held') await stores[index]?.acquire('import', thief, ttl);
  }
  const members = stores.map((store, index) => memberIn(conditions[index] ?? 'up', store));
  const store = new QuorumStore(members, { timeout });
  const lease = await tryAcquire(store, 'import', { ttl }).catch((error) => {
    assert.ok(error instanceof StoreError, String(error));
    return 'error' as const;
  });
  if (lease !== 'error') await lease?.release();
  const outcome: Outcome = lease === 'error' ? 'error' : lease ? 'lease' : 'null';
  return { conditions, stores, outcome };
}

/** Asserts that only the other client holds anything, long before the ttl has passed. */
async function assertNothingIsLeft({ conditions, stores }: Awaited<ReturnType<typeof tryIn>>) {
  for (const [index, store] of stores.entries()) {
    await clock.eventually(`${conditions} leave nothing in store ${index + 1}`, async () => {
      if (conditions[index] === 'held') return store.release('import', thief);
      return (await store.acquire('import', thief, ttl)).granted;
    });
  }
}

function expectedIn(conditions: Condition[]): Outcome {
  const count = (...counted: Condition[]) =>
    conditions.filter((condition) => counted.includes(condition)).length;
  const majority = Math.floor(conditions.length / 2) + 1;
  if (count('up', 'slow') >= majority) return 'lease';
  if (count('down', 'silent', 'mute') > conditions.length - majority) return 'error';
  return count('held') > conditions.length - majority ? 'null' : 'error';
}

describe('quorum: grants a lease exactly if a majority does, and leaves no vote behind', () => {
  for (const [size, choices, timeout] of [
    [5, ['up', 'held', 'down'], 2_000],
    [5, ['up', 'silent'], 1_000],
    [5, ['up', 'mute'], 1_000],
    [5, ['slow', 'silent', 'held'], 1_000],
    [4, ['up', 'slow', 'held', 'down'], 2_000],
    [3, ['up', 'slow', 'held', 'down', 'silent', 'mute'], 1_000],
    [2, ['up', 'slow', 'held', 'down', 'silent', 'mute'], 1_000],
    [1, ['up', 'slow', 'held', 'down', 'silent', 'mute'], 1_000],
  ] as [number, Condition[], number][]) {
    test(`${size} members, each ${choices.join(', ')}`, async () => {
      for (const conditions of combinations(choices, size)) {
        // Each round starts without the timers of the last one: a quorum keeps releasing votes for a whole ttl.
        clock.install();
        const tried = await clock.passing(tryIn(conditions, timeout));
        assert.equal(tried.outcome, expectedIn(conditions), `${conditions}`);
        await assertNothingIsLeft(tried);
      }
    });
  }
});

describe('quorum: time', () => {
  test('a minority without answers does not delay anything', async () => {
    const [one, two, three, four, five] = memories(5);
    assert.ok(one && two && three && four && five);
    const members = [one, memberIn('silent', two), three, memberIn('mute', four), five];
    const store = new QuorumStore(members, { timeout: 600_000 });
    const start = clock.monotonic();
    const lease = await clock.passing(tryAcquire(store, 'import', { ttl }));
    assert.ok(lease);
    assert.equal(await clock.passing(tryAcquire(store, 'import', { ttl })), null);
    await clock.passing(lease.extend());
    assert.equal(await clock.passing(lease.release()), true);
    assert.ok(clock.monotonic() - start < 100, `${clock.monotonic() - start} ms`);
  });

  test('an attempt that gets no vote at all is refused after one round', async () => {
    const members = [new ScriptedStore(), new ScriptedStore(), new ScriptedStore()];
    for (const member of members) member.answers.acquire = [{ granted: false }];
    assert.equal(await clock.passing(tryAcquire(new QuorumStore(members), 'import')), null);
    for (const member of members) assert.equal(member.count('acquire'), 1);
  });

  test('members that answer in time get hundreds of requests at once', async () => {
    const store = new QuorumStore(memories(3).map((memory) => memberIn('slow', memory)));
    const tries = Array.from({ length: 300 }, async (_, index) => {
      await pause(index < 150 ? 1 : 2);
      return tryAcquire(store, `import ${index}`);
    });
    for (const lease of await clock.passing(Promise.all(tries))) assert.ok(lease);
  });

  /** A quorum with a member that does not answer, and its use for six seconds. */
  function withSilentMember() {
    const silent = new ScriptedStore();
    for (const operation of ['acquire', 'release'] as const) silent.answers[operation] = [never];
    const store = new QuorumStore([new MemoryStore(), new MemoryStore(), silent], {
      timeout: 1_000,
    });
    const use = async () => {
      const end = clock.monotonic() + 6_000;
      while (clock.monotonic() < end) {
        await (await tryAcquire(store, 'import'))?.release();
        await pause(25);
      }
    };
    return { silent, use: () => clock.passing(use()) };
  }

  test('a member that does not answer gets hardly any more requests, which its client would have to keep', async () => {
    const { silent, use } = withSilentMember();
    await use();
    const asked = silent.requests.length;
    assert.ok(asked > 100);
    await use();
    assert.ok(silent.requests.length <= asked + 1);
  });

  test('a member that never answers old requests, but new ones, gets all requests again', async () => {
    const { silent, use } = withSilentMember();
    await use();
    const asked = silent.requests.length;
    silent.answers.acquire = [{ granted: true }];
    silent.answers.release = [true];
    await use();
    assert.ok(silent.requests.length > asked + 100);
  });

  test('a majority without answers is an error in time, with the answer of each member', async () => {
    const [one, two, three] = memories(3);
    const members = [one, memberIn('silent', two), memberIn('down', three)];
    const store = new QuorumStore(members, { timeout: 1_000 });
    const start = clock.monotonic();
    await assert.rejects(clock.passing(tryAcquire(store, 'import', { ttl })), (error: Error) => {
      assert.ok(error instanceof StoreError);
      assert.ok(error.cause instanceof AggregateError);
      assert.match(
        error.message,
        /\(store 1: yes; store 2: no answer within 400 ms; store 3: the connection was cut\)/,
      );
      assert.ok(error.cause.errors.includes(cut));
      return true;
    });
    assert.ok(clock.monotonic() - start <= 1_000);
    await clock.advance(50);
    await assertFree(one, 'import');
  });

  test('the timeout of a member applies to its own requests', async () => {
    const [one, two] = memories(2);
    const impatient = altered(memberIn('silent', two), { timeout: 20 } as Partial<LockStore>);
    const store = new QuorumStore([one, impatient], { timeout: 600_000 });
    const asked = store.acquire('import', token, ttl);
    await assert.rejects(clock.passing(asked), /no answer within 20 ms/);
  });
});

describe('quorum: extend and release', () => {
  for (const operation of ['extend', 'release'] as const) {
    test(`${operation} resolves to true for a majority, to false if there can be none, and fails otherwise`, async () => {
      for (const answers of combinations([true, false, cut], 5)) {
        const members = answers.map((answer) => {
          const member = new ScriptedStore();
          member.answers[operation] = [answer];
          return member;
        });
        const store = new QuorumStore(members);
        const count = (counted: unknown) => answers.filter((answer) => answer === counted).length;
        const asked = clock.passing(
          operation === 'extend'
            ? store.extend('import', token, ttl)
            : store.release('import', token),
        );
        if (count(true) >= 3) assert.equal(await asked, true);
        else if (count(false) >= 3) assert.equal(await asked, false);
        else await assert.rejects(asked, /there is no majority \(store 1: /);
        await settled();
        const isRenewed = operation === 'extend' && count(true) >= 3;
        for (const [index, member] of members.entries()) {
          assert.ok(member.count(operation) >= 1, 'every member is asked');
          const votesAnew = isRenewed && answers[index] === false;
          assert.equal(member.count('acquire'), votesAnew ? 1 : 0, `${answers}: ${index + 1}`);
        }
      }
    });
  }

  test('with four members, a lease is lost if two have lost it', async () => {
    const members = memories(4);
    const store = new QuorumStore(members);
    assert.equal((await store.acquire('import', token, ttl)).granted, true);
    await members[0].release('import', token);
    await members[1].release('import', token);
    assert.equal(await store.extend('import', token, ttl), false);
    assert.equal(await clock.passing(store.release('import', token)), false);
    for (const member of members) await assertFree(member, 'import');
  });

  /** Lets a minority of the members succeed. The others use `answer`. */
  function mostly(answer: () => unknown): ScriptedStore[] {
    const members = [new ScriptedStore(), new ScriptedStore(), new ScriptedStore()];
    for (const member of members.slice(1)) {
      for (const operation of ['acquire', 'extend', 'release'] as const) {
        member[operation] = answer as never;
      }
    }
    return members;
  }

  async function assertUndecided(members: LockStore[], message: RegExp): Promise<void> {
    const store = new QuorumStore(members);
    const expected = { name: 'AggregateError', message };
    await assert.rejects(clock.passing(store.acquire('import', token, 1_000)), expected);
    await assert.rejects(clock.passing(store.extend('import', token, 1_000)), expected);
    await assert.rejects(clock.passing(store.release('import', token)), expected);
    // Then the remaining requests have ended, and none has left an unhandled rejection.
    await clock.advance(60_000);
  }

  test('an invalid answer counts as a failure', async () => {
    const wrong: unknown[] = [undefined, null, 'yes', 1, {}, [], { granted: 'yes' }];
    wrong.push({ granted: false, retryAfter: -1 }, { granted: false, retryAfter: '5' });
    for (const answer of wrong) {
      await assertUndecided(
        mostly(async () => answer),
        /store 2: unexpected answer/,
      );
    }
  });

  test('an answer is read only once', async () => {
    const members = mostly(async () => {
      let looks = 0;
      return {
        get granted() {
          if (looks++ > 0) throw new Error('looked at again');
          return true;
        },
      };
    });
    assert.deepEqual(await new QuorumStore(members).acquire('import', token, ttl), {
      granted: true,
    });
    await clock.advance(1_000);
  });

  test('a member that throws synchronously counts as a failure', async () => {
    await assertUndecided(
      mostly(() => {
        throw cut;
      }),
      /store 2: the connection was cut; store 3: the connection was cut/,
    );
  });

  test('an error without a message is described by its causes', async () => {
    const reasons = [new Error('connect ECONNREFUSED ::1'), { code: 'ETIMEDOUT' }];
    await assertUndecided(
      mostly(async () => {
        throw new AggregateError(reasons);
      }),
      /store 2: connect ECONNREFUSED ::1; ETIMEDOUT; store 3: /,
    );
  });
});

describe('quorum: votes that are released in the background', () => {
  /** Asserts that the lock is free soon, and long before the ttl has passed. */
  const assertReleased = (member: LockStore) =>
    clock.eventually('the lock is released', async () => {
      return (await member.acquire('import', thief, ttl)).granted;
    });

  test('a vote that arrives after its release', async () => {
    const [one, two, late] = memories(3);
    const { member, open, asked } = gated(late);
    const store = new QuorumStore([one, two, member]);
    const lease = await clock.passing(tryAcquire(store, 'import', { ttl }));
    assert.equal(await clock.passing(lease?.release() ?? assert.fail()), true);
    assert.equal(asked(), 1);
    open();
    await assertReleased(late);
  });

  test('a vote that arrives after the attempt was refused', async () => {
    const [one, two, late] = memories(3);
    const { member, open } = gated(late);
    for (const holding of [one, two]) await holding.acquire('import', thief, ttl);
    const store = new QuorumStore([one, two, member]);
    assert.equal(await clock.passing(tryAcquire(store, 'import', { ttl })), null);
    open();
    await assertReleased(late);
  });

  test('a vote that arrives after the attempt failed', async () => {
    const [one, two, late] = memories(3);
    const { member, open } = gated(late);
    const members = [memberIn('down', one), memberIn('down', two), member];
    const store = new QuorumStore(members, { timeout: 500 });
    await assert.rejects(clock.passing(tryAcquire(store, 'import', { ttl })), StoreError);
    open();
    await assertReleased(late);
  });

  test('the vote of a member that could not be reached for the release', async () => {
    const [one, two, three] = memories(3);
    let failures = 3;
    const flaky = altered(three, {
      async release(...request) {
        if (failures-- > 0) throw cut;
        return three.release(...request);
      },
    });
    const lease = await tryAcquire(new QuorumStore([one, two, flaky]), 'import', { ttl });
    await assertTaken(three, 'import');
    assert.equal(await clock.passing(lease?.release() ?? assert.fail()), true);
    await assertReleased(three);
    assert.ok(failures < 0);
  });

  test('with few requests, and for no longer than the ttl, however many votes a member has', async () => {
    const [one, two, three] = memories(3);
    let requests = 0;
    const down = altered(three, {
      async release() {
        requests += 1;
        throw cut;
      },
    });
    const store = new QuorumStore([one, two, down]);
    const names = Array.from({ length: 100 }, (_, index) => `import ${index}`);
    for (const name of names) await store.acquire(name, token, 10_000);
    await clock.passing(Promise.all(names.map((name) => store.release(name, token))));
    const released = requests;
    assert.ok(released >= 100);
    await clock.advance(15_000);
    assert.ok(requests - released < 50, `${requests - released} more`);
    const later = requests;
    await clock.advance(60_000);
    assert.equal(requests, later, 'the votes have expired by then');
    assert.equal(clock.timers.size, 0);
  });

  test('no vote is requested while a release with the same token may still arrive', async () => {
    const [one, two, three] = memories(3);
    const late = gated(three, 'requests', 'release');
    let releases = 0;
    const overtaking = altered(three, {
      release: (...request) => (++releases === 1 ? late.member : three).release(...request),
    });
    const store = new QuorumStore([one, two, overtaking], { timeout: 1_000 });
    assert.equal((await store.acquire('import', token, ttl)).granted, true);
    assert.equal(await clock.passing(store.release('import', token)), true);
    await clock.advance(10_000);
    assert.ok(releases > 1, 'the vote has been released');
    assert.equal((await store.acquire('import', token, ttl)).granted, true);
    await assertFree(three, 'import');
    late.open();
    await clock.advance(10_000);
    assert.equal((await store.acquire('import', token, ttl)).granted, true);
    await settled();
    await assertTaken(three, 'import');
  });

  test('no vote is requested while the same token is still being released', async () => {
    const [one, two, three] = memories(3);
    const stuck = altered(three, { release: () => never });
    const store = new QuorumStore([one, two, stuck], { timeout: 1_000 });
    assert.equal((await store.acquire('import', token, ttl)).granted, true);
    assert.equal(await clock.passing(store.release('import', token)), true);
    await three.release('import', token);
    assert.equal((await store.acquire('import', token, ttl)).granted, true);
    await assertFree(three, 'import');
  });
});

describe('quorum: attempts at the same time', () => {
  /** The members as seen by a client that reaches some of them earlier than the others. */
  function reachedFirst(members: MemoryStore[], near: (index: number) => boolean): LockStore[] {
    return members.map((member, index) => {
      let first = true;
      return altered(member, {
        async acquire(...request) {
          const wait = first && !near(index) ? 20 : 0;
          first = false;
          if (wait) await pause(wait);
          return member.acquire(...request);
        },
      });
    });
  }

  for (const [size, contenders] of [
    [3, 3],
    [4, 2],
    [5, 5],
    [2, 2],
  ] as const) {
    test(`${contenders} clients that split ${size} votes evenly: exactly one gets the lock, and no vote is left behind`, async () => {
      const members = memories(size);
      const outcomes = Array.from({ length: contenders }, (_, contender) => {
        const view = reachedFirst(members, (index) => index % contenders === contender);
        return tryAcquire(new QuorumStore(view), 'import', { ttl });
      });
      const leases = await clock.passing(Promise.all(outcomes));
      const [lease, ...others] = leases.filter((lease) => lease !== null);
      assert.ok(lease && others.length === 0);
      assert.equal(await clock.passing(lease.release()), true);
      for (const member of members) await assertFree(member, 'import');
    });
  }

  test('the same with a member that does not answer', async () => {
    const members = memories(5);
    const outcomes = [0, 1].map((contender) => {
      const view = reachedFirst(members, (index) => index % 2 === contender);
      const four = memberIn('silent', members[4] as MemoryStore);
      const store = new QuorumStore([...view.slice(0, 4), four], { timeout: 60_000 });
      return tryAcquire(store, 'import', { ttl });
    });
    const start = clock.monotonic();
    const leases = await clock.passing(Promise.all(outcomes));
    const [lease, ...others] = leases.filter((lease) => lease !== null);
    assert.ok(lease && others.length === 0);
    assert.ok(
      clock.monotonic() - start < 5_000,
      'the attempt did not wait for the member without answers',
    );
    assert.equal(await clock.passing(lease.release()), true);
  });

  for (const condition of ['silent', 'down'] as const) {
    test(`with a member that is ${condition}, an attempt makes more rounds than it otherwise would`, async () => {
      const [one, two, three] = memories(3) as [MemoryStore, MemoryStore, MemoryStore];
      let refusals = 0;
      const busy = altered(two, {
        acquire: async (...request) =>
          refusals++ < 12 ? { granted: false } : two.acquire(...request),
      });
      const members = [one, busy, memberIn(condition, three)];
      const store = new QuorumStore(members, { timeout: 60_000 });
      const lease = await clock.passing(tryAcquire(store, 'import', { ttl }));
      assert.equal(await clock.passing(lease?.release() ?? assert.fail()), true);
    });
  }
});

test('quorum: retryAfter is the time until a majority may be free, if enough members report theirs', async () => {
  const retryAfter = async (lives: (number | undefined | 'granted')[]) => {
    const members = lives.map((life) => {
      const member = new ScriptedStore();
      member.answers.acquire =
        life === 'granted' ? [{ granted: true }] : [{ granted: false, retryAfter: life }];
      return member;
    });
    const store = new QuorumStore(members);
    const attempt = await clock.passing(store.acquire('import', token, ttl));
    assert.ok(!attempt.granted);
    return attempt.retryAfter;
  };
  assert.equal(await retryAfter([30, 10, 20]), 20);
  assert.equal(await retryAfter([0, 0, 5]), 0);
  assert.equal(await retryAfter([30, 'granted', 20]), 20);
  assert.equal(await retryAfter([30, undefined, 20]), 30);
  assert.equal(await retryAfter([30, undefined, undefined]), undefined);
  assert.equal(await retryAfter([30]), 30);
});

describe('quorum: watch', () => {
  /** A member whose watch the test controls. */
  function watched(): { member: LockStore; wake: () => void; watchers: Set<() => void> } {
    const watchers = new Set<() => void>();
    const member = altered(new MemoryStore(), {
      async watch(_, wake) {
        watchers.add(wake);
        return { [Symbol.asyncDispose]: async () => void watchers.delete(wake) };
      },
    });
    const wake = () => {
      for (const watcher of watchers) watcher();
    };
    return { member, wake, watchers };
  }

  test('wakes when a majority has done so, but not for a minority, however often it wakes', async () => {
    const members = [watched(), watched(), watched()];
    let woken = 0;
    const store = new QuorumStore(members.map(({ member }) => member));
    const watch = await store.watch('import', () => {
      woken += 1;
    });
    for (let times = 0; times < 5; times++) members[0]?.wake();
    assert.equal(woken, 0);
    members[2]?.wake();
    assert.equal(woken, 1);
    const closing = watch[Symbol.asyncDispose]();
    for (const { wake } of members) wake();
    await closing;
    assert.equal(woken, 1, 'nobody is woken while the members are still closing');
    await clock.eventually('all are left', () =>
      members.every(({ watchers }) => watchers.size === 0),
    );
  });

  test('works without the members that cannot be watched, unless they are a majority', async () => {
    const one = watched();
    const two = watched();
    const blind = new ScriptedStore();
    const stuck = altered(new MemoryStore(), { watch: () => never });
    const watch = await new QuorumStore([blind, one.member, two.member]).watch('import', () => {});
    await watch[Symbol.asyncDispose]();
    const opened = await new QuorumStore([stuck, one.member, two.member]).watch('x', () => {});
    await opened[Symbol.asyncDispose]();
    const mostlyBlind = new QuorumStore([blind, one.member, new ScriptedStore()]);
    await assert.rejects(
      mostlyBlind.watch('import', () => {}),
      /wakes nobody/,
    );
    const lying = altered(new MemoryStore(), { watch: async () => ({}) as never });
    await assert.rejects(
      new QuorumStore([blind, one.member, lying]).watch('import', () => {}),
      /unexpected answer/,
    );
    await clock.eventually('all are left', () => one.watchers.size + two.watchers.size === 0);
  });
});

test('quorum: invalid arguments are rejected', () => {
  const member = new MemoryStore();
  for (const [stores, message] of [
    [[], /not an empty one/],
    [undefined, /not undefined/],
    [member, /list of stores/],
    [[member, undefined], /Store 2 of a quorum must be a LockStore, not undefined/],
    [[member, {}], /Store 2/],
    [[member, 'redis://localhost'], /not "redis:\/\/localhost"/],
    [[member, new MemoryStore(), member], /Store 3 of a quorum is in the list already/],
  ] as [never, RegExp][]) {
    assert.throws(
      () => new QuorumStore(stores),
      (error: Error) => {
        assert.ok(error instanceof TypeError);
        assert.match(error.message, message);
        return true;
      },
    );
  }
});

test('quorum: maxTtl is the shortest of the members, other defaults are those of the quorum', () => {
  const limited = (maxTtl: number) => altered(new MemoryStore(), { maxTtl } as Partial<LockStore>);
  assert.equal(new QuorumStore([limited(9), new MemoryStore(), limited(7)]).maxTtl, 7);
  assert.equal(new QuorumStore([new MemoryStore()]).maxTtl, undefined);
  const { ttl, timeout } = new QuorumStore([new MemoryStore({ ttl: 1, timeout: 1 })]);
  assert.deepEqual([ttl, timeout], [30_000, 5_000]);
});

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
