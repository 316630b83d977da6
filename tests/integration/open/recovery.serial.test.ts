/**
 * How an opened store recovers: each rule, on each kind of server. The rules run in turn, and the servers side by side.
 *
 * It runs alone: this one process has all clients and both ends of each TLS handshake, and some rules need a short `timeout`.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, type LockStore, locked, settled } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { clock, useClock } from '../../../src/base/time/clock.js';
import { within } from '../../../src/base/time/time-limit.js';
import type { ManagedStore } from '../../../src/open/managed-store.js';
import { eventually } from '../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { withoutMongodb } from '../../support/servers/mongodb.js';
import { ask } from '../../support/servers/ports.js';
import { startSilentServer } from '../../support/servers/silent.js';
import { selfSigned } from '../../support/servers/tls.js';
import { ran } from './attempts.js';
import { type Backend, type BackendName, present, starts } from './backends.js';

const names = Object.keys(starts) as BackendName[];
const available = names.filter((name) => name !== 'MongoDB' || !withoutMongodb);
const backends = new Map(
  await Promise.all(
    available.map(async (name) => [name, (await starts[name]()) as Backend] as const),
  ),
);
const [{ files: first }, { files: renewed }] = await Promise.all([selfSigned(), selfSigned()]);
after(async () => {
  for (const { routes, stop } of backends.values()) {
    await Promise.all(routes.map((route) => route.close()));
    await stop?.();
  }
});

type Check = (backend: Backend, t: TestContext) => Promise<void>;

/** @param exceptions for some backends, a check of their own, or the reason why the rule does not apply. */
function rule(
  title: string,
  check: Check | string,
  exceptions: { [Name in BackendName]?: Check | string } = {},
) {
  test(title, { concurrency: true }, async (t) => {
    const cells = names.map((name) => {
      const [backend, cell] = [backends.get(name), exceptions[name] ?? check];
      if (typeof cell === 'string') return t.test(name, { skip: cell });
      if (!backend) return t.test(name, { skip: withoutMongodb });
      return t.test(name, (t) => cell(backend, t));
    });
    await Promise.all(cells);
  });
}

/** Resolves to `ran`, or to the message of the error. */
function attempt(store: LockStore, name: string = randomUUID()): Promise<string> {
  return locked(store, name, () => {}).then(
    (outcome) => (outcome.ran ? 'ran' : 'held'),
    (error) => error.message,
  );
}

/** Makes attempts until one has the expected outcome. */
async function assertSoon(store: LockStore, expected: RegExp, name?: string): Promise<void> {
  let outcome = '';
  const isExpected = async () => {
    outcome = await attempt(store, name);
    return expected.test(outcome);
  };
  await eventually('it fits', isExpected).catch(() => assert.match(outcome, expected));
}

/** Opens a store, and waits until it works: on a busy machine, the first connection may take longer than `timeout`. */
async function working(url: string, timeout = 20_000) {
  const store = await openStore(url, { timeout });
  await assertSoon(store, ran);
  return store;
}

const system = clock;
let skipped = 0;
useClock({ ...system, wall: () => system.wall() + skipped });
const waitingForJump: (() => void)[] = [];

/** Once all backends are waiting for it, the system time jumps by an hour, as it does for a process that was frozen. */
function anHourLater(): Promise<void> {
  return new Promise((resolve) => {
    if (waitingForJump.push(resolve) < backends.size) return;
    skipped += 3_600_000;
    for (const each of waitingForJump.splice(0)) each();
  });
}

/**
 * Uses the store, and waits until it is idle. etcd revokes a lease in the background, and that answer would end the
 * silence. A pool may still be opening a second connection, and opens no other while that login hangs.
 */
async function useAndRest(store: LockStore, [route]: Backend['routes']): Promise<void> {
  // A cluster connects to a node for its first lock there.
  await assertSoon(store, ran, 'job');
  await settled(store);
  const { pool } = await (store as ManagedStore).connect();
  if (pool && 'size' in pool)
    await eventually('the pool has all its connections', () => pool.size === route.connections);
}

