/** When an opened store keeps or replaces its client, and what happens to requests and watches meanwhile. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LockStore } from 'dlock-js';
import { pause } from '../../../src/base/time/clock.js';
import { doneToken } from '../../../src/base/token-format.js';
import type { ClientContext, Probe } from '../../../src/open/backend.js';
import { ManagedStore } from '../../../src/open/managed-store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { collectGarbage } from '../../support/gc.js';

const clock = useFakeClock();
const never = () => new Promise<never>(() => {});
const answered = new Error('the server says no');
const refused = new Error('the server is full');
const refuse = () => Promise.reject(refused);

/** A client whose `release` of "hang" never answers, and of "fail" gets an error from the server. */
class Client implements LockStore {
  readonly timeout = 5_000;
  connected = true;
  isClosed = false;
  watches = 0;
  readonly requests: string[] = [];
  readonly pings: string[] = [];
  acquire = never;
  extend = never;

  constructor(
    public answerPing: (lock: string) => Promise<unknown> = async () => {},
    readonly context?: ClientContext,
  ) {
    context?.atClose(() => {
      this.isClosed = true;
    });
  }

  async release(name: string): Promise<boolean> {
    this.requests.push(name);
    if (name === 'fail') throw answered;
    return name === 'hang' ? never() : true;
  }

  async watch(): Promise<AsyncDisposable> {
    this.watches++;
    return { [Symbol.asyncDispose]: async () => void this.watches-- };
  }
}

async function connectedStore(more: Partial<Probe> = {}, settings = {}) {
  const clients: Client[] = [];
  /** What new clients meet. */
  const server = {
    accept: async () => {},
    answerPing: async (_: string): Promise<unknown> => true,
  };
  const store = new ManagedStore({
    template: Object.assign(new Client(), settings),
    async connect(context) {
      const client = new Client(server.answerPing, context);
      clients.push(client);
      await server.accept();
      const probe: Probe = {
        ping(lock) {
          client.pings.push(lock);
          return client.connected ? client.answerPing(lock) : Promise.reject(new Error('offline'));
        },
        isAnswer: (error) => error === answered,
        isOffline: () => !client.connected,
        ...more,
      };
      return { store: client, probe };
    },
  });
  const send = (name: string) => clock.passing(store.release(name, 'token'));
  /** Resolves to how many milliseconds the request took. */
  const time = async (name: string) => {
    const start = clock.monotonic();
    await send(name);
    return clock.monotonic() - start;
  };
  await send('first');
  return { store, clients, first: clients[0] as Client, server, send, time };
}

test('a client in use is not pinged, and after a silence a new one takes over', async () => {
  const { clients, first, send } = await connectedStore();
  for (let renewal = 0; renewal < 10; renewal++) {
    await clock.advance(10_000);
    await send('renewal');
  }
  assert.deepEqual(first.pings, []);
  clock.suspend(60_000);
  await send('later');
  assert.deepEqual([first.isClosed, clients[1]?.requests], [true, ['later']]);
});

test('a client that was replaced after a silence can be collected', async () => {
  const { clients, send } = await connectedStore();
  for (let round = 0; round < 3; round++) {
    await clock.advance(60_000);
    await send('later');
  }
  const second = new WeakRef(clients.splice(1, 1)[0] as Client);
  await clock.advance(60_000);
  collectGarbage();
  assert.equal(second.deref(), undefined);
});

test('a cluster that answers renewals slowly, but in time, is not pinged', async () => {
  const { store, first } = await connectedStore({ pingNodes: async () => {} });
  Object.assign(first, { extend: () => pause(700).then(() => true) });
  for (let round = 0; round < 2; round++) await clock.passing(store.extend('job', 'token', 3_000));
  assert.deepEqual(first.pings, []);
});

test('a slow look for a marker is no urgent renewal, and causes no ping', async () => {
  const { store, first, send } = await connectedStore();
  const slow = () => pause(700).then(() => false);
  Object.assign(first, { extend: slow });
  const looking = store.extend('marker', doneToken, 1);
  await clock.advance(300);
  await send('beside');
  await clock.passing(looking);
  assert.deepEqual(first.pings, []);
});

test('an answer that has arrived during a freeze does not end the silence', async () => {
  const { store, clients, first, server, send } = await connectedStore();
  first.release = () => pause(10).then(() => true);
  server.accept = () => pause(50);
  void store.release('before', 'token');
  clock.suspend(60_000);
  await send('later');
  assert.deepEqual(clients[1]?.requests, ['later']);
});

