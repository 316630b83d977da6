/** The warnings about a failure, a stop that does not end, and a job that is scheduled twice. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { tryAcquire } from '../../../src/index.js';
import { type Job, schedule } from '../../../src/schedule/index.js';
import { clock, failing, hanging, hour, minute, server, shared, until, warnings } from './fleet.js';

for (const [options, outlook] of [
  [{}, 'this server will not retry, since the option "attempts" is not set'],
  [{ attempts: 1 }, 'there will be no retry, since no attempt is left'],
  [{ attempts: 2 }, 'next attempt in about 31 s'],
  [{ attempts: 2, retryDelay: '10m', ttl: '1m' }, 'next attempt in about 11 min'],
  [{ attempts: 2, retryDelay: '1h' }, 'there will be no retry, since the next run is due first'],
  [{ attempts: 2, wait: 0 }, 'this server will not retry, since its "wait" ends first'],
] as const) {
  test(`with ${JSON.stringify(options)}, the warning of a failure says: ${outlook}`, async () => {
    server(failing, { ...options, onError: undefined });
    await until(1_000);
    assert.match(`${warnings[0]}`, new RegExp(`failed: no data; ${outlook}\n`));
  });
}

test('a body that awaits its own stop causes one warning, and keeps the lock', async () => {
  const job: Job = server(() => job.stop());
  await until(5 * minute);
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['DLOCK_STOP_PENDING'],
  );
  assert.match(`${warnings[0]}`, /job "import" .* ignores the signal, or awaits its own job.stop/);
  assert.equal(await tryAcquire(shared.memory, 'import'), null);
});

test('the ttl before that warning counts from the end of the grace period', async () => {
  const job = server(hanging);
  await until(0);
  void job.stop('1m');
  await until(89_000);
  assert.equal(warnings.length, 0);
  await until(91_000);
  assert.equal(warnings.length, 1);
});

test('a body that ends within a ttl after a stop causes no warning', async () => {
  const job = server(() => pause(29_000));
  await until(0);
  await clock.passing(job.stop());
  await until(5 * minute);
  assert.deepEqual(warnings, []);
});

test('a job that is scheduled again with other bodies causes one warning', async () => {
  for (const version of [1, 2, 3]) schedule(shared.memory, 'digest', '@daily', () => version);
  await until(minute);
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['DLOCK_SUSPICIOUS_SCHEDULE'],
  );
  assert.match(`${warnings[0]}`, /job "digest" is scheduled twice/);
});

test('neither the same body twice nor a reload across a due time causes a warning', async () => {
  const body = () => {};
  const old = [1, 2].map(() => schedule(shared.memory, 'report', '@hourly', body));
  await until(hour - 100);
  schedule(shared.memory, 'report', '@hourly', () => {});
  await until(hour + 5_000);
  await clock.passing(Promise.all(old.map((job) => job.stop())));
  await until(2 * hour + minute);
  assert.deepEqual(warnings, []);
});
