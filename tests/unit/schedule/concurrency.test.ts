/** The option `concurrency`: jobs that share a limit. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { acquire, type Lease, type LockStore } from '../../../src/index.js';
import { enterGroup } from '../../../src/schedule/group.js';
import { schedule } from '../../../src/schedule/index.js';
import { lockJob } from '../../../src/schedule/job-attempt.js';
import { readPlan } from '../../../src/schedule/plan.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { cut } from '../../support/scripted-store.js';
import {
  type Body,
  clock,
  connect,
  elapsed,
  errors,
  failing,
  hanging,
  hour,
  minute,
  type Options,
  outcomes,
  shared,
  until,
  warnings,
  working,
} from './fleet.js';

const two = { group: 'imports', limit: 2 };
const one = { group: 'imports', limit: 1 };
const ignoringSignal = (ms: number) => () => working(ms)({} as Lease);

function connectSharing(): LockStore & { acquireShared: NonNullable<LockStore['acquireShared']> } {
  return {
    ...connect(),
    async acquireShared(...request) {
      shared.requests += 1;
      if (shared.isDown) throw cut;
      return shared.memory.acquireShared(...request);
    },
  };
}

/** A group of jobs, whose names are numbers. Each call of `start` adds a server. */
function group(count: number, body: Body, { pattern = '@hourly', ...options }: Options = {}) {
  const seen = { begun: [] as { name: string; attempt: number; at: number }[], peak: 0 };
  let running = 0;
  const logged =
    (work: Body): Body =>
    async (lease, run) => {
      seen.begun.push({ name: lease.name, attempt: run.attempt, at: elapsed() });
      seen.peak = Math.max(seen.peak, ++running);
      await Promise.try(work, lease, run).finally(() => running--);
    };
  const all = {
    concurrency: two,
    onError: (error: unknown) => errors.push(`${error}`),
    ...options,
  };
  const start = (store: LockStore = connectSharing(), work = body) =>
    Array.from({ length: count }, (_, index) =>
      schedule(store, `${index}`, pattern, logged(work), all),
    );
  return { seen, start };
}

