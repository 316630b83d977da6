/** Code that was written for another library gets an error that says what to write instead. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { readArguments } from '../../../../src/cli/arguments.js';
import { acquire, acquireAll, tryAcquire } from '../../../../src/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';

const store = new MemoryStore();
const guessed = (option: string): object => ({ [option]: 3 });
const scheduleWith = (options: object) => schedule(store, 'a', '@daily', () => {}, options).stop();

test('a lock names the option that was meant', async () => {
  const meanings = {
    wait: 'timeout acquireTimeout',
    ttl: 'duration lockDuration lockTimeout stale',
    limit: 'concurrency',
    maxHold: 'maxhold',
    waitForStore: 'waitforstore',
  };
  for (const [meant, guesses] of Object.entries(meanings)) {
    for (const guess of guesses.split(' ')) {
      const advice = new RegExp(`Unknown option "${guess}" of lock.* Did you mean "${meant}"\\?$`);
      await assert.rejects(acquire(store, 'a', guessed(guess)), advice);
    }
  }
});

test('the hints for retries name both wait and waitForStore', async () => {
  const hint = /"wait".* To keep waiting through errors of the store, add "waitForStore"\.$/;
  const guesses = 'retries retryCount retryDelay retryJitter backoff acquireAttemptsLimit';
  for (const guess of guesses.split(' ')) {
    await assert.rejects(acquire(store, 'a', guessed(guess)), hint);
    await assert.rejects(tryAcquire(store, 'a', guessed(guess)), /acquire with "waitForStore"\.$/);
    if (guess === 'retryDelay') continue;
    assert.throws(() => scheduleWith(guessed(guess)), /Did you mean "(attempts|retryDelay)"\?$/);
  }
  for (const guess of ['waitForStore', 'waitForStoreMs']) {
    assert.throws(() => scheduleWith(guessed(guess)), /Leave it out: a job always/);
  }
});

test('a guess that contains an option gets that option as its hint', async () => {
  const meanings = {
    lockTTL: 'ttl',
    renewTtl: 'ttl',
    maxWait: 'wait',
    abortSignal: 'signal',
    max_hold: 'maxHold',
  };
  for (const [guess, meant] of Object.entries(meanings)) {
    await assert.rejects(
      acquire(store, 'a', guessed(guess)),
      new RegExp(`Did you mean "${meant}"\\?$`),
    );
  }
  assert.throws(() => scheduleWith(guessed('retryWait')), /Did you mean "retryDelay"\?$/);
  assert.throws(() => scheduleWith(guessed('maxAttempts')), /Did you mean "attempts"\?$/);
});

test('a guess about renewal learns how Dlock renews', async () => {
  const hint = /every third of its ttl\. To turn that off, set "renew" to false\./;
  for (const options of [
    { autoRenew: 'off' },
    { noRenew: true },
    { renewAfter: 1 },
    { renewMs: 500 },
  ]) {
    await assert.rejects(acquire(store, 'a', options as object), hint);
  }
  for (const guess of ['renewEvery', 'renewPeriod']) {
    await assert.rejects(acquire(store, 'a', guessed(guess)), /Leave it out: Dlock renews/);
  }
});

test('a guess that ends with a unit also learns the unit of the right option', async () => {
  const hint = /Did you mean "ttl"\? Dlock counts time in milliseconds\.$/;
  for (const guess of [
    'ttlMs',
    'ttlSeconds',
    'ttl_secs',
    'ttlMins',
    'ttlHours',
    'ttlDays',
    'lockTimeoutMs',
  ]) {
    await assert.rejects(acquire(store, 'a', guessed(guess)), hint);
    assert.throws(() => new MemoryStore(guessed(guess)), hint);
  }
});

test('a contained option is not suggested where it would mislead', async () => {
  for (const guess of ['throttle', 'retryLimit', 'limitMs', 'limit_seconds', 'sharedMs']) {
    await assert.rejects(acquire(store, 'a', guessed(guess)), /it takes [\w, ]+$/);
  }
  await assert.rejects(acquire(store, 'a', guessed('waitIntervalMs')), /Leave it out/);
  assert.throws(() => scheduleWith(guessed('waitForCompletion')), /Leave it out/);
  assert.throws(() => new MemoryStore(guessed('acquireTimeout')), /"wait", an option of acquire/);
});

test('a number in place of the options gets a hint with both units', async () => {
  const hint = /{ ttl: '3600s' } for seconds or { ttl: 3600 } for milliseconds, not 3600$/;
  assert.throws(() => new MemoryStore(3600 as never), hint);
  assert.throws(() => new RedisStore(async () => null, 3600 as never), hint);
  await assert.rejects(acquire(store, 'a', 3600 as never), hint);
});

test('a job names the option that was meant, and calls itself a job', () => {
  const meanings = {
    timeout: 'maxHold',
    backoff: 'retryDelay',
    retries: 'attempts',
    tz: 'timeZone',
    timezone: 'timeZone',
    lockTimeout: 'ttl',
    lockDuration: 'ttl',
  };
  for (const [guess, meant] of Object.entries(meanings)) {
    const advice = new RegExp(`Unknown option "${guess}" of job "a".* Did you mean "${meant}"\\?$`);
    assert.throws(() => scheduleWith(guessed(guess)), advice);
  }
  assert.throws(() => scheduleWith({ maxHold: 0 }), /^RangeError: maxHold of job "a"/);
});

test('a job that should run at once refers to job.run', () => {
  for (const guess of ['runOnInit', 'immediately']) {
    assert.throws(() => scheduleWith(guessed(guess)), /call job\.run\(\)\.$/);
  }
});

test('an array of names refers to acquireAll', async () => {
  await assert.rejects(acquire(store, ['a'] as never, 5_000 as never), /not an array.* acquireAll/);
  await assert.rejects(acquire(store, ''), /well-formed string, not ""$/);
});

test("redlock's check of a signal works on a lease, and on a group of leases", async () => {
  await using leases = await acquireAll(store, ['a', 'b']);
  const lease = leases.of('b');
  // @ts-expect-error The types do not offer these members.
  const read = () => [lease.aborted, lease.error, leases.aborted, leases.error];
  assert.deepEqual(read(), [false, undefined, false, undefined]);
  await store.release('b', lease.token);
  const loss = await lease.extend().catch((error) => error);
  assert.equal(loss.name, 'LeaseLostError');
  assert.deepEqual(read(), [true, loss, true, loss]);
});

test('a function that cannot wait, and a store, refer to acquire', async () => {
  const advice = /Did you mean "wait", an option of acquire\?$/;
  for (const guess of ['timeout', 'wait', 'maxWait']) {
    await assert.rejects(tryAcquire(store, 'a', guessed(guess)), advice);
  }
  assert.throws(() => new MemoryStore(guessed('waitTimeout')), advice);
});

test('release does not refer to another function', async () => {
  await using lease = await acquire(store, 'a');
  await assert.rejects(lease.release(guessed('timeout')), /it takes after$/);
});

test('each option of another library in docs/migrating.md gets a hint', async () => {
  const page = readFileSync(new URL('../../../../docs/migrating.md', import.meta.url), 'utf8');
  const notOptions = ['disposer', 'isAcquired', 'error', 'clientError', 'lockSync', 'flock'];
  const optionsIn = (text: string) =>
    // All columns but the last, which is that of Dlock.
    [...text.matchAll(/^\|(.*)\|[^|]*\|$/gm)]
      .flatMap(([, cells = '']) => [...cells.matchAll(/`([a-z]\w+)(?:: true)?`/g)])
      .map(([, option = '']) => option)
      .filter((option) => !notOptions.includes(option) && option !== 'timeZone');
  const [, ofSchedulers = [], ...ofLocks] = page.split(/^## From /m).map(optionsIn);
  const hint = /it takes [\w, ]+\. \w/;
  assert.ok(ofSchedulers.length >= 9 && ofLocks.flat().length >= 15);
  for (const guess of ofSchedulers) assert.throws(() => scheduleWith(guessed(guess)), hint, guess);
  for (const guess of ofLocks.flat()) {
    await assert.rejects(tryAcquire(store, 'a', guessed(guess)), hint, guess);
    assert.throws(() => new MemoryStore(guessed(guess)), hint, guess);
  }
});

test('the command names the right option, too', () => {
  for (const [guess, meant] of Object.entries({ timeout: 'wait', concurrency: 'limit' })) {
    const read = () => readArguments([`--${guess}`, '5s', 'job', '--', 'true'], {});
    assert.throws(read, new RegExp(`did you mean --${meant}\\?$`));
  }
});