rule('the first request after a long silence works', async ({ url, routes }) => {
  await using store = await openStore(url, { timeout: 20_000 });
  await useAndRest(store, routes).finally(anHourLater);
  for (const route of routes) route.silence();
  // Unlike an attempt, a release is not sent a second time.
  assert.equal(await store.release('job', 'nobody'), false);
  assert.equal(await attempt(store), 'ran');
  for (const route of routes) route.cut();
});

rule(
  'after a long silence, a holder goes on with its connection if it gets no other',
  async ({ url, routes }, t) => {
    await using store = await openStore(url, { timeout: 20_000 });
    const lease = await acquire(store, 'held', { ttl: '10h', renew: false });
    await useAndRest(store, routes).finally(anHourLater);
    for (const route of routes) t.after(route.fill());
    const releases = Array.from({ length: 5 }, () => store.release('job', 'nobody'));
    assert.deepEqual(await Promise.all(releases), Array(5).fill(false));
    assert.equal(await attempt(store, 'job'), 'ran');
    assert.equal(await lease.release(), true);
  },
);

const withoutTls = {
  Memcached: 'its URL has no TLS',
  DynamoDB: 'its URL names no certificate files; the SDK does the handshake',
};

/** Makes a backend use TLS until the end of the test. Resolves to its URL, which trusts the authority in this file. */
async function secured(t: TestContext, backend: Backend, authority: string): Promise<string> {
  await present(backend, first);
  t.after(() => backend.routes.map((route) => route.secure()));
  return `${backend.secureUrl?.(authority)}`;
}

rule(
  'a new connection has the renewed certificate files, and the name of the server',
  async (backend, t) => {
    const authority = join(temporaryDirectory(), 'authority.pem');
    copyFileSync(first.certificate, authority);
    await using store = await working(await secured(t, backend, authority), 60_000);
    copyFileSync(renewed.certificate, authority);
    await present(backend, renewed);
    for (const route of backend.routes) route.cut();
    // A request that is sent before the client has noticed the cut fails, or waits until that client is closed.
    const isAnswered = () =>
      within(2_000, 'no answer', store.release('job', 'nobody')).then(
        () => true,
        () => false,
      );
    await eventually('the store answers again', isAnswered, 60_000);
    assert.equal(await attempt(store), 'ran');
    // A cluster connects to a node for its first lock there.
    await Promise.all([...'abcdefghijklmnop'].map((name) => store.release(name, 'nobody')));
    const used = backend.routes.slice(0, 3);
    assert.deepEqual(
      used.map((route) => route.hasSeenName),
      used.map(() => true),
    );
  },
  withoutTls,
);

rule(
  'a waiting caller is woken through renewed certificate files, while the other connections stay open',
  async (backend, t) => {
    const authority = join(temporaryDirectory(), 'authority.pem');
    copyFileSync(first.certificate, authority);
    await using store = await working(await secured(t, backend, authority), 3_000);
    copyFileSync(renewed.certificate, authority);
    await present(backend, renewed);
    await eventually(
      'it watches',
      async () => {
        await attempt(store);
        const watch = await store.watch?.('job', () => {}).catch(() => undefined);
        await watch?.[Symbol.asyncDispose]();
        return watch !== undefined;
      },
      60_000,
    );
  },
  { ...withoutTls, MySQL: 'its waiting callers poll' },
);

rule('timeout is the time limit, for a request and for connecting', async ({ url, routes }) => {
  await using connected = await working(url, 60_000);
  await using fresh = await openStore(url, { timeout: 60_000 });
  const letGo = routes.map((route) => route.hold());
  const answers = Promise.allSettled(
    [connected, fresh].map((store) => store.release('job', 'nobody')),
  );
  // Longer than the five seconds of the default, even after a ping.
  await sleep(7_500);
  for (const each of letGo) each();
  const answered = { status: 'fulfilled', value: false };
  assert.deepEqual(await answers, [answered, answered]);
});

