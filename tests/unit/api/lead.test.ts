/** `lead` keeps a body running under a lock, through losses and outages, until it returns, fails or is aborted. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { beforeEach, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire } from '../../../src/api/acquire.js';
import { lead } from '../../../src/api/lead.js';
import { LeaseLostError, StoreError } from '../../../src/base/errors/errors.js';
import { refusedSetUp } from '../../../src/base/errors/set-up.js';
import type { Lease } from '../../../src/lease/lease.js';
import type { LeadOptions } from '../../../src/lease/options.js';
import { openStore } from '../../../src/open/index.js';
import type { Attempt } from '../../../src/store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, ScriptedStore } from '../../support/scripted-store.js';
import { rememberWarnings } from '../../support/warnings.js';

const clock = useFakeClock();
const granted: Attempt = { granted: true };
const refused: Attempt = { granted: false, retryAfter: 10_000 };
/** Several times the ttl, in milliseconds. */
const long = 120_000;
const shutdown = new Error('shutdown');

let store: ScriptedStore;
const warnings = rememberWarnings();

beforeEach(() => {
  store = new ScriptedStore();
});

/** One run of the body, which lasts until the test ends it. */
interface Term {
  readonly lease: Lease;
  readonly resign: (value: string) => void;
  readonly fail: (error: unknown) => void;
}

/** Leads with a body whose runs the test ends. */
function startLeading(options?: LeadOptions) {
  const terms: Term[] = [];
  const outcome = lead<string>(
    store,
    'import',
    (lease) =>
      new Promise((resign, fail) => {
        terms.push({ lease, resign, fail });
      }),
    options,
  );
  outcome.catch(() => {});
  const current = async () => {
    await clock.advance(0);
    return terms.at(-1) ?? assert.fail('nobody leads');
  };
  return { outcome, terms, current };
}

/** Loses the lease: at its next renewal, the store reports that it is not held. */
async function lose({ lease }: Term): Promise<void> {
  store.answers.extend = [false];
  await clock.advance(10_000);
  assert.equal(lease.signal.aborted, true);
  store.answers.extend = [true];
}

/** The operations of all requests, in order. */
const operations = () => store.requests.map(({ operation }) => operation).join(' ');

describe('the body of a leader', () => {
  test('ends the leadership by returning, and lead resolves to its value', async () => {
    const leader = startLeading();
    const { lease, resign } = await leader.current();
    assert.equal(lease.held, true);
    await clock.advance(long);
    assert.equal(lease.held, true);
    resign('done');
    assert.equal(await leader.outcome, 'done');
    assert.match(operations(), /^acquire( extend)+ release$/);
    await clock.advance(1_000);
    assert.equal(clock.timers.size, 0);
  });

  test('starts once the lock is free, however long that takes', async () => {
    store.answers.acquire = [refused];
    const leader = startLeading();
    await clock.advance(long);
    assert.equal(leader.terms.length, 0);
    store.answers.acquire = [granted];
    await clock.advance(10_000);
    (await leader.current()).resign('at last');
    assert.equal(await leader.outcome, 'at last');
  });

  test('starts again after a loss, but only when its previous run has ended', async () => {
    const leader = startLeading();
    const first = await leader.current();
    await lose(first);
    await clock.advance(long);
    assert.equal(leader.terms.length, 1);
    assert.equal(store.count('acquire'), 1, 'it does not even ask');
    first.resign('too late');
    const second = await leader.current();
    assert.equal(leader.terms.length, 2);
    assert.notEqual(second.lease, first.lease);
    assert.equal(second.lease.signal.aborted, false);
    second.resign('done');
    assert.equal(await leader.outcome, 'done');
    assert.deepEqual(warnings, []);
  });

  test('starts again after its lease has expired in an outage', async () => {
    store.answers.extend = [cut];
    const leader = startLeading();
    const first = await leader.current();
    await clock.advance(30_000);
    assert.match(first.lease.signal.reason.message, /time ran out/);
    store.answers.acquire = [cut];
    first.resign('too late');
    await clock.advance(long);
    store.answers.acquire = [granted];
    store.answers.extend = [true];
    await clock.advance(10_000);
    assert.equal(leader.terms.length, 2);
    (await leader.current()).resign('done');
    assert.equal(await leader.outcome, 'done');
  });

  test('starts again if the loss is noticed only by the release', async () => {
    store.answers.release = [false, true];
    const leader = startLeading();
    (await leader.current()).resign('not under the lock');
    await clock.advance(0);
    assert.equal(leader.terms.length, 2);
    (await leader.current()).resign('done');
    assert.equal(await leader.outcome, 'done');
  });

  test('counts as finished if the release fails', async () => {
    store.answers.release = [cut];
    const leader = startLeading();
    (await leader.current()).resign('done');
    assert.equal(await clock.passing(leader.outcome), 'done');
    assert.deepEqual(
      warnings.map(({ code }) => code),
      ['DLOCK_RELEASE_IN_DOUBT'],
    );
  });

  test('may release or hand over its lease, and still ends the leadership by returning', async () => {
    const released = startLeading();
    const first = await released.current();
    assert.equal(await first.lease.release(), true);
    first.resign('released');
    assert.equal(await released.outcome, 'released');

    const handedOver = startLeading();
    const second = await handedOver.current();
    assert.equal(second.lease.handOver().token, second.lease.token);
    second.resign('handed over');
    assert.equal(await handedOver.outcome, 'handed over');
  });
});

