/** Which errors of a store `--wait` waits out. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreRetry } from '../../../src/cli/store-retry.js';
import { UnusableStore } from '../../../src/open/client.js';

const { signal } = new AbortController();

test("errors that are each other's cause do not cause an endless search", async () => {
  const one = new Error('one');
  const other = new Error('other', { cause: one });
  one.cause = other;
  const failure = new UnusableStore('no', { cause: one });
  const retry = new StoreRetry(60_000, signal, () => assert.fail('it waits'));
  await assert.rejects(
    retry.run(
      () => Promise.reject(failure),
      () => false,
    ),
    failure,
  );
});

test('a failed request is repeated until the time is up, but not after the command has started', async () => {
  const failure = new UnusableStore('connect', {
    cause: Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }),
  });
  for (const [hasBegun, atLeast, atMost] of [
    [false, 2, 10],
    [true, 1, 1],
  ] as const) {
    let attempts = 0;
    const retry = new StoreRetry(200, signal, () => {});
    const attempt = () => {
      attempts += 1;
      return Promise.reject(failure);
    };
    await assert.rejects(
      retry.run(attempt, () => hasBegun),
      failure,
    );
    assert.ok(attempts >= atLeast && attempts <= atMost, `${attempts}`);
  }
});

test('a store that is full is asked again', async () => {
  const failures = [
    { message: 'no space left on device', code: 'ENOSPC' },
    { message: 'could not extend file', code: '53100' },
    { message: 'Disk full', code: 'ER_DISK_FULL' },
    { message: 'MISCONF Redis is configured to save RDB snapshots, but is unable to persist' },
    { message: 'etcdserver: mvcc: database space exceeded' },
    { message: 'SERVER_ERROR out of memory storing object' },
  ];
  for (const { message, code } of failures) {
    let attempts = 0;
    const cause = Object.assign(new Error(message), { code });
    const attempt = async () => {
      attempts += 1;
      if (attempts === 1) throw new UnusableStore('full', { cause });
    };
    await new StoreRetry(60_000, signal, () => {}).run(attempt, () => false);
    assert.equal(attempts, 2, message);
  }
});
