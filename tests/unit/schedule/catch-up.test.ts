/** What a new process does by default about a run that became due while no process was there. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { doneToken } from '../../../src/base/token-format.js';
import type { LockStore } from '../../../src/index.js';
import { historyLife, queuedRecord, timetableRecord } from '../../../src/schedule/format.js';
import { schedule } from '../../../src/schedule/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { never } from '../../support/scripted-store.js';
import {
  attempts,
  type Body,
  clock,
  connect,
  elapsed,
  errors,
  events,
  failing,
  five,
  hanging,
  hour,
  minute,
  type Options,
  period,
  runs,
  server,
  shared,
  times,
  until,
} from './fleet.js';

const day = 24 * hour;
const daily = { pattern: '0 5 * * *' };

/** Lets a server carry the job from now until `end`, and forgets what it has done. Nothing happens from then until `restart`. */
async function downBetween(end: number, restart: number, options: Options = daily, body?: Body) {
  const job = server(body, options);
  await until(end);
  await clock.passing(job.stop());
  clock.block(five + restart - clock.wall());
  for (const list of [runs, attempts, errors, events]) list.length = 0;
}

const histories: Record<string, [dueTime: number, body?: Body]> = {
  'has never run': [0],
  'has succeeded before': [day],
  'has only failed so far': [3 * day, failing],
};
for (const [title, [due, body]] of Object.entries(histories)) {
  describe(`a job that ${title}`, () => {
    test('is caught up once, after the pause, by one of two new processes', async () => {
      await downBetween(due - 500, due + 20_000, daily, body);
      for (const _ of 'ab') server(undefined, daily);
      await until(due + hour);
      assert.deepEqual([events, errors], [['05:00 ran', '05:00 done'], []]);
      assert.equal(Math.round((Number(runs[0]?.start) - due) / 1_000), 50);
    });

    for (const [why, lateness, options] of [
      ['more than an hour late', hour + 1_000, {}],
      ['with attempts: 1', 20_000, { attempts: 1 }],
      ['after its `wait`', 20_000, { wait: '10s' }],
      ['beyond an explicit catchUp', 20_000, { catchUp: '10s' }],
    ] as const) {
      test(`is reported, and not caught up, ${why}`, async () => {
        await downBetween(due - 500, due + lateness, { ...daily, ...options }, body);
        server(undefined, { ...daily, ...options });
        await until(due + 2 * hour);
        assert.deepEqual([runs, events], [[], ['05:00 missed']]);
        assert.match(errors.join(), /due before the job was scheduled here/);
      });
    }
  });
}

test('after several lost runs, the latest is caught up, and one report stands for the others', async () => {
  await downBetween(-500, 3.1 * hour, {});
  server();
  await until(3.5 * hour);
  assert.deepEqual(events.sort(), ['07:00 missed', '08:00 ran']);
});

test('a job that has succeeded under format 6 is caught up', async () => {
  await shared.memory.acquire(timetableRecord('import', '0 5 * * * UTC'), doneToken, day);
  await shared.memory.acquire('\0\0["import","2026-12-31T05:00:00Z"]', doneToken, day);
  await until(20_000);
  server(undefined, daily);
  await until(hour);
  assert.deepEqual(events, ['05:00 ran']);
});

test('a run from before the job existed is neither done nor reported, by any later process', async () => {
  for (const start of [1, 5, 10]) {
    await until(start * minute);
    for (const _ of 'ab') server();
  }
  await until(hour - 1);
  assert.deepEqual(events, []);
});

test('the first run of a job is caught up, and the one before it is not reported', async () => {
  await downBetween(-500, minute, {});
  server();
  await until(hour - 1);
  assert.deepEqual(events, ['05:00 ran']);
});

test('a job with another pattern counts as new', async () => {
  await downBetween(minute, 10 * minute);
  server(undefined, { pattern: '5 5 * * *' });
  await until(hour);
  assert.deepEqual(events, []);
});

test('a success under another pattern stands in for the run', async () => {
  await downBetween(-500, -400);
  await downBetween(20 * minute, 21 * minute, { pattern: '10 5 * * *' });
  server(undefined, daily);
  await until(hour);
  assert.deepEqual([runs, events], [[], ['05:00 missed']]);
});