describe('a body that throws because its lease was lost starts again', () => {
  const ways: Record<string, (lease: Lease) => unknown> = {
    'the reason of the signal': ({ signal }) => signal.reason,
    'what assertHeld throws': (lease) => {
      try {
        lease.assertHeld();
      } catch (error) {
        return error;
      }
      return assert.fail('it is lost');
    },
    'an error with that as its cause': ({ signal }) => new Error('no', { cause: signal.reason }),
    'an error with such an error as its cause': ({ signal }) =>
      new Error('no', { cause: new Error('no', { cause: signal.reason }) }),
    'an AbortError': () => new DOMException('aborted', 'AbortError'),
  };
  for (const [what, errorOf] of Object.entries(ways)) {
    test(what, async () => {
      const leader = startLeading();
      const first = await leader.current();
      await lose(first);
      first.fail(errorOf(first.lease));
      const second = await leader.current();
      assert.equal(leader.terms.length, 2);
      second.resign('done');
      assert.equal(await leader.outcome, 'done');
      assert.deepEqual(warnings, []);
    });
  }

  test('with the error of a Node.js function that received the signal', async () => {
    let terms = 0;
    const outcome = lead(store, 'import', async ({ signal }) => {
      terms += 1;
      if (terms === 1) await sleep(60_000, undefined, { signal });
      return 'done';
    });
    store.answers.extend = [false];
    assert.equal(await clock.passing(outcome), 'done');
    assert.equal(terms, 2);
  });
});

describe('any other error of the body ends the leadership', () => {
  const fault = new Error('a fault');

  test('lead rejects with that very error, and the lock is released', async () => {
    const leader = startLeading();
    (await leader.current()).fail(fault);
    await assert.rejects(leader.outcome, (error) => error === fault);
    assert.equal(operations(), 'acquire release');
  });

  test('even if the body is not an async function', async () => {
    const outcome = lead(store, 'import', () => {
      throw fault;
    });
    await assert.rejects(outcome, (error) => error === fault);
  });

  test('even if the lease was lost, or the caller has aborted', async () => {
    const controller = new AbortController();
    const leader = startLeading({ signal: controller.signal });
    const first = await leader.current();
    await lose(first);
    first.fail(fault);
    await assert.rejects(leader.outcome, (error) => error === fault);

    const aborted = startLeading({ signal: controller.signal });
    const term = await aborted.current();
    controller.abort(shutdown);
    term.fail(fault);
    await assert.rejects(aborted.outcome, (error) => error === fault);
    assert.equal(store.count('acquire'), 2);
  });

  for (const [what, error] of [
    ['an AbortError without an abort', new DOMException('aborted', 'AbortError')],
    ['a loss of another lock', new LeaseLostError('lost', { lock: 'another' })],
    ['undefined', undefined],
  ] as const) {
    test(what, async () => {
      const leader = startLeading();
      (await leader.current()).fail(error);
      await assert.rejects(leader.outcome, (thrown) => thrown === error);
      assert.equal(leader.terms.length, 1);
    });
  }
});

