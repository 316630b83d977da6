/**
 * Runs some jobs again and again, each under a lock of its own, and reports each outcome. Half of them try once, and the
 * others wait through outages. At the first message it shuts down as the manual advises, and must then exit by itself.
 */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { DlockError, locked, settled } from 'dlock-js';
import { clients } from './clients.js';

export interface Report {
  readonly job: number;
  readonly outcome: 'ran' | 'held' | 'overtaken' | 'failed';
}

const [client = '', url = '', id, jobs] = process.argv.slice(2);
const [store, end] = (await clients[client]?.open(url)) ?? process.exit(64);
const shutdown = new AbortController();
const { signal } = shutdown;

/** The attempts that the client still has, and may send at any time. */
const underWay = new Set<{ readonly name: string }>();
const acquire = store.acquire.bind(store);
store.acquire = (name, ...rest) => {
  const attempt = { name };
  underWay.add(attempt);
  return acquire(name, ...rest).finally(() => underWay.delete(attempt));
};

async function run(job: number): Promise<Report['outcome']> {
  const name = `${id} ${job}`;
  const isTry = job % 2 === 0;
  const options = isTry ? { signal } : { signal, wait: 3_000, waitForStore: true };
  // An earlier attempt may take the lock just before this try, which docs/guarantees.md allows.
  const mayBeOvertaken = isTry && [...underWay].some((attempt) => attempt.name === name);
  try {
    const { ran } = await locked(store, name, () => delay(30 + 7 * job), options);
    if (ran) return 'ran';
    return mayBeOvertaken ? 'overtaken' : 'held';
  } catch (error) {
    if (error instanceof DlockError || error === signal.reason) return 'failed';
    throw error;
  }
}

const loops = Array.from({ length: Number(jobs) }, async (_, job) => {
  while (!signal.aborted) {
    const outcome = await run(job);
    process.send?.({ job, outcome } satisfies Report);
    await delay(outcome === 'ran' ? 20 : 200);
  }
});

await once(process, 'message');
shutdown.abort();
await Promise.all(loops);
await settled(store, { wait: 1_000 });
// A pool may fail to end while its server is away.
await Promise.resolve(end()).catch(() => {});
process.disconnect?.();
