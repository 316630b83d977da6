/**
 * `npm run stress crowds`: counts the requests of crowds on real servers, for INTERNALS.md. Each store object stands for
 * a process, since it has its own queue of callers.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { acquire, type LockStore, locked } from 'dlock-js';
import { DynamoStore } from 'dlock-js/dynamodb';
import { MongoStore } from 'dlock-js/mongodb';
import { QuorumStore } from 'dlock-js/quorum';
import { MongoClient } from 'mongodb';
import { clients } from '../../support/clients.js';
import { startCountingProxy } from '../../support/proxy/counting.js';
import { memcached } from '../../support/proxy/memcached.js';
import { passOnAfter, startProxy } from '../../support/proxy/proxy.js';
import { resp } from '../../support/proxy/resp.js';
import { localConfig, startDynamodb } from '../../support/servers/dynamodb.js';
import { startMongodb } from '../../support/servers/mongodb.js';
import { startMemcached, startRedis } from '../../support/servers.js';

/** In milliseconds: the distance to the server, and how long each process holds the lock. */
const [distance, work] = [10, 50];
const rounds = 5;

/** A store with a client of its own, which calls `count` with the kind of each request. */
type Open = (count: (kind: string, command?: string) => void) => LockStore;

const mongodb = await startMongodb();
const dynamodb = await startDynamodb();
const toMongodb = await startProxy(Number(mongodb.members[0]?.port), passOnAfter(distance));
const toDynamodb = await startProxy(dynamodb.port, passOnAfter(distance));

const onMongodb: Open = (count) => {
  const url = `mongodb://127.0.0.1:${toMongodb.port}/dlock?directConnection=true`;
  const client = new MongoClient(url, { monitorCommands: true });
  client.on('commandStarted', ({ commandName }) => {
    count(
      ['aggregate', 'getMore', 'killCursors'].includes(commandName) ? 'change stream' : 'locks',
    );
  });
  return new MongoStore(client.db().collection('dlock_locks'));
};

const onDynamodb: Open = (count) => {
  const client = new DynamoDB(localConfig(toDynamodb.port));
  client.middlewareStack.add((next, { commandName }) => (request) => {
    count('locks', commandName);
    return next(request);
  });
  return new DynamoStore(client);
};

/** All processes want one lock at the same moment, once in each round. */
async function rush(title: string, open: Open, processes: number): Promise<void> {
  const counts = new Map<string, number>();
  const count = (kind: string) => counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const stores = Array.from({ length: processes }, () => open(count));
  for (const store of stores) await locked(store, 'connect', () => {});
  counts.clear();
  for (let round = 0; round < rounds; round++) {
    const turn = (store: LockStore) =>
      locked(store, `rush ${processes} ${round}`, () => delay(work), { wait: Infinity }).catch(() =>
        count('failed calls'),
      );
    await Promise.all(stores.map(turn));
    // Long enough for each process to close its watch.
    await delay(2_000);
  }
  const each = [...counts].map(([kind, all]) => `${kind} ${(all / processes / rounds).toFixed(2)}`);
  console.log(`${title}, for each of ${processes} processes: ${each.join(', ')}`);
}

/** A thousand processes wait for a lock that stays held. */
async function wait(title: string, open: () => LockStore, proxy: { readonly commands: number }) {
  const stop = new AbortController();
  await acquire(open(), title, { ttl: 600_000, renew: false });
  const waits: Promise<unknown>[] = [];
  while (waits.length < 1_000) {
    const waiting = acquire(open(), title, { signal: stop.signal });
    waits.push(waiting.catch((error) => stop.signal.aborted || Promise.reject(error)));
    await delay(10);
  }
  await delay(10_000);
  const before = proxy.commands;
  await delay(60_000);
  console.log(`${title}, 1,000 processes: ${((proxy.commands - before) / 60).toFixed(0)} a second`);
  stop.abort();
  await Promise.all(waits);
}

async function countWritesOfWaiter(): Promise<void> {
  let writes = 0;
  const holder = onDynamodb(() => {});
  const waiter = onDynamodb((_kind, command) => (writes += Number(command !== 'GetItemCommand')));
  await acquire(holder, 'held', { ttl: '10m', renew: false });
  await locked(waiter, 'held', () => {}, { wait: '1m' });
  console.log(`DynamoDB (dynalite), one waiting process: ${writes} writes in a minute`);
}

async function countedRedis() {
  const proxy = await startCountingProxy((await startRedis()).port, resp);
  return { proxy, client: await clients['node-redis 6'](`redis://127.0.0.1:${proxy.port}`) };
}

for (const processes of [2, 10, 50]) {
  await rush('MongoDB', onMongodb, processes);
  await rush('DynamoDB (dynalite)', onDynamodb, processes);
}

await countWritesOfWaiter();

const toMemcached = await startCountingProxy((await startMemcached()).port, memcached);
const cache = await clients['memcache-client'](`memcache://127.0.0.1:${toMemcached.port}`);
await wait('Memcached', () => cache.createStore(), toMemcached);

const members = await Promise.all([countedRedis(), countedRedis(), countedRedis()]);
const openQuorum = () => new QuorumStore(members.map(({ client }) => client.createStore()));
await wait('A member of a quorum', openQuorum, members[0].proxy);
process.exit();
