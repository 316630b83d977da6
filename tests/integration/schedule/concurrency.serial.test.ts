/**
 * An import for each tenant, and at most five at a time, in real processes on each store that can count holders. The
 * file runs alone: its workers keep all cores busy when they start, and none of them may lose a lease.
 */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { openStore } from 'dlock-js/open';
import { schedule } from 'dlock-js/schedule';
import { eventually } from '../../../src/testing/fixture.js';
import { everyStore, stores } from '../../support/every-store.js';
import { ended, startWorker } from '../../support/workers.js';
import { edited, Project, shown } from '../docs/reader.js';
import type { Order, Report } from './workers/tenants.js';

const limit = 5;
const patience = 180_000;

/** A daily pattern that is due in so many milliseconds. */
function dueIn(ms: number): string {
  const due = new Date(Date.now() + ms);
  return `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
}

class Fleet {
  readonly workers = new Set<ChildProcess>();
  readonly reports: Report[] = [];
  /** The imports that have begun, and may not finish yet. */
  readonly running = new Map<string, ChildProcess>();
  peak = 0;
  #isOpen = false;

  add(url: string, order: Order): ChildProcess {
    const file = new URL('workers/tenants.ts', import.meta.url);
    const worker = startWorker(file, url, JSON.stringify(order));
    this.workers.add(worker);
    return worker.on('message', (report: Report) => {
      this.reports.push(report);
      if (report.what === 'finished') this.running.delete(report.name);
      if (report.what !== 'began') return;
      this.peak = Math.max(this.peak, this.running.set(report.name, worker).size);
      if (this.#isOpen) this.letAllFinish();
    });
  }

  names(what: Report['what']): string[] {
    return this.reports.filter((report) => report.what === what).map(({ name }) => name);
  }

  isFull(): Promise<void> {
    return eventually('five imports run', () => this.running.size >= limit, patience);
  }

  /** Returns the imports that were running there. */
  signal(worker: ChildProcess, signal: 'SIGTERM' | 'SIGKILL'): string[] {
    const names = [...this.running.keys()].filter((name) => this.running.get(name) === worker);
    for (const name of names) this.running.delete(name);
    worker.kill(signal);
    return names;
  }

  letAllFinish(): void {
    this.#isOpen = true;
    for (const [name, worker] of this.running) worker.send(name);
    this.running.clear();
  }

  [Symbol.dispose](): void {
    for (const worker of this.workers) worker.kill('SIGKILL');
  }
}

describe('a deployment and a kill lose no import that was waiting', { concurrency: true }, () => {
  for (const store of everyStore.filter(({ canCount }) => canCount)) {
    const tenants = store === stores.postgres ? 200 : 20;
    test(`${store.kind}, with ${tenants} tenants`, { skip: store.skip }, async () => {
      await using servers = await store.start();
      using fleet = new Fleet();
      const order = { tenants, pattern: dueIn(0) };
      // With `catchUp`, the run becomes due on the first two servers, however slowly they start.
      const old = [0, 1].map(() => fleet.add(servers.url, { ...order, catchUp: '1h' }));
      await fleet.isFull();
      await eventually('all wait', () => new Set(fleet.names('locked')).size === tenants, patience);
      await eventually('both handle SIGTERM', () => fleet.names('ready').length === 2, patience);

      for (const worker of old) fleet.signal(worker, 'SIGTERM');
      assert.deepEqual(await Promise.all(old.map(ended)), [0, 0]);
      for (const _ of old) fleet.add(servers.url, order);
      await fleet.isFull();

      const [victim] = fleet.running.values();
      const killed = fleet.signal(victim as ChildProcess, 'SIGKILL');
      fleet.letAllFinish();
      const areDone = () => fleet.names('finished').length === tenants - killed.length;
      await eventually('all other imports finish', areDone, patience);

      const begun = fleet.names('began');
      assert.deepEqual([begun.length, new Set(begun).size, fleet.peak], [tenants, tenants, limit]);
      const errors = fleet.reports.filter(({ name, error }) => error && !killed.includes(name));
      assert.deepEqual(errors, []);
    });
  }

  test('the program in docs/jobs.md imports each tenant, and ends on SIGTERM', async () => {
    await using servers = await stores.redis.start();
    using project = new Project({ DLOCK_STORE: servers.url });
    const program = shown('docs/jobs.md', 'js').find((code) => code.includes('concurrency')) ?? '';
    const dueNow = edited(program, "'@hourly'", `'${dueIn(0)}'`);
    await project.save(
      'tenants.mjs',
      edited(dueNow, 'concurrency:', "catchUp: '1h', concurrency:"),
    );
    const worker = project.start('tenants.mjs');
    await worker.prints(200);
    await worker.ends('SIGTERM');
    assert.equal(new Set(worker.printed().trim().split('\n')).size, 200);
    assert.equal(worker.logged(), '');
  });
});

describe('a store that cannot count holders keeps only a limit of 1', { concurrency: true }, () => {
  for (const { kind, start } of everyStore.filter(({ canCount }) => !canCount)) {
    test(kind, async () => {
      await using servers = await start();
      await using store = await openStore(servers.url, { ttl: '10s' });
      const pattern = dueIn(0);
      const seen = { running: 0, peak: 0, finished: 0 };
      const work = async () => {
        seen.peak = Math.max(seen.peak, ++seen.running);
        await sleep(200);
        seen.running -= 1;
        seen.finished += 1;
      };
      const scheduleWith = (name: string, limit: number) =>
        schedule(store, name, pattern, work, {
          concurrency: { group: 'imports', limit },
          catchUp: '1h',
        });
      assert.throws(() => scheduleWith('a', limit), /^TypeError: concurrency.limit/);

      await using jobs = new AsyncDisposableStack();
      for (const name of ['a', 'b', 'c']) jobs.use(scheduleWith(name, 1));
      await eventually('all imports finish', () => seen.finished === 3, patience);
      assert.equal(seen.peak, 1);
    });
  }
});
