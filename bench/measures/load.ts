/** What happens to held leases while their process makes many attempts, with the server some milliseconds away. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Contestant, Session } from '../contestants/contestant.js';
import { underLoad } from '../contestants/index.js';
import { number, type Row, type Table } from '../table.js';
import { Worker } from '../workers.js';
import type { Bench, Measure } from './measure.js';
import { freshName, proxied } from './waiters.js';

/** In milliseconds. Each load lasts for three ttls. */
const ttl = 3_000;
const triesPerSecond = 3_000;
const heldLeases = 100;
/** As the pages of the stores advise. */
const poolSize = 2;

const percent = (part: number, whole: number) => `${number((100 * part) / whole)} %`;

export const hotLock: Measure = {
  title: 'A hot lock',
  tasks: { tryHeldLock },
  async run(bench) {
    const tables: Table[] = [];
    for (const delay of [1, 10]) {
      const rows: Row[] = [];
      for (const contestant of underLoad) {
        const { result, requests } = await ask(bench, contestant, delay, 'hot-lock', tryHeldLock);
        const { calls, failed, lost, processor } = result;
        const cells = [
          percent(failed, calls),
          requests === undefined ? 'no wire' : number(requests / ((3 * ttl) / 1_000)),
          number(processor / calls),
          lost ? 'lost' : 'lives',
        ];
        rows.push({ contestant, cells });
      }
      tables.push({
        title: `The server ${delay} ms away`,
        text: `A process holds a lock with a ttl of ${ttl / 1_000} s, and tries the same lock ${number(triesPerSecond)} times a second, for three ttls. Pools have ${poolSize} connections.`,
        columns: ['tries that fail', 'requests a second', 'processor for a try, µs', 'the lease'],
        rows,
      });
    }
    return tables;
  },
};

export const overload: Measure = {
  title: 'More attempts than the store can take',
  tasks: { exceedCapacity },
  async run(bench) {
    const rows: Row[] = [];
    for (const contestant of underLoad.filter(({ name }) => name.startsWith('dlock'))) {
      const { result } = await ask(bench, contestant, 10, 'overload', exceedCapacity);
      const { capacity, calls, failed, overloaded, lost, recovery, memory } = result;
      const cells = [
        number(capacity),
        number(calls / ((3 * ttl) / 1_000)),
        percent(overloaded, calls),
        percent(failed - overloaded, calls),
        `${lost}`,
        number(recovery),
        number(memory / 2 ** 20),
      ];
      rows.push({ contestant, cells });
    }
    const text = `A process holds ${heldLeases} leases with a ttl of ${ttl / 1_000} s. For three ttls, it takes and releases other locks at twice the rate that it reached before, as far as its processor allows. Pools have ${poolSize} connections.`;
    const columns = [
      'capacity, a second',
      'attempts a second',
      'fail as overloaded',
      'fail otherwise',
      'leases lost',
      'next success after the load, ms',
      'peak memory, MB',
    ];
    return [{ title: 'The server 10 ms away', text, columns, rows }];
  },
};

/** Runs a task in a worker whose server is `delay` milliseconds away. */
async function ask<Result>(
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

async function tryHeldLock(session: Session, name: string) {
  let lost = false;
  await session.hold(name, ttl, () => {
    lost = true;
  });
  const before = process.cpuUsage();
  const load = await callAtRate(triesPerSecond, async () => {
    // A try can only succeed after the lease has expired.
    if (!(await session.isRefused?.(name))) lost = true;
  });
  await load.ended;
  const { user, system } = process.cpuUsage(before);
  return { ...load.counts, lost, processor: user + system };
}

async function exceedCapacity(session: Session, name: string) {
  let lost = 0;
  for (let index = 0; index < heldLeases; index++) {
    await session.hold(`${name} held ${index}`, ttl, () => lost++);
  }
  let names = 0;
  const cycle = () => session.cycle(`${name} ${names++}`);
  const capacity = await capacityOf(cycle);
  const load = await callAtRate(2 * capacity, cycle);
  const end = performance.now();
  let isServed = false;
  while (!isServed)
    isServed = await cycle().then(
      () => true,
      () => false,
    );
  const recovery = performance.now() - end;
  await load.ended;
  const memory = process.resourceUsage().maxRSS * 1_024;
  return { ...load.counts, capacity, lost, recovery, memory };
}

/** The most calls a second, with more and more concurrent callers, until these have to wait for long. */
async function capacityOf(call: () => Promise<void>): Promise<number> {
  let best = 0;
  for (let callers = 8, seconds = 0; callers <= 2_048 && seconds < 1.2; callers *= 2) {
    const start = performance.now();
    let calls = 0;
    const repeat = async () => {
      for (; performance.now() - start < 700; calls++) await call();
    };
    await Promise.all(Array.from({ length: callers }, repeat));
    seconds = (performance.now() - start) / 1_000;
    best = Math.max(best, calls / seconds);
  }
  return best;
}

/** Resolves after three ttls, with the last call. A process that falls behind skips calls, as a busy server does. */
async function callAtRate(perSecond: number, call: () => Promise<void>) {
  const counts = { calls: 0, failed: 0, overloaded: 0 };
  const pending = new Set<Promise<unknown>>();
  const start = performance.now();
  for (let due = 0, last = start; last < start + 3 * ttl; await sleep(1)) {
    const present = performance.now();
    due += (Math.min(present - last, 20) * perSecond) / 1_000;
    last = present;
    for (; counts.calls < due; counts.calls++) {
      const ended: Promise<unknown> = call()
        .catch((error) => {
          counts.failed += 1;
          if (/overloaded/.test(error.message)) counts.overloaded += 1;
        })
        .then(() => pending.delete(ended));
      pending.add(ended);
    }
  }
  return { counts, ended: Promise.all(pending) };
}
