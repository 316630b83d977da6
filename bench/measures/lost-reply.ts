/**
 * The server grants a lock, the reply is lost and the connection cut. What the caller gets, and for how long the lock
 * is taken without a process that knows that it holds it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { startFaultyProxy } from '../../tests/support/proxy/faulty.js';
import { memcached } from '../../tests/support/proxy/memcached.js';
import { resp } from '../../tests/support/proxy/resp.js';
import { openMemcached, openNodeRedis } from '../contestants/clients.js';
import type { Addresses, Contestant, Session } from '../contestants/contestant.js';
import { able } from '../contestants/index.js';
import { number, type Table } from '../table.js';
import { Worker } from '../workers.js';
import { type Bench, failed, type Measure } from './measure.js';
import { freshName } from './waiters.js';

const life = 10_000;
const patience = 2 * life;

/** What the worker tells: how the call ended. */
interface Outcome {
  readonly granted: boolean;
  readonly error?: string;
  readonly took: number;
}

export const measure: Measure = {
  tasks: { warmUp: (session: Session, name: string) => session.cycle(name), take },
  async run(bench) {
    const { able: here, unable } = able('processes');
    const onWire = here.filter(({ server }) => server === 'redis' || server === 'memcached');
    // The proxies run in this process, which stands still while it loads a library and creates its first client.
    (await openNodeRedis(bench.addresses.redis)).destroy();
    (await openMemcached(bench.addresses.memcached)).shutdown();
    const rows = await Promise.all(
      onWire.map(async (contestant) => ({
        contestant,
        cells: await lose(contestant, bench).catch(failed),
      })),
    );
    const table: Table = {
      title: `ttl ${life / 1_000} s`,
      text: `The lock is free, a proxy forwards the request, swallows the reply and cuts the connection. An orphan: the lock is taken in the server, and nobody holds it; it ends when it is gone or its owner learns of it. All wait for the lock as in the measures before. The contestants run side by side, each on a lock of its own, and a whole run of the bench goes on with the next measure meanwhile.`,
      columns: ['the caller gets', 'after, ms', 'orphan, ms'],
      rows: [...rows, ...unable.map(({ contestant, reason }) => ({ contestant, cells: [reason] }))],
    };
    return [table];
  },
};

async function lose(contestant: Contestant, { addresses }: Bench): Promise<string[]> {
  const server = contestant.server as 'redis' | 'memcached';
  const proxy = await startFaultyProxy(addresses[server], { redis: resp, memcached }[server]);
  const through = { ...addresses, [server]: proxy.ports[0] };
  const worker = await Worker.start('lost-reply', contestant, through);
  const name = freshName();
  const watch = await watchKey(contestant, name, addresses);
  try {
    await worker.ask('warmUp', freshName());
    const lost = proxy.dropReply((words) => words.some((word) => word.includes(name)));
    const call = worker.ask<Outcome>('take', name).catch(died);
    const early = await Promise.race([lost, call]);
    if (early) throw new Error(early.error ?? 'granted, though the reply was lost');
    const cut = performance.now();
    const orphan = await watch.read();
    if (!orphan.holder) throw new Error('the lost reply was not a grant');
    const outcome = await Promise.race([call, sleep(patience, undefined)]);
    if (!outcome) return ['nothing', `> ${patience}`, `> ${patience}`];
    const { granted, error, took } = outcome;
    const hasSameHolder = async () => (await watch.read()).holder === orphan.holder;
    if (granted) {
      // A repeated attempt may lengthen the grant. After its expiry, the same token stands for a new one.
      const isSameGrant = (await hasSameHolder()) && Date.now() < orphan.end;
      return [isSameGrant ? 'the lease' : 'a later lease', number(took), number(took)];
    }
    while (await hasSameHolder()) await sleep(5);
    return [error ?? '', number(took), number(performance.now() - cut)];
  } finally {
    worker.end();
    watch.end();
    await proxy[Symbol.asyncDispose]();
  }
}

function died(error: Error): Outcome {
  return { granted: false, error: error.message, took: Number.NaN };
}

/** Reads, past the proxy, who holds the lock and until when. For Memcached, the time is an estimate. */
async function watchKey(contestant: Contestant, name: string, { redis, memcached }: Addresses) {
  const key = contestant.key(name);
  if (contestant.server === 'redis') {
    const client = await openNodeRedis(redis);
    const read = async () => {
      const [holder, end] = await Promise.all([client.get(key), client.pExpireTime(key)]);
      return { holder, end };
    };
    return { read, end: () => client.destroy() };
  }
  const client = await openMemcached(memcached);
  const read = async () => {
    const holder = (await client.get<string>(key))?.value;
    return { holder, end: Date.now() + life };
  };
  return { read, end: () => client.shutdown() };
}

async function take(session: Session, name: string): Promise<Outcome> {
  const start = performance.now();
  const elapsed = () => performance.now() - start;
  try {
    await session.hold(name, life, () => {});
    return { granted: true, took: elapsed() };
  } catch (error) {
    return { granted: false, error: `an error: ${(error as Error).message}`, took: elapsed() };
  }
}
