/** One request for a record fails, or the process dies between a failure and its record. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LockStore } from '../../../src/index.js';
import { attemptRecord, lastRecord } from '../../../src/schedule/format.js';
import { thief } from '../../../src/testing/fixture.js';
import { cut, never } from '../../support/scripted-store.js';
import {
  attempts,
  clock,
  connect,
  errors,
  failing,
  minute,
  outcomes,
  period,
  server,
  shared,
  until,
} from './fleet.js';

/** A store on which `fate` replaces the first `count` writes of a record. */
function spoiling(
  record: string,
  fate: (send: () => Promise<unknown>) => Promise<never>,
  count = 1,
): LockStore {
  const store = connect();
  let left = count;
  const acquire: LockStore['acquire'] = (name, token, ttl) => {
    const send = () => store.acquire(name, token, ttl);
    return name === record && left-- > 0 ? fate(send) : send();
  };
  return { ...store, acquire };
}

const exists = async (record: string) => !(await shared.memory.acquire(record, thief, 1)).granted;
const [began, failed] = (['began', 'failed'] as const).map((event) =>
  attemptRecord('import', period, 1, event),
) as [string, string];

test('a lost answer to the start of the only attempt does not use it up', async () => {
  server(undefined, { attempts: 1, store: spoiling(began, (send) => send().then(() => never)) });
  await until(minute);
  assert.deepEqual([attempts, outcomes, errors], [[1], ['ran'], []]);
});

for (const [what, record, body] of [
  ['a failed attempt', failed, failing],
  ['the last failure', lastRecord('import', 'failure'), failing],
  ['the last success', lastRecord('import', 'success'), undefined],
] as const) {
  test(`the record of ${what} is written again after a lost request`, async () => {
    server(body, { attempts: 1, store: spoiling(record, () => never) });
    await until(minute);
    assert.ok(await exists(record));
  });
}

test('a stop ends the repetitions of a record that keeps failing', async () => {
  const job = server(failing, { store: spoiling(failed, () => Promise.reject(cut), Infinity) });
  await until(5_000);
  const start = clock.monotonic();
  await clock.passing(job.stop());
  assert.deepEqual([clock.monotonic() - start, errors], [0, ['Error: no data']]);
});

test('a stop between two writes of the start keeps the body from starting', async () => {
  let isDown = true;
  const fate = (send: () => Promise<unknown>) => (isDown ? Promise.reject(cut) : send());
  const job = server(undefined, { store: spoiling(began, fate as never, Infinity) });
  await until(3_000);
  isDown = false;
  await clock.passing(job.stop({ wait: '1m' }));
  assert.deepEqual([attempts, await exists(began)], [[], false]);
});

test('job.run does not hold back the error of its body for a record that fails', async () => {
  const store = spoiling(failed, () => Promise.reject(cut), Infinity);
  const start = clock.monotonic();
  await assert.rejects(clock.passing(server(failing, { store }).run(period)), /no data/);
  assert.equal(clock.monotonic(), start);
});

test('a failure is reported before its record is sent, and only once', async () => {
  let reportedBefore: string[] = [];
  const store = spoiling(failed, () => {
    reportedBefore = [...errors];
    return Promise.reject(cut);
  });
  server(failing, { store });
  await until(2_000);
  assert.deepEqual([reportedBefore, errors], [['Error: no data'], ['Error: no data']]);
});

test('onError can await job.stop(), after which the failure is recorded and the lock is free', async () => {
  const { promise: stopped, resolve } = Promise.withResolvers<boolean[]>();
  const onError = async () => {
    await job.stop();
    resolve(await Promise.all([failed, 'import'].map(exists)));
  };
  const job = server(failing, { onError });
  assert.deepEqual(await clock.passing(stopped), [true, false]);
});

test('a body that returns a generator has failed', async () => {
  async function* pages() {}
  server(() => pages(), { attempts: 1 });
  await until(minute);
  assert.match(`${errors[0]}`, /^TypeError: .* must not return a generator/);
  assert.equal(outcomes.includes('ran'), false);
});
