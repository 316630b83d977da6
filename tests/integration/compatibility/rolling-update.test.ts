/** The last release runs beside today's code on every store, as it does while a fleet is updated or rolled back. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { OpenedStore } from 'dlock-js/open';
import { eventually } from '../../../src/testing/fixture.js';
import { everyStore, type RunningStore, stores } from '../../support/every-store.js';
import {
  buildLastRelease,
  buildLibrary,
  type Library,
  whyNotReleased,
} from '../../support/released.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { ended, startWorker } from '../../support/workers.js';
import { testTwoVersions } from './two-versions.js';

const [released, current] = [await buildLastRelease(), await buildLibrary()];
const builds = { old: released ?? current, new: current };
const [older, newer]: [Library, Library] = [await import(builds.old), await import(builds.new)];

/** Processes of rolling-worker.ts that share a store and a log. */
class Fleet {
  readonly #url: string;
  readonly #logFile = join(temporaryDirectory(), 'log');
  readonly #workers = new Map<string, ChildProcess>();

  constructor(url: string) {
    this.#url = url;
  }

  logged(...events: string[]) {
    const lines = readFileSync(this.#logFile, { encoding: 'utf8', flag: 'a+' }).split('\n');
    const entries = lines
      .map((line) => line.split(' '))
      .map(([event = '', id, value]) => ({ event, id, value }));
    return entries.filter(({ event }) => events.includes(event));
  }

  start(version: keyof typeof builds, id: string): void {
    const program = new URL('rolling-worker.ts', import.meta.url);
    this.#workers.set(id, startWorker(program, builds[version], this.#url, this.#logFile, id));
  }

  async end(id: string, order: 'stop' | 'die'): Promise<void> {
    const worker = this.#workers.get(id) as ChildProcess;
    worker.send(order);
    assert.equal(await ended(worker), order === 'die' ? 'SIGKILL' : 0);
    this.#workers.delete(id);
  }

  /** Waits until each process has had three more turns, and the job has then run once more. */
  async makesProgress(): Promise<void> {
    const turns = this.logged('leave').length;
    for (const id of this.#workers.keys()) {
      const ownTurns = () =>
        this.logged('leave')
          .slice(turns)
          .filter((turn) => turn.id === id);
      await eventually(`process ${id} gets turns`, () => ownTurns().length >= 3, 90_000);
    }
    const runs = this.logged('run').length;
    await eventually('the job runs', () => this.logged('run').length > runs, 90_000);
  }

  [Symbol.dispose](): void {
    for (const worker of this.#workers.values()) worker.kill('SIGKILL');
  }
}

describe('a rolling update', { skip: !released && whyNotReleased, concurrency: 2 }, () => {
  for (const kind of everyStore) {
    describe(kind.kind, { skip: kind.skip ?? false, concurrency: 1 }, () => {
      let running: RunningStore;
      const opened: OpenedStore[] = [];
      const open = async ({ openStore }: Library) => {
        const store = await openStore(running.url);
        opened.push(store);
        return store;
      };
      before(async () => {
        running = await kind.start();
      });
      after(async () => {
        await Promise.all(opened.map((store) => store.close()));
        await running[Symbol.asyncDispose]();
      });

      // This case comes first, so that the last release creates the tables.
      test('the lock has one holder and no run repeats, while processes are replaced and rolled back', async () => {
        using fleet = new Fleet(running.url);
        fleet.start('old', 'a');
        fleet.start('old', 'b');
        await fleet.makesProgress();
        fleet.start('new', 'c');
        await fleet.end('a', 'stop');
        await fleet.makesProgress();
        fleet.start('new', 'd');
        await fleet.end('b', 'die');
        await fleet.makesProgress();
        fleet.start('old', 'e');
        await fleet.makesProgress();
        await Promise.all(['c', 'd', 'e'].map((id) => fleet.end(id, 'stop')));

        const entries = fleet.logged('enter');
        const withoutOverlap = entries.flatMap((entry) => [entry, { ...entry, event: 'leave' }]);
        assert.deepEqual(fleet.logged('enter', 'leave'), withoutOverlap);
        const fences = entries.map(({ value }) => Number(value));
        if (kind.hasFences)
          assert.deepEqual(
            fences,
            [...new Set(fences)].sort((a, b) => a - b),
          );
        const periods = fleet.logged('run').map(({ value }) => value);
        assert.deepEqual(periods, [...new Set(periods)]);
      });

      const abilities = { ...kind, keepsOrder: kind !== stores.quorum };
      describe('the last release acts first', () =>
        testTwoVersions(abilities, [older, newer], open));
      describe('today’s code acts first', () => testTwoVersions(abilities, [newer, older], open));
    });
  }
});
