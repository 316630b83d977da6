/** `tryAcquire` has three outcomes, and leaves no lock behind if the outcome is unknown. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { StoreError } from '../../../src/base/errors/errors.js';
import type { Attempt } from '../../../src/store.js';
import { settled, useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, never, ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
let store: ScriptedStore;
beforeEach(() => {
  store = new ScriptedStore();
});

const granted: Attempt = { granted: true, fence: 7 };
const refused: Attempt = { granted: false, retryAfter: 10 };

/** Advances time, and resolves to the error of an attempt. */
async function failure(attempt: Promise<unknown>, ms: number): Promise<StoreError> {
  const outcome = attempt.then(
    () => assert.fail('it should have failed'),
    (error) => error,
  );
  await clock.advance(ms);
  return outcome;
}

describe('tryAcquire has three outcomes', () => {
  test('a lease, which lasts for the ttl from the request on, less a margin of 1 % and 2 ms', async () => {
    store.answers.acquire = [
      () => {
        clock.block(100);
        return granted;
      },
    ];
    const lease = await tryAcquire(store, 'import', { ttl: 10_000 });
    assert.equal(lease?.fence, 7);
    assert.equal(lease?.remaining, 10_000 - 100 - 102 + 100 - 100);
    await lease?.release();
  });

  test('null, if somebody else holds the lock', async () => {
    store.answers.acquire = [refused];
    assert.equal(await tryAcquire(store, 'import'), null);
    assert.equal(store.requests.length, 1);
    // The timer that all alarms share fires once more.
    await clock.advance(1_000);
    assert.equal(clock.timers.size, 0);
  });

  test('an error that names the lock and its cause, if the store fails twice', async () => {
    store.answers.acquire = [cut];
    const error = await failure(tryAcquire(store, 'import'), 0);
    assert.ok(error instanceof StoreError);
    assert.equal(error.code, 'ERR_DLOCK_STORE');
    assert.match(error.message, /"import".*the connection was cut/);
    assert.equal(error.cause, cut);
  });

  test('an error, if the store throws synchronously or returns an invalid answer', async () => {
    store.acquire = () => {
      throw cut;
    };
    await assert.rejects(tryAcquire(store, 'import'), StoreError);
    for (const nonsense of [undefined, null, true, 'OK', {}, { granted: 1 }]) {
      store.acquire = async () => nonsense as never;
      await assert.rejects(tryAcquire(store, 'import'), StoreError);
    }
  });
});

describe('a store that fails or answers late', () => {
  test('a failed request is repeated once with the same token, and can still get the lock', async () => {
    store.answers.acquire = [cut, granted];
    const lease = await tryAcquire(store, 'import');
    assert.ok(lease?.held);
    const [first, second] = store.requests;
    assert.equal(first?.token, second?.token);
    assert.equal(store.requests.length, 2);
    await lease.release();
  });

  test('each attempt has a token of its own', async () => {
    const tokens = new Set<string | undefined>();
    for (let attempt = 0; attempt < 500; attempt++) {
      const lease = await tryAcquire(store, 'import');
      tokens.add(lease?.token);
      await lease?.release();
    }
    assert.equal(tokens.size, 500);
  });

  test('after an error and a refusal, the first request is released in case it has taken effect', async () => {
    store.answers.acquire = [cut, refused];
    store.answers.release = [false];
    assert.equal(await tryAcquire(store, 'import'), null);
    await clock.advance(60_000);
    assert.ok(store.count('release') >= 2);
    assert.equal(clock.timers.size, 0);
  });

  test('after an error and a grant, the lock is released again in case the first request arrives late', async () => {
    store.answers.acquire = [cut, granted];
    const lease = await tryAcquire(store, 'import');
    assert.equal(await lease?.release(), true);
    await clock.advance(60_000);
    assert.ok(store.count('release') >= 3);
    assert.equal(clock.timers.size, 0);
  });

  test('one timeout covers the attempt and its repetition', async () => {
    store.answers.acquire = [
      () => new Promise((_, reject) => clock.setTimer(() => reject(cut), 3_000)),
      never,
    ];
    const start = clock.monotonic();
    const outcome = tryAcquire(store, 'import').catch((error) => error);
    let end = 0;
    void outcome.then(() => {
      end = clock.monotonic();
    });
    await clock.advance(5_001);
    assert.match((await outcome).message, /no answer within 5000 ms/);
    assert.ok(end - start <= 5_001);
    assert.equal(store.count('acquire'), 2);

    store.requests.length = 0;
    store.answers.acquire = [
      () => new Promise((_, reject) => clock.setTimer(() => reject(cut), 6_000)),
    ];
    await failure(tryAcquire(store, 'import'), 10_000);
    assert.equal(store.count('acquire'), 1);
  });

  test('a grant that arrives after its own deadline is an error, and the lock is released', async () => {
    store.answers.acquire = [
      () => {
        clock.block(990);
        return granted;
      },
    ];
    const attempt = tryAcquire(store, 'import', { ttl: 1_000, minHold: 60_000 });
    const error = await failure(attempt, 0);
    assert.ok(error instanceof StoreError);
    await clock.advance(2_000);
    assert.equal(store.count('extend'), 0);
    assert.ok(store.count('release') >= 1);
    assert.equal(clock.timers.size, 0);
  });
});

