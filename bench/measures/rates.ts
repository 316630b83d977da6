/** What the measures of load have in common: they call as fast as possible, or at a given rate. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Contestant, Session } from '../contestants/contestant.js';
import { number } from '../table.js';
import { Worker } from '../workers.js';
import type { Bench } from './measure.js';
import { freshName, proxied } from './waiters.js';

/** As the pages of the stores advise. */
export const poolSize = 2;
/** The leases that a busy process holds. Their ttl is in milliseconds. */
export const held = { leases: 100, ttl: 3_000 };
/** For how long each number of callers is tried, in milliseconds. */
const step = 500;

export const percent = (part: number, whole: number) => `${number((100 * part) / whole)} %`;

/** Runs a task in a worker whose server is `delay` milliseconds away. */
export async function askFromAfar<Result>(
  { addresses, progress }: Bench,
  contestant: Contestant,
  delay: number,
  measure: string,
  task: (session: Session, name: string) => Promise<Result>,
) {
  progress(`${delay} ms, ${contestant.name}`);
  const way = await proxied(contestant, addresses, delay);
  await using proxy = way?.proxy;
  const through = { ...(way?.addresses ?? addresses), poolSize };
  const worker = await Worker.start(measure, contestant, through);
  const result = await worker.ask<Result>(task.name, freshName()).finally(() => worker.end());
  return { result, requests: proxy?.commands };
}

/** Takes the leases of a busy process. The result counts those that are lost from then on. */
export async function holdLeases(session: Session, name: string): Promise<{ lost: number }> {
  const count = { lost: 0 };
  for (let index = 0; index < held.leases; index++) {
    await session.hold(`${name} held ${index}`, held.ttl, () => count.lost++);
  }
  return count;
}

/** A function that takes and releases a new lock with each call. */
export function cycles(session: Session, name: string): () => Promise<void> {
  let count = 0;
  return () => session.cycle(`${name} ${count++}`);
}

/** The most calls a second, with more and more concurrent callers, until these have to wait for long. */
export async function capacityOf(call: () => Promise<void>): Promise<number> {
  let best = 0;
  for (let callers = 8, took = 0; callers <= 2_048 && took < 2 * step; callers *= 2) {
    const start = performance.now();
    let calls = 0;
    const repeat = async () => {
      for (; performance.now() - start < step; calls++) await call();
    };
    await Promise.all(Array.from({ length: callers }, repeat));
    took = performance.now() - start;
    best = Math.max(best, (1_000 * calls) / took);
  }
  return best;
}

/**
 * Resolves after `duration` milliseconds, with the last call. A process that falls behind skips calls, as a busy server
 * does.
 */
export async function callAtRate(perSecond: number, duration: number, call: () => Promise<void>) {
  const counts = { calls: 0, served: 0, failed: 0, overloaded: 0 };
  const countFailure = (error: Error) => {
    counts.failed += 1;
    if (/overloaded/.test(error.message)) counts.overloaded += 1;
  };
  const pending = new Set<Promise<unknown>>();
  const start = performance.now();
  for (let due = 0, last = start; last < start + duration; await sleep(1)) {
    const present = performance.now();
    due += (Math.min(present - last, 20) * perSecond) / 1_000;
    last = present;
    for (; counts.calls < due; counts.calls++) {
      const ended: Promise<unknown> = call()
        .then(() => counts.served++, countFailure)
        .then(() => pending.delete(ended));
      pending.add(ended);
    }
  }
  return { counts, ended: Promise.all(pending) };
}
