/** The queue of an EtcdStore. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { acquire, type LockStore, tryAcquire } from 'dlock-js';
import { EtcdStore } from 'dlock-js/etcd';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { keysUnder } from '../../../support/etcd-talk.js';
import { type OwnServer, startEtcd } from '../../../support/servers.js';
import { lineUpFor, testInTurn } from '../shared/fairness-cases.js';
import { assertEven, startTaker, takeTurns, withTokens } from '../shared/turn-taker.js';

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

  test('if the only waiting process is killed, others can take the lock a second after its release', async () => {
    const [next] = await lineUpFor({ store, url, waiting }, 'alone', 1);
    await next.end('SIGKILL');
    await store.release('alone', thief);
    assert.equal(await tryAcquire(store, 'alone'), null, 'it is promised');
    const start = performance.now();
    await eventually('it is taken', async () => (await tryAcquire(store, 'alone')) !== null);
    const waited = performance.now() - start;
    assert.ok(waited > 900 && waited < 5_000, `${waited} ms`);
  });

  test('if the first process is dead, the lock is soon free, though its place lasts for a minute', async () => {
    const dead = new EtcdStore(server.url);
    await using _ = await dead.watch('kept', () => {});
    assert.equal((await store.acquire('kept', thief, 60_000)).granted, true);
    assert.equal((await dead.acquire('kept', 'a', 60_000, 60_000)).granted, false);
    await store.release('kept', thief);
    const start = performance.now();
    // Each attempt is from a new store, as in jobs of cron. So no store knows how old the promise is.
    const attempt = () => tryAcquire(new EtcdStore(server.url), 'kept');
    assert.equal(await attempt(), null, 'it is promised');
    await eventually('it is taken', async () => (await attempt()) !== null);
    const waited = performance.now() - start;
    assert.ok(waited < 5_000, `${waited} ms`);
  });

  test('if the holder dies, the first process takes the lock when the lease expires', async () => {
    assert.equal((await store.acquire('dead', 'a', 2_000)).granted, true);
    const taker = await startTaker('', url, 'dead');
    taker.begin();
    const { longestWait } = await taker.outcome();
    assert.ok(longestWait < 2_000 + 4_000, `${longestWait} ms`);
  });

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

  test('4 processes get the lock equally often', async () => {
    assertEven(await takeTurns(url, 'turns', [1, 1, 1, 1]));
  });
});
