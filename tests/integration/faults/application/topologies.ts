/** Starts Redis with Sentinel, or as a cluster. */

import { eventually } from '../../../../src/testing/fixture.js';
import { at, type StoreKind } from '../../../support/every-store.js';
import { startCluster } from '../../../support/servers/cluster.js';
import { ask } from '../../../support/servers/ports.js';
import { startSentinel } from '../../../support/servers/sentinel.js';
import { type OwnServer, startRedis } from '../../../support/servers.js';

const hostsOf = (servers: readonly OwnServer[]) => servers.map(({ port }) => `127.0.0.1:${port}`);

export const topologies = {
  /** The master comes first. It has no replica, so the sentinels never replace it. */
  sentinel: {
    async start() {
      const master = await startRedis();
      const watch = `sentinel monitor main 127.0.0.1 ${master.port} 2\n`;
      const sentinels = await Promise.all([1, 2, 3].map(() => startSentinel(watch)));
      // News of a further sentinel would make the clients open connections of their own.
      for (const { port } of sentinels) {
        const knowsOthers = async () => /sentinels=3/.test(`${await ask(port, 'INFO sentinel')}`);
        await eventually('the sentinel knows the others', knowsOthers, 60_000);
      }
      return at(`redis+sentinel://${hostsOf(sentinels)}/main`, [master, ...sentinels]);
    },
  },
  /** The three masters come first. */
  cluster: {
    async start() {
      const { nodes } = await startCluster();
      return at(`redis+cluster://${hostsOf(nodes.slice(0, 3))}`, nodes);
    },
  },
} satisfies Record<string, Pick<StoreKind, 'start'>>;