describe('an outage', () => {
  /** The times of all acquires, in milliseconds. A failed attempt makes two. */
  let asked: number[];
  let answers: (at: number) => Attempt | Error;
  beforeEach(() => {
    asked = [];
    const begin = clock.monotonic();
    store.answers.acquire = [
      async () => {
        const at = clock.monotonic() - begin;
        if (asked.at(-1) !== at) asked.push(at);
        const answer = answers(at);
        if (answer instanceof Error) throw answer;
        return answer;
      },
    ];
  });
  const pausesBetween = (times: number[]) =>
    times.slice(1).map((at, index) => at - (times[index] ?? 0));

  test('does not end the leadership: the process tries again, with pauses from a second to a third of the ttl', async () => {
    answers = () => cut;
    const leader = startLeading({ ttl: 30_000 });
    await clock.advance(long);
    const longest = [1_000, 2_000, 4_000, 8_000, 10_000, 10_000];
    const pauses = pausesBetween(asked);
    assert.ok(pauses.length >= long / 10_000);
    for (const [index, pause] of pauses.entries()) {
      const most = longest[index] ?? 10_000;
      assert.ok(pause <= most + 1 && pause >= 0.75 * most, `${pause} ms, of ${most}`);
    }
    answers = () => granted;
    await clock.advance(10_001);
    (await leader.current()).resign('done');
    assert.equal(await leader.outcome, 'done');
  });

  test('causes one warning after a ttl, and so does the next one, after a single answer', async () => {
    answers = () => cut;
    const leader = startLeading({ ttl: 30_000 });
    for (const earlier of [0, 1]) {
      answers = () => cut;
      await clock.advance(29_000);
      assert.equal(warnings.length, earlier);
      await clock.advance(16_000);
      assert.equal(warnings[earlier]?.code, 'DLOCK_CANNOT_LEAD');
      assert.ok(warnings[earlier].message.endsWith(cut.message));
      await clock.advance(long);
      assert.equal(warnings.length, earlier + 1);
      answers = () => refused;
      const before = asked.length;
      await clock.eventually('the store answers', () => asked.length > before);
    }
    answers = () => granted;
    await clock.advance(10_001);
    (await leader.current()).resign('done');
    assert.equal(await leader.outcome, 'done');
  });

  test('without any answers: each attempt times out, and a pause follows', async () => {
    store.answers.acquire = [() => new Promise(() => {})];
    const leader = startLeading({ ttl: 30_000 });
    await clock.advance(60_000);
    // After 5 s without an answer, the pauses are at most 1, 2, 4, 8 and 10 s.
    assert.ok(store.count('acquire') >= 4 && store.count('acquire') <= 8);
    store.answers.acquire = [granted];
    await clock.advance(20_000);
    (await leader.current()).resign('done');
    assert.equal(await leader.outcome, 'done');
  });

  test('that begins after an answer starts again with a short pause', async () => {
    answers = (at) => (at < 60_000 || (at >= 120_000 && at < 140_000) ? cut : refused);
    const controller = new AbortController();
    const leader = startLeading({ signal: controller.signal });
    await clock.advance(200_000);
    const [first = 0, second = 0] = asked.filter((at) => at >= 120_000);
    assert.ok(second - first <= 1_001, `${second - first} ms`);
    controller.abort(shutdown);
    await assert.rejects(leader.outcome, (error) => error === shutdown);
  });
});

