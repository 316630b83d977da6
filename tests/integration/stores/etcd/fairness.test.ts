/** The queue of an EtcdStore. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { acquire, type LockStore } from 'dlock-js';
import { EtcdStore } from 'dlock-js/etcd';
import { eventually, isFree, thief } from '../../../../src/testing/fixture.js';
import { Validity } from '../../../../src/testing/timing.js';
import { keysUnder } from '../../../support/etcd-talk.js';
import { type OwnServer, startEtcd } from '../../../support/servers.js';
import { testInTurn } from '../shared/fairness-cases.js';
import { assertEven, takeTurns, withTokens } from '../shared/turn-taker.js';

// The store itself does not keep the process alive.
const alive = setInterval(() => {}, 60_000);
after(() => clearInterval(alive));

describe('etcd: the queue', () => {
  let server: OwnServer & { url: string };
  let store: LockStore;
  let url: string;

  before(async () => {
    server = await startEtcd();
    store = new EtcdStore(server.url);
    url = server.url.replace('http:', 'etcd:');
  });
  after(() => server.stop());

  /** The places of all locks. The tests run one after another, so only one lock has any. */
  const places = () => keysUnder(server.url, 'dlock:\0');
  const waiting = async () => (await places()).length;
  testInTurn(() => ({ store, url, waiting }));

  for (const [who, heir] of [
    ['first in the queue', undefined],
    ['successor', 'a'],
  ] as const) {
    test(`if the ${who} is dead, the lock is free long before its place or the last ttl ends`, async () => {
      const dead = new EtcdStore(server.url);
      await using _ = await dead.watch(who, () => {});
      assert.equal((await store.acquire(who, thief, 600_000)).granted, true);
      assert.equal((await dead.acquire(who, 'a', 600_000, 600_000)).granted, false);
      const reservation = new Validity(1_000);
      assert.equal(await store.release(who, thief, heir), true);
      // Each attempt is from a new store, as in jobs of cron. So no store knows how old the reservation is.
      await eventually('the lock is free', () => isFree(new EtcdStore(server.url), who));
      assert.ok(reservation.mayHaveEnded, 'the lock was reserved');
    });
  }

  test('has no tokens of waiting processes, and no places after they have gone', async () => {
    const { store: noting, tokens } = withTokens(new EtcdStore(server.url));
    await store.acquire('left', thief, 60_000);
    const controller = new AbortController();
    const wait = acquire(noting, 'left', { signal: controller.signal });
    await eventually('it waits', async () => (await waiting()) === 1);
    const content = JSON.stringify(await places());
    assert.ok(tokens.every((token) => !content.includes(token)));
    controller.abort();
    await assert.rejects(wait);
    await eventually('its place is given up', async () => (await waiting()) === 0);
    assert.equal(await store.release('left', thief), true);
    assert.deepEqual(await keysUnder(server.url, 'dlock:left'), []);
  });

  test('4 processes take turns', async () => {
    assertEven(await takeTurns(url, 'turns', [1, 1, 1, 1]));
  });
});
