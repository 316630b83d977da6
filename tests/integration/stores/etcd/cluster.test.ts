/** EtcdStore on a real cluster of three nodes. */
import { after } from 'node:test';
import { EtcdStore } from 'dlock-js/etcd';
import { testStore } from '../../../../src/testing/index.js';
import { startEtcdCluster } from '../../../support/servers/etcd.js';

const cluster = await startEtcdCluster();
after(() => cluster.stop());

// With three nodes, the whole suite takes longer than all other tests, and only runs at night.
testStore({
  name: 'EtcdStore, three nodes',
  cases: process.env.DLOCK_ALL_CASES ? 'all' : 'essential',
  step: 2_000,
  queue: true,
  create: () => ({
    store: new EtcdStore(cluster.endpoints, { timeout: 60_000 }),
    // It uses another node.
    other: new EtcdStore(cluster.endpoints.toReversed(), { timeout: 60_000 }),
  }),
});