describe('an abort', () => {
  let controller: AbortController;
  beforeEach(() => {
    controller = new AbortController();
  });

  /** Asserts that lead rejects at once with the reason of the abort, and leaves no timer. */
  async function assertShutDown(leader: ReturnType<typeof startLeading>): Promise<void> {
    await assert.rejects(leader.outcome, (error) => error === shutdown);
    await clock.advance(100_000);
    assert.equal(clock.timers.size, 0);
  }

  test('before the call rejects with its reason, without a request', async () => {
    await assertShutDown(startLeading({ signal: AbortSignal.abort(shutdown) }));
    assert.equal(store.requests.length, 0);
  });

  test('while the process waits for the lock rejects at once', async () => {
    store.answers.acquire = [refused];
    const leader = startLeading({ signal: controller.signal });
    await clock.advance(long);
    controller.abort(shutdown);
    await assertShutDown(leader);
    assert.equal(leader.terms.length, 0);
  });

  test('between two attempts in an outage rejects at once', async () => {
    store.answers.acquire = [cut];
    const leader = startLeading({ signal: controller.signal });
    await clock.advance(60_000);
    const attempts = store.count('acquire');
    controller.abort(shutdown);
    await assertShutDown(leader);
    assert.equal(store.count('acquire'), attempts);
  });

  test('with a StoreError as its reason rejects with that, and is not taken for an outage', async () => {
    const trouble = new StoreError('no answer', { lock: 'another', operation: 'acquire' });
    store.answers.acquire = [refused];
    const leader = startLeading({ signal: controller.signal });
    await clock.advance(1_000);
    controller.abort(trouble);
    await assert.rejects(leader.outcome, (error) => error === trouble);
  });

  const ends: Record<string, (term: Term) => void> = {
    returns: ({ resign }) => resign('too late'),
    'throws the reason': ({ lease, fail }) => fail(lease.signal.reason),
    'throws an AbortError': ({ fail }) => fail(new DOMException('aborted', 'AbortError')),
    'throws an error with the reason as its cause': ({ fail }) =>
      fail(new Error('stopped', { cause: shutdown })),
  };
  for (const [how, end] of Object.entries(ends)) {
    test(`tells the body to stop, which ${how}; the lock is released after that`, async () => {
      const leader = startLeading({ signal: controller.signal });
      const term = await leader.current();
      const { signal } = term.lease;
      controller.abort(shutdown);
      assert.equal(signal.aborted, true);
      assert.equal(signal.reason, shutdown);
      await clock.advance(long);
      assert.equal(term.lease.held, true, 'it is renewed meanwhile');
      term.lease.assertHeld();
      assert.equal(store.count('release'), 0);
      end(term);
      await assertShutDown(leader);
      assert.equal(store.count('release'), 1);
      assert.equal(leader.terms.length, 1);
      assert.deepEqual(warnings, []);
    });
  }

  test('before or after a loss rejects with the reason of the abort', async () => {
    for (const isLostFirst of [true, false]) {
      controller = new AbortController();
      const leader = startLeading({ signal: controller.signal });
      const term = await leader.current();
      const abort = async () => controller.abort(shutdown);
      for (const happen of isLostFirst ? [lose, abort] : [abort, lose]) await happen(term);
      term.fail(new LeaseLostError('lost', { lock: 'import' }));
      await assertShutDown(leader);
    }
  });

  test('is visible in the signal even if the body reads it only later', async () => {
    const leader = startLeading({ signal: controller.signal });
    const term = await leader.current();
    controller.abort(shutdown);
    assert.equal(term.lease.signal.reason, shutdown);
    term.resign('too late');
    await assertShutDown(leader);
  });

  test('reaches what a failed body has left running', async () => {
    const leader = startLeading({ signal: controller.signal });
    const { lease, fail } = await leader.current();
    const heard = once(lease.signal, 'abort');
    fail(new Error('a fault of another part'));
    await assert.rejects(leader.outcome, /another part/);
    controller.abort(shutdown);
    await heard;
  });

  test('is the reason of the signal, even if the lease has expired unnoticed', async () => {
    const leader = startLeading({ signal: controller.signal });
    const term = await leader.current();
    assert.equal(term.lease.signal.aborted, false);
    clock.block(long);
    controller.abort(shutdown);
    assert.equal(term.lease.signal.reason, shutdown);
    term.fail(new Error('stopped', { cause: shutdown }));
    await assertShutDown(leader);
  });

  test('during the release comes too late: the body had already returned', async () => {
    const release = deferred<boolean>();
    store.answers.release = [release.promise];
    const leader = startLeading({ signal: controller.signal });
    (await leader.current()).resign('done');
    await clock.advance(0);
    assert.equal(store.count('release'), 1);
    controller.abort(shutdown);
    release.resolve(true);
    assert.equal(await leader.outcome, 'done');
  });
});