describe('a run that waits for its group', () => {
  test('uses up neither an attempt nor maxHold', async () => {
    const { seen, start } = group(10, working(minute), { attempts: 1, maxHold: '2m' });
    start();
    start();
    await until(5 * minute + 1_000);
    assert.deepEqual([seen.begun.length, seen.peak, errors], [10, 2, []]);
    assert.equal(outcomes.filter((outcome) => outcome === 'ran').length, 10);
  });

  test('ends at once when its job is stopped, and a later process does it', async () => {
    const { seen, start } = group(6, working(minute), { attempts: 1 });
    const jobs = start();
    await until(10_000);
    let stopped = 0;
    for (const job of jobs) void job.stop({ wait: '5m' }).then(() => stopped++);
    await until(10_010);
    assert.equal(stopped, 4);
    await until(10 * minute);
    start();
    await until(20 * minute);
    assert.deepEqual([seen.begun.length, errors, warnings], [6, [], []]);
  });

  test('is taken over within two and a half ttls if its server dies', async () => {
    const { seen, start } = group(1, working(1), { concurrency: one, attempts: 1 });
    const blocker = await acquire(connect(), 'imports');
    const dying = connectSharing();
    const [job] = start(dying);
    await until(1_000);
    start();
    await until(minute);
    Object.assign(dying, { acquire: hanging, extend: hanging, release: hanging });
    void job?.stop();
    await blocker.release();
    await until(minute + 75_000);
    assert.deepEqual([seen.begun.length, errors], [1, []]);
  });

  test('is reported when the next run is due, and a later process does that next run', async () => {
    const { seen, start } = group(1, working(1), { concurrency: one });
    const blocker = await acquire(connect(), 'imports');
    const [job] = start();
    await until(hour + minute);
    assert.equal(errors.length, 1);
    assert.match(`${errors}`, /missed the run 2027-01-01T05:00:00Z.*the group "imports" in time/);
    await Promise.all([job?.stop(), blocker.release()]);
    start();
    await until(hour + 5 * minute);
    assert.equal(seen.begun.length, 1);
  });

  test('outlives its server after a long outage at the due time', async () => {
    const { seen, start } = group(1, working(1), { concurrency: one });
    await acquire(connect(), 'imports', { ttl: '10m', renew: false });
    const [job] = start();
    await until(-1);
    shared.isDown = true;
    await until(2 * minute);
    shared.isDown = false;
    await until(3 * minute);
    await job?.stop();
    start();
    await until(11 * minute);
    assert.equal(seen.begun.length, 1);
  });

  test('reports an outage within two ttls', async () => {
    await acquire(connect(), 'imports');
    group(1, working(1), { concurrency: one }).start();
    await until(minute);
    shared.isDown = true;
    await until(2 * minute + 10_000);
    assert.match(`${errors}`, /cannot start the run 2027-01-01T05:00:00Z/);
  });

  test('goes on after a request for the group has hung', async () => {
    const store = connectSharing();
    const { acquireShared } = store;
    let hangs = 1;
    store.acquireShared = (...request) =>
      hangs-- > 0 ? new Promise(() => {}) : acquireShared(...request);
    const { seen, start } = group(4, working(1_000));
    start(store);
    await until(10_000);
    assert.deepEqual([seen.begun.length, seen.peak, errors], [4, 2, []]);
  });

  test('outlives its server after the store has lost its data', async () => {
    const { seen, start } = group(1, working(1), { concurrency: one });
    await acquire(connect(), 'imports');
    const [job] = start();
    await until(1_000);
    shared.memory = new MemoryStore();
    await acquire(connect(), 'imports', { ttl: '5m', renew: false });
    await until(3 * minute);
    await job?.stop();
    start();
    await until(6 * minute);
    assert.equal(seen.begun.length, 1);
  });

  test('outlives its server if catchUp has made it due', async () => {
    const blocker = await acquire(connect(), 'imports');
    const { seen, start } = group(1, working(1), { concurrency: one, catchUp: '5m' });
    await until(minute);
    const [job] = start();
    await until(10 * minute);
    await Promise.all([job?.stop(), blocker.release()]);
    start();
    await until(11 * minute);
    assert.equal(seen.begun.length, 1);
  });

  test('does not begin while a holder that the store has forgotten is still at work', async () => {
    const { seen, start } = group(2, working(1), { concurrency: one });
    const holder = await acquire(connect(), 'imports');
    start();
    await until(100);
    shared.memory = new MemoryStore();
    await until(7_000);
    assert.deepEqual([holder.held, seen.begun], [true, []]);
    await until(2 * minute);
    assert.deepEqual([seen.begun.length, errors], [2, []]);
  });

  test("leaves the line when the job's lease is lost, and joins it again after the pause", async () => {
    const store = connectSharing();
    const { extend } = store;
    store.extend = async (name, ...rest) =>
      name === '0' && elapsed() < 15_000 ? false : extend(name, ...rest);
    const { seen, start } = group(1, working(1), { concurrency: one });
    const blocker = await acquire(connect(), 'imports');
    start(store);
    await until(2 * minute);
    await blocker.release();
    await until(2 * minute + 2_000);
    assert.deepEqual([seen.begun.length, errors], [1, []]);
  });

  test('leaves no listener on the signals of its job', async () => {
    const plan = readPlan({ store: connectSharing(), name: 'a' }, '@hourly', () => {}, {});
    const lock = (await lockJob(plan, 0)) ?? assert.fail('the lock is held');
    assert.ok(await enterGroup(plan, { name: 'imports', limit: 2 }, lock, Infinity));
    await lock.release();
    assert.deepEqual(getEventListeners(plan.shutdown.stopping, 'abort'), []);
  });

  test('needs no pause after a request for the group has failed', async () => {
    const store = connectSharing();
    const { acquireShared } = store;
    let failures = 3;
    store.acquireShared = (...request) =>
      failures-- > 0 ? Promise.reject(cut) : acquireShared(...request);
    const { seen, start } = group(4, working(1_000));
    start(store);
    await until(10_000);
    assert.deepEqual([seen.begun.length, errors], [4, []]);
  });
});

