/** When a pool opens, pings and closes its connections. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/time/clock.js';
import type { PooledConnection, Verdict } from '../../../../src/stores/shared/pool/connection.js';
import { Pool } from '../../../../src/stores/shared/pool/index.js';
import { generousSizes, sqlSizes } from '../../../../src/stores/shared/pool/settings.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();
const never = () => new Promise<never>(() => {});
const roundTrip = () => pause(10);
const full = new Error('the server is full');
const refuse = () => Promise.reject(full);
const failWith = (verdict: Verdict) => () =>
  Promise.reject(Object.assign(new Error(verdict), { verdict }));

class Connection implements PooledConnection {
  /** What the pool has done with it. */
  readonly log: string[] = [];
  onClosed = () => {};

  constructor(
    readonly login: () => Promise<unknown>,
    public answer: () => Promise<unknown>,
  ) {}

  get isOpen(): boolean {
    return !this.log.includes('destroy');
  }

  open(onClosed: () => void) {
    this.onClosed = onClosed;
    return this.login();
  }

  ping() {
    this.log.push('ping');
    return this.answer();
  }

  judge = (error: unknown) => Object(error).verdict;
  end = async () => this.log.push('goodbye');
  cancel = async () => this.log.push('cancel');
  destroy = () => this.log.push('destroy');
}

function poolOf(maxSize = 10, sizes = sqlSizes(maxSize)) {
  const all: Connection[] = [];
  /** What new connections meet. */
  const server: Record<'login' | 'answer', () => Promise<unknown>> = {
    login: roundTrip,
    answer: roundTrip,
  };
  const create = () => all[all.push(new Connection(server.login, server.answer)) - 1] as Connection;
  const pool = new Pool(create, { ...sizes, timeout: 5_000, connectTimeout: 5_000 });
  const request = () => pool.use((connection) => connection.answer().then(() => connection));
  /** Rejects if any request fails. */
  const load = (callers: number, ms: number) => {
    const end = clock.monotonic() + ms;
    const caller = async () => {
      while (clock.monotonic() < end) await request();
    };
    return clock.passing(Promise.all(Array.from({ length: callers }, caller)));
  };
  return { pool, all, server, request, load, open: () => all.filter(({ isOpen }) => isOpen) };
}

test('requests that wait only briefly share one connection, and a few jobs get two', async () => {
  const { all, load } = poolOf();
  for (let round = 0; round < 5; round++) {
    await load(2, 1);
    await clock.advance(100);
  }
  assert.equal(all.length, 1);
  await load(3, 300);
  assert.equal(all.length, 2);
  for (let round = 0; round < 5; round++) {
    await clock.advance(100);
    await load(10, 300);
  }
  assert.equal(all.length, 2);
});

test('a lasting load gets further connections, and an idle pool ends them all with a goodbye', async () => {
  const { pool, all, load, open } = poolOf(6);
  await load(20, 2_000);
  assert.equal(all.length, 6);
  await load(1, 11_000);
  assert.equal(open().length, 1);
  await clock.advance(10_001);
  assert.deepEqual(
    all.map(({ log }) => `${log}`),
    Array(6).fill('ping,goodbye,destroy'),
  );
  assert.equal(pool.isOffline, false);
});

test('connections beyond the usual two close between two waves of renewals', async () => {
  const { load, open } = poolOf(6);
  await load(20, 2_000);
  await clock.advance(9_000);
  assert.equal(open().length, 2);
});

test('one connection stays while the process has a lock, and serves its release', async () => {
  const { pool, load, open, request } = poolOf();
  await load(20, 2_000);
  pool.countLocks(1);
  await clock.advance(600_000);
  const kept = open();
  pool.countLocks(-1);
  assert.deepEqual([await clock.passing(request())], kept);
  await clock.advance(10_001);
  assert.deepEqual(open(), []);
});

test('after a freeze, a waiting caller gets a new connection, even if an answer has only just been read', async () => {
  const { pool, all, request } = poolOf();
  await clock.passing(request());
  const inFlight = request();
  clock.suspend(60_000);
  await clock.passing(inFlight);
  pool.countLocks(1);
  assert.equal(await clock.passing(request()), all[1]);
});

test('a generous pool stays within its limit', async () => {
  const { all, load } = poolOf(50, generousSizes(50));
  await load(500, 200);
  assert.equal(all.length, 50);
});

test('under a lasting load, each of three callers gets a connection', async () => {
  const { all, load } = poolOf();
  await load(10, 300);
  await clock.advance(100);
  await load(3, 2_000);
  assert.equal(all.length, 3);
});

test('the pool also grows under a backlog whose requests time out', async () => {
  const { pool, all } = poolOf();
  for (let step = 0; step < 200; step++) {
    for (let count = 0; count < 20; count++) pool.use(roundTrip, 100).catch(() => {});
    await clock.advance(10);
  }
  assert.equal(all.length, 10);
});

test('the capacity stays one step ahead of the connections', async () => {
  const { pool, load } = poolOf();
  await load(10, 300);
  assert.equal(pool.capacity, 4);
  await load(3, 2_000);
  assert.equal(pool.capacity, 6);
  await load(20, 2_000);
  assert.equal(pool.capacity, 10);
});

