/**
 * Stores whose requests are counted on the wire. Dlock's clock stands still, so a process only polls or renews when a
 * test advances it.
 */
import assert from 'node:assert/strict';
import { acquire, type LockStore } from 'dlock-js';
import { eventually } from '../../../src/testing/fixture.js';
import { open, type RunningStore } from '../../support/every-store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import type { Framing } from '../../support/proxy/counting.js';
import { http, mongodb, mysql, postgres } from '../../support/proxy/databases.js';
import { memcached } from '../../support/proxy/memcached.js';
import { startRecordingProxy } from '../../support/proxy/recording.js';
import { resp } from '../../support/proxy/resp.js';

export const clock = useFakeClock();
export const options = { ttl: 30_000, timeout: 300_000 };

/** The protocol of each URL scheme. Its pattern keeps logins, logouts, pings and subscriptions out of the count. */
const protocols: Record<string, [Framing, RegExp?]> = {
  'redis:': [resp, /^\S+\s+\S+\s+(hello|ping|(un)?subscribe)\s/i],
  'postgres:': [postgres, /^[\0X]|^Q.{4}(SELECT pg_backend_pid|SELECT 1\0|(UN)?LISTEN)/s],
  'mysql:': [mysql, /^.{3}[^\0]|^.{5}$|^.{5,7}(SET autocommit|SELECT 1$)/s],
  'mongodb:': [mongodb, /^.{26,44}(ismaster|hello|ping|aggregate|getMore|killCursors)\0/s],
  'dynamodb:': [http, /"S":"ping"/],
  'etcd:': [http, /^(GET \/version|POST \/v3\/watch) /],
  'memcache:': [memcached, /^version/],
};

export type Connect = (url: string) => Promise<LockStore & AsyncDisposable>;
export type Counted = Awaited<ReturnType<typeof openCounted>>;

/** MySQL offers TLS by default, which would hide the requests from the proxy. */
const withoutTls = (url: string) => (url.startsWith('mysql:') ? `${url}?ssl-mode=DISABLED` : url);

/** Opens a store that stands for a process, with a proxy before each server. It has already used a lock. */
export async function openCounted(
  { url, servers }: RunningStore,
  connect: Connect = (url) => open(withoutTls(url), options),
) {
  const starting = url.split(',').map(async (direct, index) => {
    const port = Number(servers[index]?.port);
    const protocol = protocols[new URL(direct).protocol] ?? assert.fail(direct);
    const proxy = await startRecordingProxy(port, ...protocol);
    const url = direct.replace(`:${port}`, `:${proxy.port}`);
    return { ...proxy, url: url.replace('replicaSet=dlock', 'directConnection=true') };
  });
  const proxies = await Promise.all(starting);
  const store = await connect(proxies.map(({ url }) => url).join());

  async function finishBackground(): Promise<void> {
    // The store of etcd revokes unused leases after this pause.
    if (url.startsWith('etcd:')) await clock.advance(50);
    // The function `settled` would also wait until no caller is in the store's queue.
    await store.settled?.();
  }

  /** Returns the requests to each server since the last call, once each has answered at least `least`. */
  async function takeRequests(least = 0): Promise<string[][]> {
    await finishBackground();
    await eventually(`${least} requests are answered`, () =>
      proxies.every(({ requests, isAnswered }) => requests.length >= least && isAnswered()),
    );
    return proxies.map(({ requests }) => requests.splice(0));
  }

  // The first lock also creates the tables, and starts the hourly deletion of unused rows.
  const first = await acquire(store, 'first');
  await takeRequests();
  await first.release();
  await takeRequests();

  return {
    store,
    proxies,
    takeRequests,
    /** Asserts how many requests each server has got since they were last taken. */
    async assertSent(expected: number, what: string): Promise<void> {
      for (const { length } of await takeRequests(expected)) {
        assert.equal(length, expected, `${what}: ${length} requests instead of ${expected}`);
      }
    },
    async [Symbol.asyncDispose]() {
      await whileTimePasses(store[Symbol.asyncDispose]());
      for (const proxy of proxies) await proxy[Symbol.asyncDispose]();
    },
  };
}

/** Advances the clock, at most as fast as real time, until `promise` settles. */
export async function whileTimePasses<T>(promise: PromiseLike<T>): Promise<T> {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => (isSettled = true));
  await eventually('it ends', () => isSettled || clock.advance(10).then(() => isSettled), 60_000);
  return promise;
}