test('a run that fails in its catch-up is not begun again by the next process', async () => {
  await downBetween(-500, minute);
  await downBetween(5 * minute, 6 * minute, daily, failing);
  server(undefined, daily);
  await until(hour);
  assert.deepEqual(runs, []);
});

test('a run whose pause would reach into the next run is reported, and that run is punctual', async () => {
  const everyMinute = { pattern: '* * * * *' };
  await downBetween(-500, 35_000, everyMinute);
  server(undefined, everyMinute);
  await until(2 * minute - 1);
  assert.deepEqual([events.sort(), runs[0]?.start], [['05:00 missed', '05:01 ran'], minute]);
});

test('a new process does not cost a server whose clock is a little behind its punctual start', async () => {
  const near = connect();
  const acquire: LockStore['acquire'] = (...request) =>
    pause(elapsed() === 0 ? 500 : 0).then(() => near.acquire(...request));
  server(undefined, { store: { ...near, acquire } });
  await until(1);
  server();
  await until(minute);
  assert.deepEqual([runs.length, runs[0]?.start], [1, 500]);
});

test('a run that was waiting for a group is resumed after the job has left it, however late', async () => {
  await downBetween(-500, 2 * hour);
  await shared.memory.acquire(queuedRecord('import', period), doneToken, day);
  server(undefined, { ...daily, attempts: 1 });
  await until(3 * hour);
  assert.deepEqual(events, ['05:00 ran']);
});

describe('with many jobs', () => {
  /** Schedules jobs on one store, and notes which have begun, and which are reported. */
  function tenants(
    count: number,
    body: () => unknown,
    { pattern = daily.pattern, store: near = connect(), ...options }: Options = {},
  ) {
    const store = { ...near, maxAttemptsInFlight: 2 };
    const [begun, reports] = [[] as number[], [] as unknown[]];
    const work: Body = (_, { time }) => {
      if (+time === five) begun.push(elapsed());
      return body();
    };
    const onError = (error: unknown) => reports.push(error);
    const jobs = Array.from({ length: count }, (_, tenant) =>
      schedule(store, `tenant ${tenant}`, pattern, work, { onError, ...options }),
    );
    return {
      begun,
      reports,
      stop: () => clock.passing(Promise.all(jobs.map((job) => job.stop('1h')))),
    };
  }

  /** Registers the jobs, and starts them again ten seconds after their first run was due. */
  async function restarted(...terms: Parameters<typeof tenants>) {
    const first = tenants(...terms);
    await until(-500);
    await first.stop();
    await until(10_000);
    return tenants(...terms);
  }

  test('only a hundred catch-ups hold their locks at a time on a small pool, and all are done', async () => {
    const { begun, reports } = await restarted(250, () => {});
    await until(minute);
    assert.equal(begun.length, 100);
    await until(3 * minute);
    assert.deepEqual([begun.length, reports], [250, []]);
  });

  test('long bodies hold up no other catch-up', async () => {
    const { begun } = await restarted(150, () => pause(hour));
    await until(2 * minute);
    assert.equal(begun.length, 150);
  });

  test('the limit still holds after an outage', async () => {
    const { begun } = await restarted(250, () => {});
    await until(11_000);
    shared.isDown = true;
    await until(2 * minute);
    shared.isDown = false;
    await until(2 * minute + 55_000);
    assert.equal(begun.length, 100);
    await until(6 * minute);
    assert.equal(begun.length, 250);
  });

  test('jobs whose requests hang do not starve the catch-ups of the others', async () => {
    const near = connect();
    // From just after the audits on, the store answers nothing about every eighth job.
    const hangs = (name: string) =>
      elapsed() > 13_000 && Number(/tenant (\d+)/.exec(name)?.[1]) % 8 === 0;
    const store: LockStore = {
      acquire: (name, ...rest) => (hangs(name) ? never : near.acquire(name, ...rest)),
      extend: (name, ...rest) => (hangs(name) ? never : near.extend(name, ...rest)),
      release: (name, ...rest) => (hangs(name) ? never : near.release(name, ...rest)),
    };
    const { begun } = await restarted(400, () => {}, { store });
    await until(10 * minute);
    assert.equal(begun.length, 350);
  });

  test('a catch-up that finds no room in time is reported', async () => {
    const { begun, reports } = await restarted(150, () => {}, { pattern: '* * * * *' });
    await until(3 * minute);
    assert.deepEqual([begun.length, reports.length], [100, 50]);
  });

  test('a catch-up that waits for its group is resumed after another restart, however late', async () => {
    const terms = [
      2,
      () => pause(10 * minute),
      { concurrency: { group: 'imports', limit: 1 } },
    ] as const;
    const second = await restarted(...terms);
    await until(5 * minute);
    await second.stop();
    await until(2 * hour);
    const third = tenants(...terms);
    await until(3 * hour);
    assert.deepEqual([second.begun.length, third.begun.length, third.reports], [1, 1, []]);
  });
});