for (const [what, change, delay] of [
  ['is refused', { accept: refuse }, 0],
  ['answers with an error', { answerPing: () => Promise.reject(answered) }, 0],
  ['does not connect', { accept: never }, 2_501],
] as const) {
  test(`after a silence, the old client stays if a new one ${what}`, async () => {
    const { first, server, time } = await connectedStore();
    Object.assign(server, change);
    await clock.advance(60_000);
    assert.equal(await time('later'), delay);
    await clock.advance(10_000);
    assert.equal(await time('next'), 0);
    assert.deepEqual(first.requests, ['first', 'later', 'next']);
  });
}

test('after a silence, a new client that is too slow for the first request gets the later ones', async () => {
  const { clients, first, server, send } = await connectedStore();
  server.accept = () => pause(3_000);
  await clock.advance(60_000);
  await send('later');
  await clock.advance(1_000);
  await send('next');
  assert.deepEqual([first.requests, clients[1]?.requests], [['first', 'later'], ['next']]);
});

test('the second try of a renewal gets past a dead connection and a login that hangs', async () => {
  const { store, clients, first, server, send } = await connectedStore();
  void store.extend('job', 'token', 1_200);
  await send('the last answer');
  first.answerPing = never;
  await clock.advance(400);
  server.accept = async () => {
    if (clients.length === 2) await never();
    Object.assign(clients.at(-1) as Client, { extend: async () => true });
  };
  const start = clock.monotonic();
  assert.equal(await clock.passing(store.extend('job', 'token', 1_200)), true);
  assert.equal(clock.monotonic() - start, 200);
});

test('a client that has failed and is silent is replaced after half a second, before it gets the request', async () => {
  const { clients, first, time } = await connectedStore();
  first.answerPing = never;
  first.context?.lost(refused);
  assert.ok((await time('later')) < 510);
  assert.deepEqual(
    [first.requests, first.isClosed, clients[1]?.requests],
    [['first'], true, ['later']],
  );
  assert.deepEqual(
    clients.map(({ context }) => context?.isFirst),
    [true, false],
  );
});

test('after a renewal with a short ttl got no answer, the next request gets a new client', async () => {
  const { store, clients, first, send } = await connectedStore();
  first.answerPing = never;
  void store.extend('job', 'token', 9_000);
  await clock.advance(3_000);
  await send('next');
  assert.deepEqual([first.requests, clients[1]?.requests], [['first'], ['next']]);
});

for (const [what, change] of [
  ['is refused', { accept: refuse }],
  ['does not connect', { accept: never }],
  ['connects, but does not answer', { answerPing: never }],
  ['answers later', { answerPing: () => pause(2_000) }],
] as const) {
  test(`a slow client gets the request as soon as it answers, and stays, if a new one ${what}`, async () => {
    const { clients, first, server, send, time } = await connectedStore();
    Object.assign(server, change);
    first.answerPing = () => pause(1_500);
    first.context?.lost(refused);
    assert.equal(await time('later'), 1_500);
    await clock.advance(10_000);
    await send('next');
    assert.ok(clients.length > 1);
    assert.deepEqual(first.requests, ['first', 'later', 'next']);
    assert.deepEqual(
      clients.filter(({ isClosed }) => !isClosed),
      [first],
    );
  });
}

test('a request that hangs while others are answered causes no ping', async () => {
  const { store, first, send } = await connectedStore();
  void store.release('hang', 'token');
  await send('other');
  await clock.advance(5_000);
  await send('later');
  assert.deepEqual(first.pings, []);
});

test('a server that answers every request with an error is pinged once a second, and keeps its client', async () => {
  const { clients, first, send } = await connectedStore();
  for (let request = 0; request < 30; request++) {
    await assert.rejects(send('fail'), answered);
    await clock.advance(100);
  }
  assert.deepEqual([clients.length, first.pings.length], [1, 3]);
});

test('a client whose ping gets an error has the requests until a new one does better', async () => {
  const { clients, first, server, send, time } = await connectedStore();
  first.answerPing = () => Promise.reject(answered);
  server.accept = () => pause(3_000);
  await assert.rejects(send('fail'), answered);
  const start = clock.monotonic();
  await assert.rejects(send('fail'), answered);
  assert.equal(clock.monotonic(), start);
  await clock.advance(3_000);
  assert.equal(await time('later'), 0);
  assert.deepEqual([first.isClosed, clients[1]?.requests], [true, ['later']]);
});

test('while the server refuses, requests fail with its error, and share about one new client a second', async () => {
  const { store, clients, first, server } = await connectedStore();
  first.answerPing = server.accept = refuse;
  first.context?.lost(refused);
  const failures: Promise<unknown>[] = [];
  for (let request = 0; request < 1_000; request++) {
    failures.push(assert.rejects(store.release('job', 'token'), /the server is full/));
    await clock.advance(20);
  }
  await clock.passing(Promise.all(failures));
  assert.deepEqual(first.requests, ['first']);
  assert.ok(clients.length >= 20 && clients.length <= 32, `${clients.length} clients in 20 s`);
});

