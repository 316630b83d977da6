/** Three processes schedule an import. Whatever fails, it completes once, and never runs twice at the same time. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { describe, test } from 'node:test';
import { Client } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { type OwnServer, startMemcached, startRedis } from '../../support/servers.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';

type Server = OwnServer & { url: string };

/** The processes, and what they report about the present job. */
class Fleet {
  readonly server: Server;
  readonly workers = new Set<ChildProcess>();
  log: { what: string; at: number; worker: ChildProcess }[] = [];
  #job = { name: '', pattern: '' };

  constructor(server: Server) {
    this.server = server;
  }

  async add(): Promise<ChildProcess> {
    const worker = startWorker(new URL('workers/server.ts', import.meta.url), this.server.url);
    this.workers.add(worker);
    await nextMessage(worker);
    return worker.on('message', (report: { name: string; what: string; at: number }) => {
      if (report.name !== this.#job.name) return;
      this.log.push({ ...report, worker });
      // Only the first body waits for the test.
      if (report.what === 'start' && this.told('start').length > 1) worker.send('finish');
    });
  }

  async schedule(name: string): Promise<void> {
    while (this.workers.size < 3) await this.add();
    const due = new Date(Date.now() + 1_200);
    this.log = [];
    this.#job = {
      name,
      pattern: `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`,
    };
    // On a busy machine, the order may arrive after the due time.
    for (const worker of this.workers) worker.send({ ...this.#job, catchUp: '1h' });
  }

  told(...whats: string[]): ChildProcess[] {
    return this.log.filter(({ what }) => whats.includes(what)).map(({ worker }) => worker);
  }

  allTell(...whats: string[]): Promise<void> {
    const isTold = () => [...this.workers].every((worker) => this.told(...whats).includes(worker));
    return eventually(`all report ${whats}`, isTold, 90_000);
  }

  /** The process that runs the body, once the others stand by. */
  async runner(): Promise<ChildProcess> {
    await eventually('the body starts', () => this.told('start').length > 0, 90_000);
    await this.allTell('start', 'refused');
    return this.told('start')[0] as ChildProcess;
  }

  killStandby(worker: ChildProcess): void {
    worker.kill('SIGKILL');
    this.workers.delete(worker);
  }

  kill(worker: ChildProcess): void {
    this.killStandby(worker);
    this.log.push({ what: 'end', at: Number(process.hrtime.bigint()), worker });
  }

  /** Adds a process that starts after the due time, with the default options. */
  async join(): Promise<void> {
    (await this.add()).send(this.#job);
  }

  async replace(worker: ChildProcess): Promise<void> {
    await this.join();
    worker.kill('SIGTERM');
    assert.equal(await ended(worker), 0);
    this.workers.delete(worker);
  }
}

interface Failure {
  /** How often the body starts. Default: twice. */
  readonly starts?: number;
  readonly isDownWhenDue?: boolean;
  during(runner: ChildProcess, fleet: Fleet): unknown;
}

const ofProcesses: Record<string, Failure> = {
  'nothing fails': { starts: 1, during: (runner) => runner.send('finish') },
  'the job throws': { during: (runner) => runner.send('throw') },
  'a rolling deployment': {
    async during(runner, fleet) {
      for (const worker of new Set([runner, ...fleet.workers])) await fleet.replace(worker);
    },
  },
  'the runner is killed': { during: (runner, fleet) => fleet.kill(runner) },
  'all servers are killed, and one is started again': {
    during(runner, fleet) {
      for (const worker of fleet.workers) if (worker !== runner) fleet.killStandby(worker);
      fleet.kill(runner);
      return fleet.join();
    },
  },
};

const ofStore: Record<string, Failure> = {
  'the store freezes beyond the ttl': {
    async during(_, fleet) {
      await fleet.server.freeze();
      await eventually('the body stops', () => fleet.told('end').length > 0, 90_000);
      await fleet.server.thaw();
    },
  },
  'the store is down when the run is due': {
    starts: 1,
    isDownWhenDue: true,
    during: (runner) => runner.send('finish'),
  },
  'the store restarts empty': {
    async during(_, { server }) {
      if (server.url.startsWith('postgres')) {
        const client = new Client(server.url);
        await client.connect();
        await client.query('TRUNCATE dlock_locks').finally(() => client.end());
      }
      await server.restart();
    },
  },
  'runner and store die together': {
    async during(runner, fleet) {
      fleet.kill(runner);
      await fleet.server.restart();
    },
  },
};

async function survive(
  fleet: Fleet,
  name: string,
  { starts = 2, isDownWhenDue, during }: Failure,
): Promise<void> {
  if (isDownWhenDue) await fleet.server.kill();
  await fleet.schedule(name);
  if (isDownWhenDue) await fleet.allTell('store-error').then(() => fleet.server.restart());
  await during(await fleet.runner(), fleet);
  await eventually('the run succeeds', () => fleet.told('ran').length > 0, 90_000);
  // A process that has joined after the success reports nothing.
  const hasEnded = (worker: ChildProcess) =>
    !fleet.workers.has(worker) || fleet.told('ran', 'done', 'failed').includes(worker);
  await eventually('all others end', () => fleet.told('refused', 'start').every(hasEnded), 90_000);
  const story = fleet.log.sort((a, b) => a.at - b.at).map(({ what }) => what);
  // A deployment may interrupt the second body, too.
  const isStopped = (worker: ChildProcess) => fleet.told('stopped').includes(worker);
  const count = starts + fleet.told('start').slice(1).filter(isStopped).length;
  const expected = [...Array(count).fill(['start', 'end']).flat(), 'ran'];
  assert.deepEqual(
    story.filter((what) => expected.includes(what)),
    expected,
  );
}

const starters: Record<string, () => Promise<Server>> = {
  Redis: startRedis,
  Memcached: () =>
    startMemcached().then((server) => ({ ...server, url: `memcached://${server.address}` })),
  PostgreSQL: startPostgres,
};

describe('a scheduled import completes once', { concurrency: true }, () => {
  for (const [kind, start] of Object.entries(starters)) {
    for (const [what, failures] of Object.entries({
      processes: ofProcesses,
      'the store': ofStore,
    })) {
      test(`${kind}, with failures of ${what}`, async (t) => {
        await using server = await start();
        const fleet = new Fleet(server);
        for (const [name, failure] of Object.entries(failures))
          await t.test(name, () => survive(fleet, name, failure));
        for (const worker of fleet.workers) fleet.kill(worker);
      });
    }
  }
});