const briefly = { timeout: 1_000 };

rule(
  'an error names a refused login',
  async ({ url }) => {
    await using store = await openStore(url.replace(/\/\/(\w+@)?/, '//stranger:dummy@'), briefly);
    await assertSoon(store, /WRONGPASS|"stranger" does not exist|Access denied|[Aa]uthentication/);
  },
  { Memcached: 'it has no login', DynamoDB: 'dynalite accepts any credentials' },
);

rule(
  'an error names a refused certificate',
  async (backend, t) => {
    await using store = await openStore(await secured(t, backend, renewed.certificate), briefly);
    await assertSoon(store, /self-signed certificate|certificate signature failure/);
  },
  withoutTls,
);

/** The store gets a URL that names a silent server first. */
const afterSilentServer =
  (urlOf: (hosts: string) => string): Check =>
  async ({ routes: [{ target }] }) => {
    await using silent = await startSilentServer();
    await using store = await working(urlOf(`127.0.0.1:${silent.port},127.0.0.1:${target}`), 5_000);
    assert.equal(await attempt(store), 'ran');
  };

rule('a silent node costs only its own locks', 'one address serves all locks', {
  async 'Redis Cluster'({ url, routes: [named, ...others] }) {
    await using store = await working(url, 3_000);
    const candidates = Array.from({ length: 50 }, (_, index) => `job-${index}`);
    const answers = await Promise.all(
      candidates.map((name) => ask(named.target, `GET dlock:${name}`, 30_000)),
    );
    const own = candidates[answers.indexOf('$-1\r\n')];
    const [leader = '', other] = candidates.filter((_, index) => answers[index]?.includes('MOVED'));
    const lease = await acquire(store, leader, { ttl: '2m' });

    const letGo = named.hold();
    assert.match(await attempt(store, own), /no answer/);
    await assertSoon(store, ran, other);

    for (const { target } of others) {
      const role = await ask(target, 'INFO replication', 30_000);
      const isReplica = role?.includes(`master_port:${named.port}\r`);
      if (isReplica) await ask(target, 'CLUSTER FAILOVER TAKEOVER', 30_000);
    }
    await assertSoon(store, ran, own);
    assert.equal(await lease.release(), true);
    letGo();
  },
  async 'Redis Sentinel'({ url, routes: [named, master] }) {
    await using store = await working(url, 3_000);
    const lease = await acquire(store, 'leader', { ttl: '2m' });
    const letGo = named.hold();
    master?.cut();
    await assertSoon(store, ran);
    assert.equal(await lease.release(), true);
    letGo();
  },
  etcd: afterSilentServer((hosts) => `etcd://${hosts}`),
  MongoDB: afterSilentServer((hosts) => `mongodb://${hosts}/dlock?replicaSet=dlock`),
});

rule(
  'a renewal leaves a silent endpoint in time, however long timeout is',
  'it has no list of endpoints',
  {
    async etcd({ routes: [route] }) {
      await using store = await working(
        `etcd://127.0.0.1:${route.port},127.0.0.1:${route.target}`,
        60_000,
      );
      const lease = await acquire(store, 'renewed', { ttl: '3s' });
      const letGo = route.hold();
      await eventually('the first renewal is overdue', () => lease.remaining < 1_800);
      await eventually('it is renewed or lost', () => lease.remaining > 1_800 || !lease.held);
      letGo();
      assert.equal(await lease.release(), true);
    },
  },
);

rule(
  'an error names a closed port, also if the store has worked before',
  async ({ url, routes }) => {
    await using connected = await working(url, 2_000);
    await using fresh = await openStore(url, briefly);
    await Promise.all(routes.map((route) => route.close()));
    await Promise.all([connected, fresh].map((store) => assertSoon(store, /ECONNREFUSED/)));
  },
);
