/** A warning about a failure names its cause, and has no secret. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { warn } from '../../../../src/base/errors/warnings.js';
import { pause } from '../../../../src/base/time/clock.js';
import { acquire, LeaseLostError, type LockStore, lead, locked } from '../../../../src/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { rememberWarnings } from '../../../support/warnings.js';

const clock = useFakeClock();
process.removeAllListeners('warning');
const warnings = rememberWarnings();
const password = 'made-up-Swordfish-7';
const nothing = () => {};

/** A store on which this operation fails, with an error that quotes a password and the token. */
function failingTo(operation: 'acquire' | 'extend' | 'release'): LockStore {
  const memory = new MemoryStore();
  const fail = async (_: string, token: string) => {
    const message = `postgres://app:${password}@host is shutting down, and refuses ${token}`;
    throw Object.assign(new Error(message), { code: '57P03' });
  };
  return {
    acquire: (name, token, ttl) => memory.acquire(name, token, ttl),
    extend: (name, token, ttl) => memory.extend(name, token, ttl),
    release: (name, token) => memory.release(name, token),
    record: async () => true,
    [operation]: fail,
  };
}

async function forAMinute(call: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const stop = new AbortController();
  void pause(60_000).then(() => stop.abort());
  await assert.rejects(call(stop.signal), { name: 'AbortError' });
}

async function runJob(t: TestContext, store: LockStore): Promise<void> {
  const job = schedule(store, 'job', '* * * * *', nothing, { catchUp: 0 });
  t.after(() => void job.stop());
  await pause(120_000);
}

const cases: [code: string, after: string, (t: TestContext) => Promise<unknown>][] = [
  [
    'DLOCK_LEASE_LOST',
    'failed renewals',
    async () => {
      await using _ = await acquire(failingTo('extend'), 'x');
      await pause(60_000);
    },
  ],
  [
    'DLOCK_RELEASE_IN_DOUBT',
    'await using',
    async () => {
      await using _ = await acquire(failingTo('release'), 'x');
    },
  ],
  ['DLOCK_RELEASE_IN_DOUBT', 'a scheduled run', (t) => runJob(t, failingTo('release'))],
  ['DLOCK_RELEASE_IN_DOUBT', 'locked', () => locked(failingTo('release'), 'x', nothing)],
  [
    'DLOCK_CANNOT_LEAD',
    'failed attempts',
    () => forAMinute((signal) => lead(failingTo('acquire'), 'x', nothing, { signal })),
  ],
  [
    'DLOCK_WAITING_FOR_STORE',
    'failed attempts',
    () =>
      forAMinute((signal) => acquire(failingTo('acquire'), 'x', { signal, waitForStore: true })),
  ],
  ['DLOCK_SCHEDULE', 'failed attempts', (t) => runJob(t, failingTo('acquire'))],
];

for (const [code, after, provoke] of cases) {
  test(`${code} after ${after} has the client's message once, and its code`, async (t) => {
    await clock.passing(provoke(t));
    await new Promise(setImmediate);
    const warning = warnings.find((each) => each.code === code);
    const text = `${warning?.message}\n${Object(warning).detail}`;
    assert.equal(text.match(/is shutting down/g)?.length, 1, text);
    assert.match(text, /\nThe code of the cause is 57P03$/);
    assert.doesNotMatch(inspect(warnings, { depth: null }), /Swordfish|[0-9a-f]{32}/);
  });
}

test('DLOCK_LEASE_LOST keeps its message, and its detail says why the lease was lost', async () => {
  const store = new MemoryStore();
  const lease = await acquire(store, 'x');
  await store.release('x', lease.token);
  await lease[Symbol.asyncDispose]();
  await new Promise(setImmediate);
  assert.deepEqual(
    warnings.map((warning) => [warning.message, Object(warning).detail]),
    [
      [
        'The lease on lock "x" was lost',
        'The lease on lock "x" is lost: the store says that it is not ours',
      ],
    ],
  );
});

test('an error that is its own cause gives a warning', async () => {
  const error = new LeaseLostError('circular', { lock: 'x' });
  error.cause = error;
  warn(error.message, 'DLOCK_SCHEDULE', error);
  await new Promise(setImmediate);
  assert.equal(warnings[0]?.message, 'circular');
});
