/** Which errors of a store `--wait` waits out, and for how long. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { StoreRetry } from '../../../src/cli/store-retry.js';
import { isTransient } from '../../../src/cli/transient-errors.js';
import { unlessAborted } from '../../../src/cli/unless-aborted.js';
import { locked, tryAcquire } from '../../../src/index.js';
import { UnusableStore } from '../../../src/open/client.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
const failure = new UnusableStore('not connected within 5000 ms');
const retryFor = (wait: number) => new StoreRetry(wait, new AbortController().signal, () => {});

for (const [what, wait, failsAfter, hasStarted, expected] of [
  ['a store that is down is tried until the wait ends', 2_000, 0, false, 2_000],
  ['a silent store gets five seconds of a short wait', 2_000, 5_000, false, 5_000],
  ['a silent store gets one second after a long wait', 6_000, 5_000, false, 7_000],
  ['a store that is slower than the wait is asked once more', 10, 20, false, 40],
  ['nothing is repeated after the command has started', 2_000, 20, true, 20],
] as const) {
  test(what, async () => {
    const start = clock.monotonic();
    const attempt = async (signal: AbortSignal) => {
      await unlessAborted(signal, pause(failsAfter));
      throw failure;
    };
    const ended = retryFor(wait).run(attempt, () => hasStarted);
    assert.equal(await clock.passing(ended.catch((error) => error)), failure);
    const took = clock.monotonic() - start;
    assert.ok(Math.abs(took - expected) < 5, `${took} ms`);
  });
}

test('the end of the wait does not abort an attempt that has got the lock', async () => {
  const store = new ScriptedStore();
  store.answers.acquire = [failure, { granted: true }];
  const attempt = (signal: AbortSignal) =>
    locked(store, 'import', () => unlessAborted(signal, pause(10_000)));
  assert.ok((await clock.passing(retryFor(1_000).run(attempt, () => false))).ran);
});

test('the wait counts from the first refusal, so a later outage does not extend it', async () => {
  const retry = retryFor(60_000);
  const store = new ScriptedStore();
  store.answers.acquire = [{ granted: false }];
  assert.equal(await tryAcquire(store, 'import'), null);
  await clock.advance(60_001);
  assert.equal(retry.remaining, 0);
});

test('overload, failover and full disks are transient; wrong settings are not', () => {
  const transient = [
    ...['ENOSPC', '53100', '40P01', 'ER_DISK_FULL', 'ER_LOCK_DEADLOCK'].map((code) => ({ code })),
    ...[429, 500, 503].map((httpStatusCode) => ({ $metadata: { httpStatusCode } })),
    { name: 'ProvisionedThroughputExceededException' },
    { name: 'MongoServerError', code: 10107 },
    { name: 'EtcdError', status: 14 },
    { message: 'BUSY Redis is busy running a script' },
    { message: 'MISCONF Redis is configured to save RDB snapshots, but is unable to persist' },
    { message: 'etcdserver: mvcc: database space exceeded' },
    { message: 'SERVER_ERROR out of memory storing object' },
  ];
  for (const cause of transient) assert.ok(isTransient({ cause }), JSON.stringify(cause));
  const circular = new Error('its own cause');
  circular.cause = { cause: circular };
  const permanent = [
    ...['ENOENT', '28P01', 'ER_BAD_DB_ERROR', 'CERT_HAS_EXPIRED'].map((code) => ({ code })),
    { name: 'ResourceNotFoundException', $metadata: { httpStatusCode: 400 } },
    { name: 'MongoServerError', code: 18 },
    { name: 'EtcdError', status: 16 },
    circular,
  ];
  assert.deepEqual(permanent.filter(isTransient), []);
});
