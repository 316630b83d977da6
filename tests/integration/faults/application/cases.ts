/**
 * A whole process comes through an outage, on every client: it does not crash, never hears "held", runs its jobs again,
 * and exits by itself. No other process takes its locks.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { schema } from 'dlock-js/postgres';
import { Client as PgClient } from 'pg';
import { eventually } from '../../../../src/testing/fixture.js';
import { type RunningStore, type StoreKind, stores } from '../../../support/every-store.js';
import { masterOf } from '../../../support/servers/cluster.js';
import { type Client, clients } from './clients.js';
import { Network } from './network.js';
import { Application, allJobs, assertWaiterExits } from './process.js';
import { topologies } from './topologies.js';

/** After two failures of each job, requests have timed out, and the background releases have long pauses. */
const untilFailing = (application: Application) => application.untilEachJobHas('failed', 2);

const outages = {
  async 'connections are refused'(network, application) {
    network.all('refuse');
    await untilFailing(application);
  },
  async 'replies are lost'(network, application) {
    network.freeze('server');
    await untilFailing(application);
    network.all('cut');
  },
  async 'nothing moves'(network, application) {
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
} satisfies Record<string, (network: Network, application: Application) => Promise<void>>;

async function createTables({ url }: RunningStore): Promise<void> {
  for (const connectionString of url.split(',').filter((each) => each.startsWith('postgres:'))) {
    const client = new PgClient({ connectionString });
    await client.connect();
    await client.query(schema()).finally(() => client.end());
  }
}

export function testClients(group: Client['group']): void {
  for (const [name, client] of Object.entries(clients)) {
    if (client.group === group) testClient(name, client);
  }
}

function testClient(name: string, { server, group }: Client): void {
  const kinds = { ...stores, ...topologies };
  const { skip = false, start }: Pick<StoreKind, 'skip' | 'start'> = kinds[server];
  describe(name, { skip, concurrency: true }, () => {
    let running: RunningStore;
    before(async () => {
      running = await start();
      await createTables(running);
    });
    after(() => running[Symbol.asyncDispose]());

    // In a quorum, each failed attempt may hold a vote. Dlock releases at most 20 at once for all locks together. Eight
    // jobs can leave more, and docs/guarantees.md then allows "held".
    const jobCount = server === 'quorum' ? 2 : allJobs.length;
    for (const [what, outage] of Object.entries(outages)) {
      test(`${what}: the jobs run again, and the process exits`, async () => {
        await using network = new Network();
        using application = new Application(name, await network.listen(running), { jobCount });
        await application.untilEachJobHas('ran');
        await outage(network, application);
        network.heal();
        await application.untilEachJobHas('ran', 3);
        await application.shutDown();
      });
    }

    for (const what of ['connections are refused', 'nothing moves'] as const) {
      test(`${what} for good: the process exits`, async () => {
        await using network = new Network();
        using application = new Application(name, await network.listen(running));
        await application.untilEachJobHas('ran');
        await outages[what](network, application);
        await application.shutDown();
      });
    }

    if (group === 'topologies') testSilenceAsWaitBegins(name, () => running);
    if (server === 'cluster') testFrozenMaster(name, () => running);
  });
}

/** A wait opens further connections, to be woken. */
function testSilenceAsWaitBegins(name: string, running: () => RunningStore): void {
  const silent = { 'the first server': [0, 1], 'the second server': [1, 2], 'any server': [0] };
  for (const [which, range] of Object.entries(silent)) {
    test(`new connections to ${which} get no answer as a wait begins: the process exits`, async () => {
      await using network = new Network();
      const ports = running().servers.map(({ port }) => port);
      await assertWaiterExits(name, await network.listen(running()), () =>
        network.freezeNewConnections(ports.slice(...range)),
      );
    });
  }
}

function testFrozenMaster(name: string, running: () => RunningStore): void {
  test('one master is frozen for good: the jobs on the others go on, and the process exits', async () => {
    const { servers } = running();
    // With this id, the locks are on more than one master.
    const id = 'frozen';
    const masters = await Promise.all(
      allJobs.map((job) => masterOf(servers, `dlock:${id} ${job}`)),
    );
    const spared = allJobs.filter((job) => masters[job] !== masters[0]);
    assert.ok(spared.length > 0);
    await using network = new Network();
    using application = new Application(name, await network.listen(running()), { id });
    await application.untilEachJobHas('ran');
    network.freezeServer(Number(masters[0]?.port));
    await application.untilEachJobHas('failed', 2, [0]);
    await application.untilEachJobHas('ran', 20, spared);
    await application.shutDown();
  });
}