test('a new job does not do the run that was due before', async () => {
  const { seen, start } = group(1, working(1));
  await until(minute);
  start();
  await until(30 * minute);
  assert.deepEqual([seen.begun, errors], [[], []]);
});

test('an overloaded group takes its jobs in turn', async () => {
  const { seen, start } = group(10, working(25 * minute), { ttl: '10m' });
  start();
  await until(4 * hour);
  assert.equal(new Set(seen.begun.slice(0, 10).map(({ name }) => name)).size, 10);
});

test('the loss of the lease on the group aborts the body, and interrupts the attempt', async () => {
  const endings: unknown[] = [];
  const store = connectSharing();
  const { extend } = store;
  store.extend = async (name, ...rest) =>
    name === 'imports' && endings.length === 0 ? false : extend(name, ...rest);
  const { start } = group(1, async (lease) => {
    await working(minute)(lease);
    endings.push([lease.held, lease.signal.reason?.lock]);
  });
  start(store);
  await until(5 * minute);
  assert.deepEqual(endings, [
    [false, 'imports'],
    [true, undefined],
  ]);
  assert.deepEqual(outcomes, ['lost', 'ran']);
});

describe('a body that has blocked the event loop', () => {
  /** What the body sees right after the block. The lease on the group is never renewed, so it expires first. */
  async function afterBlock(ms: number, options?: Options): Promise<unknown> {
    const store = connectSharing();
    const { extend } = store;
    store.extend = (name, ...rest) =>
      name === 'imports' ? Promise.reject(cut) : extend(name, ...rest);
    let seen: unknown;
    const body: Body = async (lease) => {
      await working(25_000)(lease);
      clock.block(ms);
      const { lock, reason } = Object(lease.signal.reason);
      seen = [lease.held, lease.remaining, lock, reason];
    };
    group(1, body, options).start(store);
    await until(50_000);
    return seen;
  }

  test("sees at once that the group's lease has expired", async () => {
    assert.deepEqual(await afterBlock(6_000), [false, 0, 'imports', 'expired']);
  });

  test('learns that it has exceeded maxHold, even if both leases have expired', async () => {
    assert.deepEqual(await afterBlock(15_000, { maxHold: '39s' }), [false, 0, '0', 'max-hold']);
  });
});

test("a body that has lost the job's lease counts towards the limit until it ends", async () => {
  const store = connectSharing();
  const { extend } = store;
  store.extend = async (name, ...rest) =>
    name === '0' && elapsed() > 5_000 ? false : extend(name, ...rest);
  const { seen, start } = group(3, ignoringSignal(2 * minute), { attempts: 1 });
  start(store);
  await until(10 * minute);
  assert.deepEqual([seen.begun.length, seen.peak], [3, 2]);
  assert.match(errors.join(), /^LeaseLostError: .*The lease on lock "0" is lost/);
});

test('a body that hangs leaves the group after maxHold', async () => {
  const body: Body = ({ name }) => (name === '0' ? hanging() : undefined);
  const { seen, start } = group(2, body, { concurrency: one, attempts: 1, maxHold: '1m' });
  start();
  await until(minute + 1_000);
  assert.deepEqual(
    seen.begun.map(({ at }) => Math.round(at / minute)),
    [0, 1],
  );
});