let statements = 0;
const failAfterWait = () => pause(250).then(failWith('working'));

for (const [what, statement] of [
  ['hang', never],
  ['fail after a wait', failAfterWait],
  ['succeed and fail in turn', () => (statements++ % 2 ? roundTrip() : failAfterWait())],
] as const) {
  test(`while statements ${what}, the pool stays at two connections`, async () => {
    const { pool, open } = poolOf();
    for (let request = 0; request < 600; request++) {
      for (const each of [statement, statement]) pool.use<unknown>(each).catch(() => {});
      await clock.advance(100);
      assert.ok(open().length <= 2);
    }
    assert.equal(open().length, 2);
  });
}

test('a statement without an answer is cancelled, and its connection is not used again', async () => {
  const { pool, all, request } = poolOf();
  await clock.passing(assert.rejects(pool.use(never), /no answer within 6000 ms/));
  assert.deepEqual(all[0]?.log, ['ping', 'cancel', 'destroy']);
  assert.equal(await clock.passing(request()), all[1]);
});

test('the answer to a statement that close has cancelled does not count', async () => {
  const { pool, all } = poolOf();
  const granted = assert.rejects(
    pool.use(() => pause(1_000)),
    /has been closed/,
  );
  await clock.advance(100);
  await pool.close();
  assert.deepEqual(all[0]?.log, ['ping', 'cancel', 'destroy']);
  await clock.passing(granted);
  await assert.rejects(pool.use(roundTrip), /has been closed/);
});

test('close gives up on a cancel request after half of the timeout', async () => {
  const { pool, open, request } = poolOf();
  (await clock.passing(request())).cancel = never;
  pool.use(never).catch(() => {});
  pool.close();
  await clock.advance(2_400);
  assert.equal(open().length, 1);
  await clock.advance(200);
  assert.deepEqual(open(), []);
});

test('a request that fails because of close says that the store has been closed', async () => {
  const { pool, request } = poolOf();
  await clock.passing(request());
  const cancelled = pool.use(() => roundTrip().then(failWith('broken')));
  await clock.passing(Promise.all([pool.close(), assert.rejects(cancelled, /has been closed/)]));
});

test('close lets a login finish, and says goodbye', async () => {
  const { pool, all, request } = poolOf();
  const rejected = assert.rejects(request(), /has been closed/);
  await clock.passing(Promise.all([pool.close(), rejected]));
  assert.deepEqual(all[0]?.log, ['goodbye', 'destroy']);
});

for (const [what, change] of [
  ['refuses further connections', { login: refuse }],
  ['leaves further logins unanswered', { login: never }],
  ['lets further connections log in, but does not answer them', { answer: never }],
] as const) {
  test(`no request fails, and the pool seldom tries again, if the server ${what}`, async () => {
    const { all, server, load } = poolOf();
    await load(1, 100);
    Object.assign(server, change);
    await load(10, 20_000);
    assert.ok(all.length >= 3 && all.length <= 6, `${all.length} connections`);
  });
}

test('without a connection, requests share about two tries a second, and the first try afterwards serves them', async () => {
  const { all, server, request } = poolOf();
  server.login = refuse;
  for (let count = 0; count < 200; count++) {
    assert.rejects(request(), full);
    await clock.advance(100);
  }
  assert.ok(all.length >= 30 && all.length <= 48, `${all.length} tries in 20 s`);
  await clock.advance(600);
  await clock.passing(assert.rejects(request(), full));
  server.login = roundTrip;
  await clock.passing(request());
});

test('a refusal that fails a crowd also fails the requests that come right behind it', async () => {
  const { all, server, request } = poolOf();
  server.login = () => roundTrip().then(refuse);
  await clock.passing(Promise.allSettled(Array.from({ length: 9 }, request)));
  await assert.rejects(request(), full);
  assert.equal(all.length, 1);
});

test('after a silence, the connection of a holder is pinged and kept', async () => {
  const { pool, all, request } = poolOf();
  pool.countLocks(1);
  await clock.passing(request());
  clock.suspend(60_000);
  await clock.passing(request());
  assert.deepEqual(
    all.map(({ log }) => log),
    [['ping', 'ping']],
  );
});

test('if all connections were forgotten, the request gets a new one after half a second', async () => {
  const { pool, all, load, open, request } = poolOf(2);
  pool.countLocks(1);
  await load(10, 300);
  for (const connection of all) connection.answer = never;
  clock.suspend(60_000);
  const start = clock.monotonic();
  assert.equal(await clock.passing(request()), all[2]);
  assert.equal(clock.monotonic() - start, 530);
  await clock.advance(5_000);
  assert.deepEqual(open(), [all[2]]);
});

test('connections that answer late do not take the pool beyond its limit', async () => {
  const { pool, all, load, open } = poolOf(2);
  pool.countLocks(1);
  await load(10, 300);
  for (const connection of all) connection.answer = () => pause(2_000);
  clock.suspend(60_000);
  await load(9, 3_000);
  assert.deepEqual([all.length, open().length], [4, 2]);
});

