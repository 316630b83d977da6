/** EtcdStore with authentication and TLS. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { acquire, type LockStore, StoreError, settled, tryAcquire } from 'dlock-js';
import { EtcdStore, type EtcdStoreOptions } from 'dlock-js/etcd';
import { HttpConnection } from '../../../../src/stores/etcd/http.js';
import { altered, eventually, thief } from '../../../../src/testing/fixture.js';
import { acquireThroughOutages, ask, encode } from '../../../support/etcd-talk.js';
import { startTlsEtcd } from '../../../support/servers/etcd.js';
import { type OwnServer, startEtcd } from '../../../support/servers.js';

// The store itself does not keep the process alive.
const alive = setInterval(() => {}, 60_000);
after(() => clearInterval(alive));

/** Acquires, extends and releases a lock, for which the other store waits in the queue. */
async function assertWorks(holder: LockStore, other: LockStore, name: string) {
  const lease = await acquire(holder, name);
  assert.equal(await tryAcquire(other, name), null);
  await lease.extend(40_000);
  let isQueued = false;
  const watched = altered(other, {
    acquire: async (...request) => {
      const answer = await other.acquire(...request);
      isQueued ||= !answer.granted && answer.placeFor !== undefined;
      return answer;
    },
  });
  const waiting = acquire(watched, name, { wait: 30_000 });
  waiting.catch(() => {});
  await eventually('it has a place', () => isQueued);
  assert.equal(await lease.release(), true);
  assert.equal(await (await waiting).release(), true);
  assert.equal(await settled(holder, { wait: 30_000 }), true);
}

describe('etcd with users', () => {
  let server: OwnServer & { url: string };
  const password = 'the password of dlock';
  const user = { user: 'dlock', password };
  const open = (options: EtcdStoreOptions = user) =>
    new EtcdStore(server.url, { timeout: 30_000, ...options });

  before(async () => {
    server = await startEtcd();
    const change = (path: string, body: object) => ask(server.url, `auth/${path}`, body);
    for (const name of ['root', 'dlock']) {
      await change('user/add', { name, password: name === 'root' ? 'secret' : password });
      await change('role/add', { name });
      await change('user/grant', { user: name, role: name });
    }
    const range = { key: encode('dlock:'), range_end: encode('dlock;') };
    await change('role/grant', { name: 'dlock', perm: { permType: 'READWRITE', ...range } });
    await change('enable', {});
  });
  after(() => server.stop());

  test('permission for the range of the prefix is enough', async () => {
    await assertWorks(open(), open(), 'rights');
  });

  test('the ping needs no login, and its answer is no error that a tracer would record', async () => {
    const connection = new HttpConnection(server.url, {});
    await connection.open(() => {});
    const answer = await connection.ping().finally(() => connection.destroy());
    assert.equal(Object(answer).status, 200);
  });

  test('after a restart has made the login token invalid, holders and waiting processes log in again', async () => {
    const [holder, other] = [open(), open()];
    const lease = await acquire(holder, 'forgotten', { ttl: 60_000 });
    const waiting = acquireThroughOutages(other, 'forgotten');
    waiting.catch(() => {});
    await server.restart();
    await lease.extend();
    await assertWorks(holder, other, 'remembered');
    assert.equal(await lease.release(), true);
    assert.equal(await (await waiting).release(), true);
  });

  test('after a restart has made the login token invalid, watchers are notified again', async () => {
    const store = open();
    let isWoken = false;
    await using _ = await store.watch('heard', () => {
      isWoken = true;
    });
    // A restart makes tokens invalid that are older than the last change on the disk. etcd writes every 100 ms.
    await store.acquire('heard', thief, 60_000);
    await delay(300);
    await server.restart();
    await eventually('it is woken', () => isWoken);
  });

  test('without permission or a valid login, the error has the message of the server, but not the password', async () => {
    for (const [options, said] of [
      [{ ...user, prefix: 'other:' }, /permission denied/],
      [{}, /user name is empty/],
      [{ ...user, password: 'hunter2' }, /authentication failed, invalid user ID or password/],
      [{ user: 'nobody', password: 'hunter2' }, /authentication failed/],
    ] as const) {
      await assert.rejects(tryAcquire(open(options), 'denied', { ttl: 1_000 }), (error: Error) => {
        assert.ok(error instanceof StoreError);
        assert.match(error.message, said);
        const all = JSON.stringify([error.message, error.stack, String(error.cause)]);
        assert.ok(!/hunter2|password of dlock/.test(all));
        return true;
      });
    }
    assert.ok(!/password of dlock/.test(JSON.stringify(open())));
  });
});

describe('etcd over TLS', () => {
  let server: Awaited<ReturnType<typeof startTlsEtcd>>;
  before(async () => {
    server = await startTlsEtcd();
  });
  after(() => server.stop());

  test('the option `tls` can trust a private certificate authority', async () => {
    const open = () => new EtcdStore(server.url, { tls: { ca: server.certificate } });
    await assertWorks(open(), open(), 'trusted');
  });

  test('an untrusted certificate causes an error, and so does plain HTTP', async () => {
    const distrusting = new EtcdStore(server.url);
    await assert.rejects(tryAcquire(distrusting, 'distrusted', { ttl: 1_000 }), /self-signed/);
    const plain = new EtcdStore(server.url.replace('https:', 'http:'));
    await assert.rejects(tryAcquire(plain, 'distrusted', { ttl: 1_000 }), StoreError);
  });
});