describe('job.run in a process that is catching up', () => {
  for (const [setUp, concurrency] of [
    [0],
    [2_000],
    [2_000, { group: 'imports', limit: 1 }],
  ] as const) {
    test(`is not refused ${setUp} ms after the start${concurrency ? ' in a group' : ''}, and stands in for the run`, async () => {
      await downBetween(-500, minute);
      const job = server(undefined, { ...daily, concurrency });
      await clock.advance(setUp);
      for (const _ of 'ab') assert.equal((await clock.passing(job.run())).ran, true);
      await until(hour);
      assert.deepEqual([runs.length, times().includes('05:00:00')], [2, false]);
    });
  }

  test('does not keep the run from being caught up if it fails', async () => {
    await downBetween(-500, minute);
    const job = server(() => runs.length === 1 && failing(), daily);
    await clock.advance(2_000);
    await assert.rejects(clock.passing(job.run()), /no data/);
    await until(hour);
    assert.deepEqual(events, ['05:00 ran']);
  });
});

describe('the registration of a job', () => {
  test('is retried if the store is down at the start', async () => {
    shared.isDown = true;
    void pause(10 * minute).then(() => Object.assign(shared, { isDown: false }));
    await downBetween(20 * minute, hour + minute, { pattern: '0 6 * * *' });
    server(undefined, { pattern: '0 6 * * *' });
    await until(2 * hour);
    assert.deepEqual(events, ['06:00 ran']);
  });

  test('is renewed if the store cannot keep it until the run is due', async () => {
    const forgetful = () => ({ ...daily, store: { ...connect(), maxTtl: 4 * hour } });
    assert.equal(historyLife(forgetful().store), 4 * hour);
    await downBetween(day - 500, day + minute, forgetful());
    server(undefined, forgetful());
    await until(day + hour);
    assert.deepEqual(events, ['05:00 ran']);
  });

  test('does not vouch for a run that the store has forgotten when it is renewed', async () => {
    const forgetful = () => ({ ...daily, store: { ...connect(), maxTtl: hour } });
    void pause(10 * minute).then(() => Object.assign(shared, { memory: new MemoryStore() }));
    await downBetween(40 * minute, 41 * minute, forgetful());
    server(undefined, forgetful());
    await until(2 * hour);
    assert.deepEqual(events, []);
  });

  for (const method of ['extend', 'acquire'] as const) {
    test(`does not delay a stop if \`${method}\` hangs`, async () => {
      const job = server(undefined, {
        pattern: '0 6 * * *',
        store: { ...connect(), [method]: hanging },
      });
      await until(0);
      await clock.passing(job.stop());
      assert.equal(elapsed(), 0);
    });
  }

  for (const [title, options, most] of [
    ['a daily job', {}, 7],
    ['a job with a zone', { timeZone: 'Europe/Berlin' }, 7],
    ['a job with a group', { concurrency: { group: 'imports', limit: 1 } }, 9],
  ] as const) {
    test(`lets ${title} start with ${most} requests at most, and with four once it has run`, async () => {
      const requestsOfStart = async () => {
        const store = connect();
        // The check of the store is made once for all its jobs.
        const other = schedule(store, 'other', '@yearly', () => {}, { catchUp: 0 });
        await clock.advance(1_000);
        shared.requests = 0;
        const job = server(undefined, { pattern: '0 7 * * *', store, ...options });
        await clock.advance(1_000);
        const { requests } = shared;
        await clock.advance(2 * day);
        await clock.passing(Promise.all([job.stop(), other.stop()]));
        return requests;
      };
      assert.deepEqual([await requestsOfStart(), await requestsOfStart()], [most, 4]);
    });
  }
});
