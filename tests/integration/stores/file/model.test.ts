/**
 * Random operations and sweeps on one directory, by several stores and by several processes.
 *
 * - DLOCK_FILE_OPERATIONS: the number of operations
 * - DLOCK_FILE_SECONDS: how long the processes run at least
 */
import assert from 'node:assert/strict';
import fs, { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { FileStore } from 'dlock-js/file';
import { type Clock, clock, useClock } from '../../../../src/base/time/clock.js';
import { sweep } from '../../../../src/stores/file/sweep.js';
import { day, withWallClock } from '../../../support/wall-clock.js';
import { ended, startWorker } from '../../../support/workers.js';

const operations = Number(process.env.DLOCK_FILE_OPERATIONS ?? 4_000);
const duration = 1_000 * Number(process.env.DLOCK_FILE_SECONDS ?? 3);

const root = await mkdtemp(join(tmpdir(), 'dlock-model-'));
const alive = setInterval(() => {}, 60_000);
after(async () => {
  clearInterval(alive);
  await rm(root, { recursive: true, maxRetries: 10 });
});

/** The state of a lock as its callers know it. Checks that it has one holder at most, and that its fences grow. */
class Model {
  #holder: { token: string; end: number } | undefined;
  /** The largest fence that a caller got. */
  #fence = 0;
  readonly #fences = new Set<number>();

  get lastFence(): number {
    return this.#fence;
  }

  /** @param asked the time of the request, and the last fence then. The ttl counts from that time or later. */
  granted(token: string, fence: number, asked: { at: number; lastFence: number }, ttl: number) {
    assert.ok(fence > asked.lastFence, `fence ${fence} after ${asked.lastFence}`);
    assert.ok(!this.#fences.has(fence), `fence ${fence} twice`);
    this.#fences.add(fence);
    this.#fence = Math.max(this.#fence, fence);
    this.#holds({ token, end: asked.at + ttl });
  }

  /** Until the answer arrives, the lease may have its old end or the new one. Assume the earlier one. */
  asksToExtend(token: string, end: number) {
    if (this.#holder?.token === token) this.#holder.end = Math.min(this.#holder.end, end);
  }

  extended(token: string, end: number) {
    if (this.#holder?.token === token) this.#holder.end = end;
    else this.#holds({ token, end });
  }

  /** From now on another token may hold the lock. */
  leaves(token: string) {
    if (this.#holder?.token === token) this.#holder = undefined;
  }

  /** Ignores an answer that arrives after the lease has expired. */
  #holds(holder: { token: string; end: number }) {
    const now = clock.wall();
    if (holder.end <= now) return;
    assert.ok(!this.#holder || this.#holder.end <= now, 'two tokens hold the lock');
    this.#holder = holder;
  }
}

/** Counts the directories that are deleted from now on. */
function countRemovals(): () => number {
  const { rmdir } = fs;
  let removals = 0;
  fs.rmdir = async (...args) => {
    await rmdir(...args);
    removals += 1;
  };
  syncBuiltinESMExports();
  return () => removals;
}

test(`file: ${operations} random operations of 4 stores, and sweeps: one holder at most, and growing fences`, async (t) => {
  const pick = <T>(choices: readonly T[]) =>
    choices[Math.floor(Math.random() * choices.length)] as T;
  const directory = join(root, 'model');
  const stores = Array.from({ length: 4 }, () => new FileStore(directory, { timeout: 60_000 }));
  const locks = Array.from({ length: 60 }, (_, index) => ({
    name: index % 2 ? `${index}` : `An odd name, ${index}`,
    model: new Model(),
  }));
  let sweeps = 0;
  /** Half of the operations use a few locks, which change with each sweep. */
  const pickLock = () =>
    pick(Math.random() < 0.5 ? locks : locks.slice(sweeps % 50, (sweeps % 50) + 6));

  const real = clock;
  let ahead = 0;
  const setTimer: Clock['setTimer'] = (callback, ms, kind) =>
    kind === 'idle' ? setImmediate(callback) : real.setTimer(callback, ms);
  useClock({ ...real, wall: () => real.wall() + ahead, setTimer });

  let done = 0;
  let grants = 0;
  const removals = countRemovals();
  /** Acquires, extends and releases locks. Several of these run at the same time. */
  async function useLocks() {
    while (done < operations) {
      const { name, model } = pickLock();
      const store = pick(stores);
      const token = `token${done++}`;
      const ttl = pick([50, 1_000, 60_000, day / 2]);
      const asked = { at: Math.floor(clock.wall()), lastFence: model.lastFence };
      const attempt = await store.acquire(name, token, ttl);
      if (!attempt.granted) continue;
      grants += 1;
      model.granted(token, Number(attempt.fence), asked, ttl);
      for (let rounds = Math.floor(Math.random() * 3); rounds > 0; rounds--) {
        done += 1;
        const at = Math.floor(clock.wall());
        model.asksToExtend(token, at + ttl);
        if (!(await pick(stores).extend(name, token, ttl))) break;
        model.extended(token, at + ttl);
      }
      if (Math.random() < 0.2) continue;
      done += 1;
      model.leaves(token);
      await pick(stores).release(name, token);
    }
  }

  /** Advances the clock by up to two days, and sweeps, while the others run. */
  async function sweepDaily() {
    while (done < operations) {
      ahead += pick([10, 1_000, 3_600_000, day / 2, day, 2 * day]);
      await Promise.all(
        Array.from({ length: Math.ceil(Math.random() * 3) }, () => sweep(directory)),
      );
      sweeps += 1;
    }
  }

  await stores[0]?.acquire('first', 'first', 1);
  try {
    await Promise.all([sweepDaily(), ...Array.from({ length: 8 }, useLocks)]);
    t.diagnostic(`${grants} grants, ${sweeps} sweeps, ${removals()} removals`);
    assert.ok(
      grants > operations / 20 && removals() > operations / 200,
      'enough locks were granted and swept',
    );

    ahead += 4 * day;
    await sweep(directory);
    assert.deepEqual(await readdir(directory), []);
  } finally {
    done = operations;
    useClock(real);
  }
});

test('file: 6 processes with days of 20 ms, killed and stopped: one holder at most, and growing fences', async (t) => {
  const [locks, logs] = [join(root, 'locks'), join(root, 'logs')];
  await mkdir(locks, { mode: 0o700 });
  await mkdir(logs);
  const worker = new URL('./workers/file-days.ts', import.meta.url);
  const start = Date.now();
  const workers = Array.from({ length: 6 }, () =>
    startWorker(worker, locks, logs, '20', `${start}`),
  );
  t.after(() => workers.map((each) => each.kill('SIGKILL')));
  const counts = { grants: 0, removals: 0 };
  for (const each of workers) each.on('message', (event: keyof typeof counts) => counts[event]++);
  const endings = Promise.all(workers.map(ended));
  // Stops each of four processes for some days, and kills the other two on the way.
  for (
    let round = 0;
    Date.now() < start + duration || counts.grants < 150 || counts.removals < 30;
    round++
  ) {
    assert.ok(
      workers.every(({ exitCode }) => exitCode === null),
      'a process has failed',
    );
    await sleep(300);
    workers[round % 4]?.kill('SIGSTOP');
    await sleep(100);
    if (counts.grants >= 50) workers[4]?.kill('SIGKILL');
    if (counts.grants >= 100) workers[5]?.kill('SIGKILL');
    workers[round % 4]?.kill('SIGCONT');
  }
  for (const each of workers.slice(0, 4)) each.send('stop');
  assert.deepEqual(await endings, [0, 0, 0, 0, 'SIGKILL', 'SIGKILL']);

  for (const log of await readdir(logs)) {
    let last = 0;
    const written = (await readFile(join(logs, log), 'utf8')).split('\n').slice(0, -1);
    for (const [index, line] of written.entries()) {
      const [number, fence] = line.split(' ').map(Number);
      assert.equal(number, index + 1, `${log}: two processes wrote at the same time`);
      assert.ok(Number(fence) > last, `${log}: fence ${fence} after ${last}`);
      last = Number(fence);
    }
  }

  await withWallClock(1e7 * day, () => sweep(locks));
  assert.deepEqual(await readdir(locks), []);
});
