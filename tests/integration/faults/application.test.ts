/**
 * A whole process comes through an outage, on every client: it does not crash, never hears "held", runs its jobs again,
 * and exits by itself. No other process takes its locks.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { schema } from 'dlock-js/postgres';
import { Client as PgClient } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { type RunningStore, type StoreKind, stores } from '../../support/every-store.js';
import { type Link, startProxy, type TcpProxy } from '../../support/proxy/proxy.js';
import { forkWorker } from '../../support/workers.js';
import { clients } from './application-clients.js';
import type { Report } from './workers/application.js';

const jobs = 8;
const limit = 90_000;

/** The way from the process to all its servers. */
class Network implements AsyncDisposable {
  readonly #proxies: TcpProxy[] = [];
  /** The sides whose bytes are held back, and those bytes. */
  #frozen: readonly ('client' | 'server')[] = [];
  readonly #heldBack: (() => void)[] = [];

  /** Resolves to the URL by which the process reaches the store. */
  async listen({ url, servers }: RunningStore): Promise<string> {
    // Otherwise MongoDB's client would find the server's own address.
    let proxied = url.replace(/replicaSet=\w+/, 'directConnection=true');
    for (const { port } of servers) {
      const proxy = await startProxy(port, (link) => this.#carry(link));
      this.#proxies.push(proxy);
      proxied = proxied.replace(`:${port}`, `:${proxy.port}`);
    }
    return proxied;
  }

  freeze(...senders: ('client' | 'server')[]): void {
    this.#frozen = senders;
  }

  all(action: 'cut' | 'refuse' | 'accept'): void {
    for (const proxy of this.#proxies) proxy[action]();
  }

  heal(): void {
    this.#frozen = [];
    for (const write of this.#heldBack.splice(0)) write();
    this.all('accept');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.#proxies) await proxy[Symbol.asyncDispose]();
  }

  #carry({ client, server, cut }: Link): void {
    for (const [side, from, to] of [
      ['client', client, server],
      ['server', server, client],
    ] as const) {
      // The bytes of a connection that its client has given up are lost. If they arrived much later, they could take a
      // lock after its last release, which docs/guarantees.md allows.
      const pass = (step: () => void) =>
        this.#frozen.includes(side)
          ? this.#heldBack.push(() => (client.closed ? cut() : step()))
          : step();
      from.on('data', (bytes: Buffer) => pass(() => to.write(bytes)));
      from.once('close', () => pass(() => to.end()));
    }
  }
}

class Application implements Disposable {
  readonly #process;
  /** The outcomes since the last call of `untilEachJobHas`. */
  #reports: Report[] = [];
  #stderr = '';
  #held = 0;

  constructor(client: string, url: string) {
    const file = new URL('workers/application.ts', import.meta.url);
    this.#process = forkWorker(file, [client, url, randomUUID(), `${jobs}`], {
      execArgv: ['--no-warnings'],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#process.stderr?.on('data', (text) => (this.#stderr += text));
    this.#process.on('message', (report: Report) => {
      this.#reports.push(report);
      if (report.outcome === 'held') this.#held += 1;
    });
  }

  async untilEachJobHas(outcome: Report['outcome'], times = 1): Promise<void> {
    this.#reports = [];
    const hasEnough = (_: unknown, job: number) =>
      this.#reports.filter((each) => each.job === job && each.outcome === outcome).length >= times;
    await eventually(
      `each job has the outcome "${outcome}"`,
      () => {
        assert.ok(!this.#hasExited, `the process has crashed: ${this.#stderr}`);
        return Array.from({ length: jobs }).every(hasEnough);
      },
      limit,
    );
  }

  async shutDown(): Promise<void> {
    this.#process.send('stop');
    await eventually('the process exits', () => this.#hasExited, limit);
    assert.equal(this.#process.exitCode, 0, this.#stderr);
    assert.equal(this.#held, 0, 'calls that were told "held"');
  }

  get #hasExited(): boolean {
    return (this.#process.exitCode ?? this.#process.signalCode) !== null;
  }

  [Symbol.dispose](): void {
    this.#process.kill('SIGKILL');
  }
}

/** After two failures of each job, requests have timed out, and the background releases have long pauses. */
const untilFailing = (application: Application) => application.untilEachJobHas('failed', 2);

const outages: Record<string, (network: Network, application: Application) => Promise<void>> = {
  async 'connections are refused'(network, application) {
    network.all('refuse');
    await untilFailing(application);
  },
  async 'replies are lost'(network, application) {
    network.freeze('server');
    await untilFailing(application);
    network.all('cut');
  },
  async 'everything arrives late'(network, application) {
    network.freeze('client', 'server');
    await untilFailing(application);
  },
  async 'connections end five times a second'(network) {
    let cuts = 0;
    const timer = setInterval(() => {
      network.all('cut');
      cuts += 1;
    }, 200);
    await eventually('they have ended 15 times', () => cuts >= 15).finally(() =>
      clearInterval(timer),
    );
  },
};

async function createTables({ url }: RunningStore): Promise<void> {
  for (const connectionString of url.split(',').filter((each) => each.startsWith('postgres:'))) {
    const client = new PgClient({ connectionString });
    await client.connect();
    await client.query(schema()).finally(() => client.end());
  }
}

const due = Object.entries(clients).filter(
  ([, { isUsual }]) => isUsual || process.env.DLOCK_ALL_CASES,
);

for (const [name, { server }] of due) {
  const { skip = false, start }: StoreKind = stores[server];
  describe(name, { skip, concurrency: true }, () => {
    let running: RunningStore;
    before(async () => {
      running = await start();
      await createTables(running);
    });
    after(() => running[Symbol.asyncDispose]());

    for (const [what, outage] of Object.entries(outages)) {
      test(`${what}: the jobs run again, and the process exits`, async () => {
        await using network = new Network();
        using application = new Application(name, await network.listen(running));
        await application.untilEachJobHas('ran');
        await outage(network, application);
        network.heal();
        await application.untilEachJobHas('ran', 3);
        await application.shutDown();
      });
    }

    test('the server stays away: the process exits', async () => {
      await using network = new Network();
      using application = new Application(name, await network.listen(running));
      await application.untilEachJobHas('ran');
      network.all('refuse');
      await untilFailing(application);
      await application.shutDown();
    });
  });
}