test('after one connection has failed, the others are pinged before they are used', async () => {
  const { pool, all, load, open, request } = poolOf();
  await load(10, 300);
  await assert.rejects(pool.use(failWith('broken')));
  assert.deepEqual((await clock.passing(request())).log, ['ping', 'ping']);
  assert.deepEqual([all.length, open().length], [2, 1]);
});

test('once a request is overdue, the next one does not go to another dead connection', async () => {
  const { all, load, request } = poolOf();
  await load(10, 300);
  for (const connection of all) connection.answer = never;
  request().catch(() => {});
  await clock.advance(1_000);
  assert.equal(await clock.passing(request()), all[2]);
});

for (const ttl of [900, 3_000, 9_000]) {
  test(`with a ttl of ${ttl} ms, a renewal gets past a full pool of dead connections and a login that hangs`, async () => {
    const { pool, all, server, load, request } = poolOf(2);
    await load(10, 300);
    for (const connection of all) {
      connection.answer = never;
      request().catch(() => {});
    }
    await clock.advance(ttl / 3);
    const start = clock.monotonic();
    server.login = never;
    pool.expectRenewal(ttl);
    const renewal = request();
    server.login = roundTrip;
    assert.equal(await clock.passing(renewal), all[3]);
    assert.equal(clock.monotonic() - start, ttl / 6 + 30);
  });
}

test('at a stalled server, renewals get only one further connection', async () => {
  const { pool, open } = poolOf(2);
  for (let renewal = 0; renewal < 50; renewal++) {
    pool.expectRenewal(3_000);
    pool.use(never).catch(() => {});
    await clock.advance(100);
  }
  assert.equal(open().length, 3);
});

test('a renewal gets past the logins of a burst that have all died', async () => {
  const { pool, server, request } = poolOf(100, generousSizes(100));
  await clock.passing(request());
  server.login = never;
  void request();
  for (let count = 0; count < 20; count++) pool.use(never, 1_000).catch(() => {});
  await clock.advance(1_100);
  server.login = roundTrip;
  const start = clock.monotonic();
  pool.expectRenewal(3_000);
  await clock.passing(request());
  assert.equal(clock.monotonic() - start, 30);
});

test('a lease that was lost in a freeze keeps no connection', async () => {
  const { pool, all, request } = poolOf();
  await clock.passing(request());
  pool.countLocks(1);
  clock.suspend(60_000);
  pool.countLocks(-1, 'lost');
  assert.equal(await clock.passing(request()), all[1]);
});

test('a request outlasts a login that hangs', async () => {
  const { all, server, request } = poolOf();
  server.login = never;
  const answer = request();
  server.login = roundTrip;
  assert.equal(await clock.passing(answer), all[1]);
});

test('cancel requests to a server that has vanished keep no new connection out', async () => {
  const { pool, all, load, request } = poolOf(2);
  await load(10, 300);
  for (const connection of all) connection.cancel = never;
  await clock.passing(Promise.allSettled([pool.use(never), pool.use(never)]));
  const start = clock.monotonic();
  await clock.passing(request());
  assert.equal(clock.monotonic() - start, 30);
});

test('an idle connection that ends is not used again', async () => {
  const { all, request } = poolOf();
  (await clock.passing(request())).onClosed();
  assert.equal(await clock.passing(request()), all[1]);
});

test('a read-only server loses all idle connections at once, and then one a second', async () => {
  const { pool, all, load, open } = poolOf();
  await load(10, 300);
  await clock.advance(1_000);
  await clock.passing(assert.rejects(pool.use(failWith('outdated'))));
  assert.deepEqual(open(), []);
  for (let request = 0; request < 100; request++) {
    await clock.passing(assert.rejects(pool.use(failWith('outdated'))));
    await clock.advance(100);
  }
  assert.ok(all.length >= 10 && all.length <= 13, `${all.length} connections`);
});

test('a request that is aborted while it waits is never sent', async () => {
  const { pool, all } = poolOf(2);
  for (const statement of [never, never]) pool.use(statement).catch(() => {});
  const stop = new AbortController();
  const waiting = assert.rejects(
    pool.use(async () => assert.fail('it was sent'), undefined, stop.signal),
    full,
  );
  await clock.advance(1_000);
  stop.abort(full);
  await waiting;
  await clock.advance(10_000);
  assert.equal(all.length, 2);
});

test('a generous pool serves a burst in two rounds of logins, also beside requests that hang', async () => {
  const { pool, request } = poolOf(100, generousSizes(100));
  const start = clock.monotonic();
  for (let count = 0; count < 5; count++) pool.use(never).catch(() => {});
  await clock.passing(Promise.all(Array.from({ length: 50 }, request)));
  assert.equal(clock.monotonic() - start, 50);
});

test('a generous pool has two logins at most at a server that answers no pings', async () => {
  const { pool, server, open, request } = poolOf(100, generousSizes(100));
  const first = await clock.passing(request());
  server.answer = never;
  for (let count = 0; count < 200; count++) {
    pool.use(never).catch(() => {});
    await clock.advance(100);
    assert.ok(open().filter((each) => each !== first).length <= 2);
  }
});
