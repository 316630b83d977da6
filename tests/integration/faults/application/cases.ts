/**
 * A whole process comes through an outage, on every client: it does not crash, never hears "held", runs its jobs again,
 * and exits by itself. No other process takes its locks.
 */
import { after, before, describe, test } from 'node:test';
import { schema } from 'dlock-js/postgres';
import { Client as PgClient } from 'pg';
import { eventually } from '../../../../src/testing/fixture.js';
import { type RunningStore, type StoreKind, stores } from '../../../support/every-store.js';
import { type Client, clients } from './clients.js';
import { Network } from './network.js';
import { Application } from './process.js';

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
    if (client.group === group) testClient(name, stores[client.server]);
  }
}

function testClient(name: string, { skip = false, start }: StoreKind): void {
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

    for (const what of ['connections are refused', 'nothing moves'] as const) {
      test(`${what} for good: the process exits`, async () => {
        await using network = new Network();
        using application = new Application(name, await network.listen(running));
        await application.untilEachJobHas('ran');
        await outages[what](network, application);
        await application.shutDown();
      });
    }
  });
}