describe('a server that stands by', () => {
  const settings = {
    'with the default wait': {},
    'with a short wait': { wait: '10s' },
    'if the next run is due soon': { pattern: '45s' },
  };
  for (const [title, options] of Object.entries(settings)) {
    test(`gets the retry after a failure on a broken server, ${title}`, async () => {
      const { start } = group(1, working(1), { attempts: 2, ...options });
      start(connectSharing(), (lease) => working(100)(lease).then(failing));
      start();
      await until(44_000);
      const endings = outcomes.filter((outcome) => outcome === 'failed' || outcome === 'ran');
      assert.deepEqual(endings, ['failed', 'ran']);
    });
  }

  const endings = { succeeded: () => {}, failed: failing };
  for (const [ending, end] of Object.entries(endings)) {
    test(`starts a run on time, if the one before has ${ending} just before`, async () => {
      const body: Body = (lease) => working(hour - 2_000)(lease).then(end);
      const { seen, start } = group(1, body, { attempts: 1 });
      const [first] = start();
      start();
      await until(hour - 1_000);
      await first?.stop();
      await until(hour + 1_000);
      assert.deepEqual(
        seen.begun.map(({ at }) => at),
        [0, hour],
      );
    });
  }
});

test('200 jobs that wait on three servers send as many requests as the manual says', async (t) => {
  // Gives each pause its average length.
  t.mock.method(Math, 'random', () => 0.5);
  const page = readFileSync(new URL('../../../docs/scale.md', import.meta.url), 'utf8');
  const promised = Number(/about (\d+) requests a second/.exec(page)?.[1]);
  const { seen, start } = group(200, working(hour), { concurrency: { ...two, limit: 5 } });
  for (let servers = 0; servers < 3; servers++) start();
  await until(minute);
  shared.requests = 0;
  await until(3 * minute);
  assert.equal(seen.begun.length, 5);
  const rate = shared.requests / 120;
  assert.ok(rate > 0.85 * promised && rate < 1.1 * promised, `${rate} a second`);
});

test('job.run says "held" while the group is full, and counts no attempt', async () => {
  const time = '2027-01-01T04:00:00Z';
  const { seen, start } = group(3, working(100));
  const jobs = start();
  const calls = jobs.map((job) => job.run(time));
  await until(-500);
  assert.deepEqual((await Promise.all(calls)).at(-1), { ran: false, reason: 'held' });
  void jobs[2]?.run(time);
  await until(-100);
  assert.deepEqual(seen.begun.at(-1), { name: '2', attempt: 1, at: -500 });
});

test('the warning about a failure says that the retry may have to wait', async () => {
  group(1, failing, { attempts: 2, onError: undefined }).start();
  await until(1_000);
  assert.match(`${warnings}`, /next attempt in about \d+ s at the earliest/);
});

test('an invalid group is refused before any request', () => {
  const refuses = (given: unknown, message: RegExp, store: LockStore = connectSharing()) =>
    assert.throws(
      () => schedule(store, 'a', '@hourly', () => {}, { concurrency: given as never }),
      message,
    );
  refuses(two, /TypeError: concurrency.limit of job "a" must be 1.*cannot share locks/, connect());
  refuses(two, /TypeError: concurrency.limit .*cannot count/, {
    ...connectSharing(),
    limits: 'unlimited',
  });
  for (const given of [5, null, 'imports']) refuses(given, /TypeError: concurrency of.*such as/);
  for (const group of [undefined, '', 5])
    refuses({ group, limit: 5 }, /TypeError: concurrency.group/);
  refuses({ group: '\0', limit: 2 }, /TypeError.*NUL/);
  refuses({ group: 'b'.repeat(2_000_000), limit: 2 }, /RangeError/);
  refuses({ group: 'a', limit: 2 }, /TypeError.*differ from the job's name/);
  for (const limit of [undefined, '5'])
    refuses({ group: 'b', limit }, /TypeError: concurrency.limit/);
  for (const limit of [0, 1.5, NaN])
    refuses({ group: 'b', limit }, /RangeError: concurrency.limit/);
  refuses(
    { key: 'b', limit: 2 },
    /Unknown option "key" of concurrency of job "a": it takes group, limit/,
  );
  assert.equal(shared.requests, 0);
});
