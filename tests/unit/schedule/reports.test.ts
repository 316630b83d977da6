/** Each report of a schedule is true, and comes in time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { periodLock } from '../../../src/base/arguments/names.js';
import { pause } from '../../../src/base/time/clock.js';
import { type LockStore, once } from '../../../src/index.js';
import { historyLife, lastRecord } from '../../../src/schedule/format.js';
import { cut } from '../../support/scripted-store.js';
import {
  abandonBody,
  type Body,
  clock,
  connect,
  dyingServer,
  errors,
  events,
  failing,
  hanging,
  hour,
  minute,
  outcomes,
  period,
  runs,
  server,
  shared,
  times,
  until,
  working,
} from './fleet.js';

test('an outage is reported once, a ttl after the run could not start', async () => {
  server(undefined, { pattern: '0 5 * * *' });
  await until(-1);
  shared.isDown = true;
  await until(20_000);
  assert.equal(errors.length, 0);
  await until(minute);
  assert.match(
    errors.join(),
    /^StoreError: This server cannot start the run .*05:00:00Z.*was cut$/,
  );
  await until(hour);
  assert.equal(errors.length, 1);
});

test('each run behind a hung body is reported, as an error and as an event', async () => {
  server(hanging, { pattern: '* * * * *' });
  await until(4 * minute + 1_000);
  assert.deepEqual(events, ['05:01 missed', '05:02 missed', '05:03 missed']);
  assert.equal(errors.length, 3);
});

test('a body that hangs past maxHold is reported at once, and its server does the later runs', async () => {
  const job = server((_, run) => run.period === period && hanging(), { maxHold: '5m' });
  await until(5 * minute + 1);
  assert.deepEqual(outcomes, ['failed']);
  assert.match(errors.join(), /maxHold of 300000/);
  abandonBody();
  await until(hour + 1);
  assert.deepEqual(events, ['05:00 failed', '06:00 ran']);
  await job.stop();
});

test('after maxHold, stop still waits for a body that cleans up', async () => {
  const job = server(() => pause(50_000), { maxHold: '40s' });
  await until(41_000);
  await clock.passing(job.stop());
  assert.deepEqual([runs[0]?.end, outcomes], [50_000, ['failed']]);
});

test('no server calls a run missed that succeeds after the next one is due', async () => {
  for (const _ of 'ab')
    server(() => pause(runs.length === 1 ? 65_000 : 40_000), { pattern: '* * * * *' });
  await until(15 * minute);
  const timesOf = (outcome: string) =>
    events.filter((event) => event.endsWith(outcome)).map((event) => event.slice(0, 5));
  assert.deepEqual(
    timesOf('missed').filter((time) => timesOf('ran').includes(time)),
    [],
  );
  assert.ok(events.includes('05:00 done'));
});

test('a run whose server dies after the next one is due is reported by the other', async () => {
  dyingServer({ pattern: '* * * * *', ttl: '100s' });
  server(undefined, { pattern: '* * * * *' });
  await until(90_000);
  assert.deepEqual(events, []);
  await until(4 * minute);
  assert.match(errors.join('\n'), /05:00:00Z.*attempt 1 was interrupted/);
});

test('a server whose `wait` has ended still reports that the runner has died', async () => {
  dyingServer();
  server(undefined, { wait: 0 });
  await until(3 * minute);
  assert.deepEqual(events, ['05:00 held', '05:00 missed']);
});

test('a process that starts does not report a run that another server is about to begin', async () => {
  server();
  await until(hour - 1);
  shared.isDown = true;
  await until(hour + 10_000);
  shared.isDown = false;
  server();
  await until(hour + 3 * minute);
  assert.deepEqual([events, errors], [['05:00 ran', '06:00 ran', '06:00 done'], []]);
});

test('with catchUp, one report stands for the runs before the latest', async () => {
  const old = server();
  await until(minute);
  await old.stop();
  clock.block(3.1 * hour);
  server(undefined, { catchUp: '1d' });
  await clock.advance(2 * minute);
  assert.deepEqual(events, ['05:00 ran', '07:00 missed', '08:00 ran']);
  assert.match(errors.join(), /due before the job was scheduled here/);
});

test('a server that stops a run when the next one is due reports it', async () => {
  const job = server(working(3 * hour));
  await until(2.5 * hour);
  await clock.passing(job.stop());
  assert.deepEqual(events, ['06:00 missed', '05:00 stopped', '05:00 missed']);
});

for (const [title, stopAt, catchUp] of [
  ['just before', -5, undefined],
  ['at', 0, undefined],
  ['at', 0, 0],
] as const) {
  test(`a job that is reloaded ${title} the due time does that run, with catchUp: ${catchUp}`, async () => {
    const store = connect();
    const old = server(undefined, { store, catchUp });
    await until(-10);
    clock.block(10 + stopAt);
    await old.stop();
    await clock.advance(10);
    server(undefined, { store, catchUp });
    await until(2 * minute);
    assert.deepEqual([times(), errors], [['05:00:00'], []]);
  });
}

test('a second reload does not retry a run that has failed after the first', async () => {
  const store = connect();
  let job = server(failing, { store });
  for (const time of [-500, 9_500]) {
    await until(time);
    await clock.passing(job.stop());
    job = server(failing, { store });
  }
  await until(5 * minute);
  assert.deepEqual(times(), ['05:00:00']);
});

test('with wait: 0, a server that has left a run never takes the lock that another one needs for it', async () => {
  const near = connect();
  const asked: string[] = [];
  const store: LockStore = {
    ...near,
    acquire(name, ...rest) {
      asked.push(name);
      return near.acquire(name, ...rest);
    },
  };
  server(working(1.5 * hour), { wait: 0 });
  server(undefined, { store, wait: 0 });
  await until(hour + 1_000);
  assert.ok(asked.splice(0).includes('import'));
  await until(1.9 * hour);
  assert.ok(!asked.includes('import'));
  assert.deepEqual(times(), ['05:00:00', '06:00:00']);
});

test('with wait: 0, a job that is reloaded waits for the lock that the old one is giving back', async () => {
  const near = connect();
  const store: LockStore = {
    ...near,
    acquire: (...request) => near.acquire(...request).finally(() => pause(5)),
    release: (...request) => pause(50).then(() => near.release(...request)),
  };
  const old = server(undefined, { store, wait: 0 });
  await until(1);
  void old.stop();
  server(undefined, { store, wait: 0 });
  await until(2 * minute);
  assert.deepEqual([times(), errors], [['05:00:00'], []]);
});

/** A store whose `recordIn` commits at once. */
function recording(): LockStore {
  const record = async (_: unknown, name: string, token: string, heir: string, ttl: number) =>
    (await shared.memory.release(name, token)) &&
    (await shared.memory.acquire(name, heir, ttl)).granted;
  return { ...connect(), record };
}

