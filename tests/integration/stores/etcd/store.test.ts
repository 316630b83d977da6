/** EtcdStore on a single node of etcd. */
import { EtcdStore } from 'dlock-js/etcd';
import { testStore } from '../../../../src/testing/index.js';
import { sharedEtcd } from '../../../support/servers.js';

const url = await sharedEtcd();
const open = () => new EtcdStore(url, { timeout: 60_000 });

testStore({
  name: 'EtcdStore, one node',
  step: 2_000,
  queue: true,
  create: () => ({ store: open(), other: open(), others: Array.from({ length: 4 }, open) }),
});