test('a request waits for a server that restarts, and the store names the cause meanwhile', async () => {
  const { store, clients, first, server } = await connectedStore();
  first.connected = false;
  server.accept = refuse;
  const answer = store.release('later', 'token');
  await clock.advance(3_000);
  assert.equal(store.obstacle, 'the last connection error was: the server is full');
  server.accept = async () => {};
  assert.equal(await clock.passing(answer), true);
  assert.equal(store.obstacle, undefined);
  assert.deepEqual(
    clients.filter(({ isClosed }) => !isClosed),
    clients.slice(-1),
  );
});

test('in a cluster, a node that is down delays no other lock, and costs no connection that works', async () => {
  const { store, clients, first, server, time } = await connectedStore({
    pingNodes: async () => {},
  });
  first.answerPing = server.answerPing = async (lock) => lock === 'hang' && never();
  void store.release('hang', 'token');
  await clock.advance(5_000);
  for (let second = 0; second < 10; second++) {
    assert.equal(await time('other'), 0);
    await clock.advance(1_000);
  }
  assert.deepEqual(clients[1]?.pings, ['hang']);
  assert.deepEqual(
    clients.filter(({ isClosed }) => !isClosed),
    [first],
  );
});

test('in a cluster, another lock on the node that is down waits for the new client', async () => {
  const { store, clients, first, send } = await connectedStore({ pingNodes: async () => {} });
  first.answerPing = never;
  void store.release('hang', 'token');
  await clock.advance(5_000);
  await send('neighbour');
  assert.deepEqual(clients[1]?.requests, ['neighbour']);
});

test('after a silence, a cluster stays if the new client cannot reach one of its nodes', async () => {
  const { first, send } = await connectedStore({
    pingNodes: async () => {},
    nodesInUse: () => ['full'],
    reachNodes: async (nodes) => nodes.includes('full') && refuse(),
  });
  clock.suspend(60_000);
  await send('later');
  await clock.advance(10_000);
  assert.deepEqual([first.requests, first.isClosed], [['first', 'later'], false]);
});

test('after a silence, a cluster is replaced if neither client can reach one of its nodes', async () => {
  const { clients, send } = await connectedStore({ pingNodes: never, reachNodes: never });
  clock.suspend(60_000);
  await send('later');
  assert.deepEqual(clients[1]?.requests, ['later']);
});

test('after a silence, a login that hangs does not leave the request to the old client', async () => {
  const { clients, server, send } = await connectedStore();
  server.accept = () => (clients.length === 2 ? never() : pause(100));
  await clock.advance(60_000);
  await send('later');
  assert.deepEqual(clients[2]?.requests, ['later']);
});

test('after a silence, a stalled server gets only three logins, even with a short ttl', async () => {
  const { clients, first, server, send } = await connectedStore(
    {},
    { ttl: 3_000, timeout: 20_000 },
  );
  server.accept = first.answerPing = never;
  await clock.advance(60_000);
  await assert.rejects(send('later'));
  assert.equal(clients.length, 1 + 3);
});

test('a replaced client stays open for its requests in flight, for one timeout at most', async () => {
  const { store, first, send } = await connectedStore();
  void store.release('hang', 'token');
  first.connected = false;
  await send('later');
  await clock.advance(4_999);
  assert.equal(first.isClosed, false);
  await clock.advance(1);
  assert.equal(first.isClosed, true);
});

test('a watch moves to the new client, and its caller is woken', async () => {
  const { store, clients, first, send } = await connectedStore();
  let wakes = 0;
  const watch = await store.watch?.('job', () => wakes++);
  first.connected = false;
  await send('later');
  assert.deepEqual([clients.map(({ watches }) => watches), wakes], [[0, 1], 1]);
  await watch?.[Symbol.asyncDispose]();
  assert.equal(clients[1]?.watches, 0);
});

test('close closes the client that the command uses, and one that is still connecting', async () => {
  const { store, clients, first, server, send } = await connectedStore();
  await store.connect();
  first.connected = false;
  await send('later');
  assert.equal(first.isClosed, false);
  (clients[1] as Client).connected = false;
  server.accept = never;
  const late = assert.rejects(store.release('late', 'token'));
  await clock.advance(1);
  await clock.passing(store.close());
  assert.deepEqual(
    clients.map(({ isClosed }) => isClosed),
    [true, true, true],
  );
  await clock.passing(late);
});
