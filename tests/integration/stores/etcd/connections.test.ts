/** How long an EtcdStore keeps an idle connection. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acquire } from 'dlock-js';
import { EtcdStore } from 'dlock-js/etcd';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { type Link, passOn, startProxy } from '../../../support/proxy/proxy.js';
import { startEtcd } from '../../../support/servers.js';

const clock = useFakeClock();

test('etcd: an idle connection is closed, unless the process holds a lock', async () => {
  await using server = await startEtcd();
  const links: Link[] = [];
  await using proxy = await startProxy(server.port, (link) => {
    links.push(link);
    passOn(link);
  });
  // A lease with an owner renews early, and the fake clock could pass that request's time limit before etcd answers.
  const store = new EtcdStore(`http://127.0.0.1:${proxy.port}`, { owner: false });
  const ask = () => store.extend('idle', thief, 60_000);
  async function connectionsAfterPause(): Promise<number> {
    await clock.advance(600_000);
    await ask();
    return links.length;
  }

  await ask();
  assert.equal(await connectionsAfterPause(), 2, 'an idle store closes its connection');
  const lease = await acquire(store, 'held', { ttl: '2h' });
  const opened = links.length;
  assert.equal(await connectionsAfterPause(), opened, 'a connection is kept');
  await lease.release();
  await store.closeConnections();
  await eventually('it is closed', () => links.every(({ client }) => client.closed));
});
