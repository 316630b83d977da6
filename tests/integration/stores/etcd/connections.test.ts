/** How long an EtcdStore keeps an idle connection. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdStore } from 'dlock-js/etcd';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { type Link, passOn, startProxy } from '../../../support/proxy/proxy.js';
import { startEtcd } from '../../../support/servers.js';

const clock = useFakeClock();

test('etcd: keepConnections keeps an idle connection open, until its function is called', async () => {
  await using server = await startEtcd();
  const links: Link[] = [];
  await using proxy = await startProxy(server.port, (link) => {
    links.push(link);
    passOn(link);
  });
  const store = new EtcdStore(`http://127.0.0.1:${proxy.port}`);
  const ask = () => store.extend('idle', thief, 60_000);
  async function connectionsAfterPause(): Promise<number> {
    await clock.advance(600_000);
    await ask();
    return links.length;
  }

  await ask();
  assert.equal(await connectionsAfterPause(), 2, 'an idle store closes its connection');
  const close = store.keepConnections();
  assert.equal(await connectionsAfterPause(), 2, 'the second connection is kept');
  await close();
  await eventually('it is closed', () => links.every(({ client }) => client.closed));
});