describe('releasing the lock after a failed attempt', () => {
  test('the release is repeated until the acquire can no longer take effect', async () => {
    store.answers.acquire = [cut];
    store.answers.release = [cut, false, cut, false];
    await failure(tryAcquire(store, 'import'), 0);
    assert.equal(store.count('release'), 1, 'the first follows at once');
    await clock.advance(60_000);
    const releases = store.count('release');
    assert.ok(releases >= 4 && releases <= 12, `${releases}`);
    assert.ok(store.requests.every(({ token }) => token === store.requests[0]?.token));
    await clock.advance(60_000);
    assert.equal(store.count('release'), releases, 'then it stops');
    assert.equal(clock.timers.size, 0);
  });

  test('with a short ttl, the release is still repeated until the timeout of the acquire has passed', async () => {
    store.answers.acquire = [cut];
    store.answers.release = [false];
    await failure(tryAcquire(store, 'import', { ttl: 500 }), 0);
    await clock.advance(5_000);
    const releases = store.count('release');
    await clock.advance(30_000);
    assert.equal(store.count('release'), releases + 1, 'the last one, after the timeout of 5 s');
    assert.equal(clock.timers.size, 0);
  });

  test('the release is not repeated after the lock must have expired, even if the store keeps failing', async () => {
    store.answers.acquire = [cut];
    store.answers.release = [cut];
    await failure(tryAcquire(store, 'import', { ttl: 2_000 }), 0);
    await clock.advance(20_000);
    const releases = store.count('release');
    await clock.advance(100_000);
    assert.equal(store.count('release'), releases);
    assert.equal(clock.timers.size, 0);
  });

  test('a lock that the client requests minutes late is released', async () => {
    const answer = deferred<Attempt>();
    store.answers.acquire = [answer.promise];
    store.answers.release = [cut];
    await failure(tryAcquire(store, 'import', { ttl: 10_000 }), 5_001);
    await clock.advance(600_000);
    const before = store.count('release');
    store.answers.release = [true];
    answer.resolve(granted);
    await clock.advance(1_000);
    assert.ok(store.count('release') > before);
    assert.equal(clock.timers.size, 0);
  });

  test('a late refusal needs at most one more release', async () => {
    const answer = deferred<Attempt>();
    store.answers.acquire = [answer.promise];
    store.answers.release = [false];
    await failure(tryAcquire(store, 'import'), 5_001);
    answer.resolve(refused);
    await clock.advance(1_000);
    assert.ok(store.count('release') <= 3);
    assert.equal(clock.timers.size, 0);
  });
});

describe('the signal option', () => {
  test('rejects with the reason of a signal that has aborted before, without a request', async () => {
    const reason = new Error('no more');
    await assert.rejects(
      tryAcquire(store, 'import', { signal: AbortSignal.abort(reason) }),
      (error) => error === reason,
    );
    assert.equal(store.requests.length, 0);
  });

  test('rejects at once when the signal aborts, and releases the lock if it was granted', async () => {
    const controller = new AbortController();
    const answer = deferred<Attempt>();
    store.answers.acquire = [answer.promise];
    const outcome = tryAcquire(store, 'import', { signal: controller.signal }).catch(
      (error) => error,
    );
    await settled();
    controller.abort('enough');
    assert.equal(await outcome, 'enough');
    answer.resolve(granted);
    await clock.advance(10_000);
    assert.ok(store.count('release') >= 1);
    assert.equal(clock.timers.size, 0);
  });

  test('has no effect on the lease once the lock is granted', async () => {
    const controller = new AbortController();
    const lease = await tryAcquire(store, 'import', { signal: controller.signal });
    controller.abort();
    assert.equal(lease?.held, true);
    assert.equal(lease.signal.aborted, false);
    await lease.release();
  });
});

describe('an invalid answer of the store', () => {
  const broken: Record<string, () => Attempt> = {
    'a fence that throws': () => ({
      granted: true,
      get fence(): number {
        throw new Error('no fence to be had');
      },
    }),
    'a fence that is no number': () => ({ granted: true, fence: '7' as never }),
    'a grant that is no boolean': () => ({ granted: 1 as never }),
  };
  for (const [what, answer] of Object.entries(broken)) {
    test(`${what}: an error, and the lock is released`, async () => {
      store.answers.acquire = [answer];
      const outcome = tryAcquire(store, 'import');
      await assert.rejects(outcome, StoreError);
      await clock.advance(10_000);
      assert.ok(store.count('release') >= 1);
      await clock.advance(60_000);
      assert.equal(clock.timers.size, 0);
    });
  }

  test('a fence that is a bigint: the message shows the answer', async () => {
    store.answers.acquire = [{ granted: true, fence: 7n as never }];
    await assert.rejects(tryAcquire(store, 'import'), /unexpected answer .*"fence":"7n"/);
  });

  test('a clock that fails after the grant: the lock is released, and the next caller gets it', async () => {
    const { wall } = clock;
    store.answers.acquire = [
      async () => {
        clock.wall = () => {
          throw new TypeError('no time to be had');
        };
        return { granted: true };
      },
      { granted: true },
    ];
    await assert.rejects(tryAcquire(store, 'import'), /no time to be had/);
    clock.wall = wall;
    await clock.advance(1_000);
    assert.ok(store.count('release') >= 1);
    const next = await acquire(store, 'import', { wait: 1_000 });
    assert.equal(next.held, true);
    await next.release();
  });
});

test('ttl and timeout default to those of the store', async () => {
  await using one = await tryAcquire(store, 'import');
  await using two = await tryAcquire({ ...bare(store), ttl: 700 }, 'import');
  await using three = await tryAcquire(bare(store), 'import');
  await using four = await tryAcquire(store, 'import', { ttl: 900 });
  assert.ok(one && two && three && four);
  assert.deepEqual(
    store.requests.map(({ ttl }) => ttl),
    [30_000, 700, 30_000, 900],
  );
});

/** A store without defaults of its own. */
function bare(store: ScriptedStore) {
  return {
    acquire: store.acquire.bind(store),
    extend: store.extend.bind(store),
    release: store.release.bind(store),
  };
}
