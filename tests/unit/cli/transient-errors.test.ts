/** `--wait` goes on after each error by which one of Dlock's own stores says that it is busy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { storeErrorOf } from '../../../src/claim/store-errors.js';
import { StoreRetry } from '../../../src/cli/store-retry.js';
import { isTransient } from '../../../src/cli/transient-errors.js';
import { tryAcquire } from '../../../src/index.js';
import type { Json } from '../../../src/stores/etcd/answers.js';
import { Gateway } from '../../../src/stores/etcd/gateway.js';
import { EtcdStore } from '../../../src/stores/etcd/index.js';
import { LockWatches } from '../../../src/stores/etcd/lock-watches.js';
import { encode } from '../../../src/stores/etcd/transactions.js';
import { type MemcacheClient, MemcacheStore } from '../../../src/stores/memcache/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { Backlog } from '../../../src/stores/quorum/backlog.js';
import { Member } from '../../../src/stores/quorum/member.js';
import { CasLocks } from '../../../src/stores/shared/cas/cas-locks.js';
import { QueuedLock } from '../../../src/stores/shared/cas/queued-lock.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { never } from '../../support/scripted-store.js';
import { memberIn } from '../stores/quorum/members.js';

const clock = useFakeClock();
const [token, ttl] = ['a'.repeat(32), 30_000];

type Mock = typeof test.mock;

/** An etcd in which every condition fails. `holderFor` tells who has the lock, for a request with or without conditions. */
function contendedEtcd(mock: Mock, holderFor: (hasConditions: boolean) => string | undefined) {
  mock.method(LockWatches.prototype, 'isUp', () => true);
  mock.method(Gateway.prototype, 'call', async (path: string, body: Json) => {
    if (path !== 'kv/txn') return { ID: '8', TTL: body.TTL, result: { ID: '7', TTL: '30' } };
    const { compare, success, failure } = body as Record<'compare' | 'success' | 'failure', Json[]>;
    const succeeded = compare.length === 0;
    const holder = holderFor(!succeeded);
    const responses = (succeeded ? success : failure).map(({ request_range }) => {
      const { key = '' } = Object(request_range);
      const isLock = holder && Buffer.from(key, 'base64').toString() === 'dlock:import';
      return {
        response_range: { kvs: isLock ? [{ key, value: encode(holder), lease: '7' }] : [] },
      };
    });
    return { header: { revision: '1' }, succeeded, responses };
  });
  return new EtcdStore('http://127.0.0.1:1');
}

/** Each provokes one error, whose message matches. */
const busy: [RegExp, (mock: Mock) => Promise<unknown>][] = [
  [
    /lock changed each time it was asked for/,
    (mock) => contendedEtcd(mock, () => undefined).acquire('import', token, ttl),
  ],
  [
    /changed hands/,
    (mock) =>
      contendedEtcd(mock, (hasConditions) => (hasConditions ? 'another' : undefined)).acquire(
        'import',
        token,
        ttl,
        1_000,
      ),
  ],
  [
    /place in it/,
    (mock) => contendedEtcd(mock, () => 'another').acquire('import', token, ttl, 1_000),
  ],
  [/was extended/, (mock) => contendedEtcd(mock, () => token).extend('import', token, 2 * ttl)],
  [/was released/, (mock) => contendedEtcd(mock, () => token).release('import', token)],
  [
    /Memcached reported a change/,
    () => {
      // Refuses each `add`, but has no item.
      const xsend: MemcacheClient['xsend'] = async (send) => {
        let command = '';
        const write = (text: string) => (command = text);
        send({ write, writableCorked: 1, writableLength: 0, cork() {}, uncork() {} });
        return command.startsWith('gets') ? {} : Promise.reject({ cmdTokens: ['NOT_STORED'] });
      };
      const client = { options: { server: 'one' }, xsend, gets() {} };
      return new MemcacheStore(client).acquire('import', token, ttl);
    },
  ],
  [
    /too many processes change the lock/,
    () => {
      const swap = () => pause(10).then(() => false);
      const find = async () => ({ lock: new QueuedLock(), now: 1, fence: 0, swap });
      return new CasLocks(1_000, find).acquire('import', token, ttl, 1);
    },
  ],
  [
    /has yet to give back/,
    () => {
      const member = new Member(new MemoryStore());
      void member.release('import', token, 1_000);
      return member.acquire({ name: 'import', token, ttl, isShared: false }, 1_000);
    },
  ],
  [
    /has not answered for some time/,
    async () => {
      const backlog = new Backlog(1_000);
      for (let count = 0; count < 100; count++) void backlog.send(() => never);
      await pause(2_000);
      void backlog.send(() => never);
      return backlog.send(() => never);
    },
  ],
];

for (const [message, provoke] of busy) {
  test(`--wait goes on after "${message.source}", whatever its words are`, async (t) => {
    const cause = (await clock.passing(provoke(t.mock).catch((error) => error))) as Error;
    assert.match(cause.message, message);
    cause.message = 'reworded';
    const failures = [storeErrorOf('import', 'acquire', cause)];
    const attempt = async () => (failures.length > 0 ? Promise.reject(failures.pop()) : 'ran');
    const retry = new StoreRetry(60_000, new AbortController().signal, () => {});
    assert.equal(await clock.passing(retry.run(attempt, () => false)), 'ran');
  });
}

test('--wait goes on after a request that gets no answer in time', async () => {
  const attempt = tryAcquire(memberIn('silent', new MemoryStore()), 'import');
  assert.ok(isTransient(await clock.passing(attempt.catch((error) => error))));
});

test('a failed login of PgBouncer counts as an outage, unless it names a lasting cause', () => {
  const failing = (rest: string) =>
    new Error(`server login has been failing, ${rest} (server_login_retry)`);
  assert.ok(isTransient(new Error('pgbouncer cannot connect to server')));
  assert.ok(isTransient(failing('cached error: connect failed')));
  assert.ok(!isTransient(failing('cached error: password authentication failed for user "app"')));
});