describe('invalid arguments are rejected before any request', () => {
  const never = () => assert.fail('it leads');
  const calls: Record<string, () => Promise<unknown>> = {
    'no store': () => lead(undefined as never, 'import', never),
    'no name': () => lead(store, '', never),
    'a name that begins with NUL': () => lead(store, '\0', never),
    'no body': () => lead(store, 'import', { ttl: 1_000 } as never),
    'no options but null': () => lead(store, 'import', never, null as never),
    'a wait': () => lead(store, 'import', never, { wait: 1_000 } as never),
    'a limit': () => lead(store, 'import', never, { limit: 2 } as never),
    'a signal that is none': () => lead(store, 'import', never, { signal: {} as never }),
    'renew that is no boolean': () => lead(store, 'import', never, { renew: 1 as never }),
  };
  for (const [what, call] of Object.entries(calls)) {
    test(what, async () => {
      await assert.rejects(call(), TypeError);
      assert.equal(store.requests.length, 0);
    });
  }

  test('a ttl of 0', async () => {
    await assert.rejects(lead(store, 'import', never, { ttl: 0 }), RangeError);
    assert.equal(store.requests.length, 0);
  });
});

for (const [title, refusal] of [
  ['its set-up', refusedSetUp('eviction', new Error('the server evicts keys'))],
  ['a command', new Error("NOPERM this user has no permissions to run the 'evalsha' command")],
  ['the login', new Error('WRONGPASS invalid username-password pair')],
] as const) {
  test(`if the store refuses ${title}, lead and waitForStore warn at once, and keep trying`, async () => {
    store.answers.acquire = [() => Promise.reject(refusal)];
    const leader = startLeading();
    const waiting = acquire(store, 'other', { wait: Infinity, waitForStore: true });
    await clock.advance(0);
    const codes = () => warnings.map(({ code }) => code).sort();
    assert.deepEqual(codes(), ['DLOCK_CANNOT_LEAD', 'DLOCK_WAITING_FOR_STORE']);
    for (const { message } of warnings) assert.ok(message.endsWith(refusal.message));
    await clock.advance(50_000);
    assert.equal(warnings.length, 2);
    store.answers.acquire = [granted];
    await clock.advance(20_000);
    (await leader.current()).resign('done');
    assert.equal(await leader.outcome, 'done');
    await (await waiting).release();
  });
}

for (const role of ['leader', 'standby']) {
  test(`a ${role} whose store is closed rejects`, async () => {
    const opened = await openStore('memory:');
    if (role === 'standby') await opened.acquire('consumer', 'another', 3_600_000);
    const leading = lead(opened, 'consumer', ({ signal }) => once(signal, 'abort'));
    const rejected = assert.rejects(leading, /^StoreError: .*the store has been closed$/);
    await clock.advance(1_000);
    const start = clock.monotonic();
    await clock.passing(Promise.all([opened.close(), rejected]));
    assert.ok(clock.monotonic() - start <= (role === 'leader' ? 30_000 : 10_000));
  });
}