test('a run that throws after its commit is done, and is not given up', async () => {
  server((_, { recordIn }) => recordIn(async () => {}).then(failing), {
    store: recording(),
    attempts: 1,
  });
  await until(hour - 1);
  assert.deepEqual([outcomes, errors], [['failed', 'done'], ['Error: no data']]);
});

/** A body that calls `recordIn`, and returns in an outage. */
const commitsBeforeOutage: Body = async (_, { recordIn }) => {
  await recordIn(async () => {});
  shared.isDown = runs.length === 1;
};

for (const [title, store, attempts, expected] of [
  ['is done', recording, 1, ['lost', 'done']],
  [
    'is repeated if it was rolled back',
    () => ({ ...connect(), record: async () => true }),
    2,
    ['lost', 'failed'],
  ],
] as const) {
  test(`a run whose commit a long outage leaves in doubt ${title}`, async () => {
    server(commitsBeforeOutage, { store: store(), attempts });
    await until(5 * minute);
    assert.match(`${errors[0]}`, /may not have been committed/);
    shared.isDown = false;
    await until(10 * minute);
    assert.deepEqual(outcomes.slice(0, 2), expected);
    const hasSucceeded = await shared.memory.extend(lastRecord('import', 'success'), 'done', 1);
    assert.deepEqual([runs.length, hasSucceeded], [attempts, attempts === 1]);
  });
}

test("the doubt of a nested `once` is the body's failure, and is reported once", async () => {
  const other: LockStore = { ...recording(), releaseAfter: () => Promise.reject(cut) };
  server(() => once(other, 'nested', period, (_, run) => run.recordIn(async () => {})));
  await until(10 * minute);
  assert.deepEqual([outcomes, errors.length], [['failed'], 1]);
  assert.match(errors.join(), /lock "nested".* may not have been committed/);
});

test('a stop does not wait for the confirmation of a commit', async () => {
  const job = server(commitsBeforeOutage, { store: recording() });
  await until(1_000);
  const start = clock.monotonic();
  await clock.passing(job.stop());
  assert.ok(clock.monotonic() - start < 1_000);
});

test('a transaction that blocks the record of the run is no outage', async () => {
  server(working(5 * minute));
  const store = recording();
  const isBlocked = (name: string) => name === periodLock('import', period) && !runs[0]?.end;
  const extend: LockStore['extend'] = (name, ...rest) =>
    isBlocked(name) ? Promise.reject(cut) : store.extend(name, ...rest);
  server(undefined, { store: { ...store, extend } });
  await until(6 * minute);
  assert.deepEqual([outcomes, errors], [['ran', 'done'], []]);
});

test('after a suspension, a server reports only the runs that no other server did', async () => {
  const other = server(() => {}, { pattern: '*/10 * * * *' });
  await other.run('2027-01-01T05:10:00Z');
  await other.stop();
  server(undefined, { pattern: '*/10 * * * *' });
  clock.suspend(35 * minute);
  await clock.advance(minute);
  assert.deepEqual(events.sort(), ['05:00 missed', '05:10 done', '05:20 missed', '05:30 ran']);
});

test('a clock that is corrected during a run does not delay the next one', async () => {
  server(() => runs.length === 1 && clock.step(-8 * hour));
  await until(0);
  await clock.advance(hour + minute);
  assert.deepEqual([times(), errors], [['05:00:00', '22:00:00'], []]);
});

test('the expiry of two records tells when the job last succeeded and last failed', async () => {
  server((lease) => (runs.length === 3 ? failing() : working(1_000)(lease)));
  await until(2.5 * hour);
  const ageOf = async (what: 'success' | 'failure') => {
    const answer = await shared.memory.acquire(lastRecord('import', what), 'reader', 1);
    return !answer.granted && historyLife({}) - Number(answer.retryAfter);
  };
  assert.deepEqual(
    [await ageOf('success'), await ageOf('failure')],
    [1.5 * hour - 1_000, hour / 2],
  );
});
