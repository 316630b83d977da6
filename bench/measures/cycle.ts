/**
 * What it costs to take a free lock and to give it back, one after another and 100 at once, beside the bare client.
 * Each contestant has a process of its own, and all take turns in short slices: what else the machine does hits all
 * alike.
 */
import { type Contestant, type Session, ttl } from '../contestants/contestant.js';
import { contestants } from '../contestants/index.js';
import { processorTimeOf } from '../servers.js';
import { median, spread } from '../statistics.js';
import { number, type Table, withSpread } from '../table.js';
import { Worker } from '../workers.js';
import { type Bench, interleave, type Measure } from './measure.js';
import { proxied } from './waiters.js';

/** MariaDB's times scatter so much that the medians of fewer rounds differ widely for the same code. */
const rounds = 48;
/** Milliseconds for which one contestant runs before it is the turn of the next. */
const slice = 50;
/** Each slice follows this many milliseconds that are not timed, in which the server finishes its work for the last one. */
const leadIn = 10;
/**
 * Before a pattern is timed, each process makes many cycles in that pattern: V8 optimizes code after a number of calls,
 * and each pattern runs other code. On a slow server, the warm-up ends after `longest` milliseconds.
 */
const warmUp = { cycles: 12_000, step: 500, longest: 60_000 };
/** Each process then runs alone for this many milliseconds, since some costs of garbage collection begin only then. */
const runIn = 1_000;

const patterns = [
  { title: 'One after another', atOnce: 1, delay: 0 },
  { title: 'One after another, with the server 1 ms away', atOnce: 1, delay: 1 },
  { title: '100 at once', atOnce: 100, delay: 0 },
] as const;

export const measure: Measure = {
  tasks: { run },
  async run(bench) {
    const results = patterns.map((pattern) => ({
      ...pattern,
      costs: new Map<Contestant, Cost[]>(),
    }));
    for (const server of new Set(contestants.map((each) => each.server))) {
      const here = contestants.filter((each) => each.server === server);
      // Patterns with the same delay share their processes.
      for (const delay of new Set(patterns.map((each) => each.delay))) {
        const way =
          delay > 0 && here[0] ? await proxied(here[0], bench.addresses, delay) : undefined;
        if (delay > 0 && !way) continue;
        bench.progress(`${delay} ms, ${server}`);
        await using _proxy = way?.proxy;
        const workers = await startWorkers(way ?? bench, here);
        for (const { atOnce, costs } of results.filter((each) => each.delay === delay)) {
          for (const [contestant, own] of await compare(workers, atOnce))
            costs.set(contestant, own);
        }
        for (const worker of workers.values()) worker.end();
      }
    }
    return results.map(({ title, costs }) => tableOf(title, costs));
  },
};

/** What a cycle took, in microseconds. */
interface Cost {
  readonly wall: number;
  readonly client: number;
  readonly server: number;
}

interface Slice {
  readonly atOnce: number;
  readonly time: number;
  /** The least number of cycles. */
  readonly cycles?: number;
}

/** What a slice took, in microseconds. */
interface Spent {
  readonly cycles: number;
  readonly wall: number;
  readonly client: number;
}

async function startWorkers({ addresses }: Pick<Bench, 'addresses'>, here: readonly Contestant[]) {
  const workers = new Map<Contestant, Worker>();
  for (const contestant of here) {
    workers.set(contestant, await Worker.start('cycle', contestant, addresses));
  }
  return workers;
}

/** The processes warm up together, in steps, so that all make the same number of cycles. */
async function warm(workers: readonly Worker[], atOnce: number): Promise<void> {
  const end = performance.now() + warmUp.longest;
  const step = { atOnce, time: 0, cycles: warmUp.step } satisfies Slice;
  for (let done = 0; done < warmUp.cycles && performance.now() < end; done += warmUp.step) {
    await Promise.all(workers.map((worker) => worker.ask('run', step)));
  }
}

async function compare(
  workers: ReadonlyMap<Contestant, Worker>,
  atOnce: number,
): Promise<Map<Contestant, Cost[]>> {
  await warm([...workers.values()], atOnce);
  for (const worker of workers.values()) await worker.ask('run', { atOnce, time: runIn });
  const here = [...workers.keys()];
  const costs = new Map(here.map((contestant) => [contestant, [] as Cost[]]));
  await interleave(here, rounds, async (contestant) => {
    const worker = workers.get(contestant) as Worker;
    await worker.ask('run', { atOnce, time: leadIn } satisfies Slice);
    const before = processorTimeOf(contestant.server);
    const { cycles, wall, client } = await worker.ask<Spent>('run', {
      atOnce,
      time: slice,
    } satisfies Slice);
    const server = processorTimeOf(contestant.server) - before;
    const cost = { wall: wall / cycles, client: client / cycles, server: server / cycles };
    costs.get(contestant)?.push(cost);
  });
  return costs;
}

/** The task: makes cycles until it has made enough, and the time is over. */
async function run(session: Session, { atOnce, time, cycles = 0 }: Slice): Promise<Spent> {
  // The processes warm up at the same time, so each has locks of its own.
  const names = Array.from({ length: atOnce }, (_, index) => `cycle-${process.pid}-${index}`);
  const before = process.cpuUsage();
  const start = performance.now();
  let done = 0;
  while (done < cycles || performance.now() - start < time) {
    await Promise.all(names.map((name) => session.cycle(name)));
    done += atOnce;
  }
  const wall = (performance.now() - start) * 1_000;
  const { user, system } = process.cpuUsage(before);
  return { cycles: done, wall, client: user + system };
}

function tableOf(title: string, costs: ReadonlyMap<Contestant, Cost[]>): Table {
  const costsOf = (name: string | undefined) =>
    [...costs].find(([contestant]) => contestant.name === name)?.[1];
  const rows = [...costs].map(([contestant, own]) => {
    const bare = costsOf(contestant.bare);
    const speed = (of: (cost: Cost) => number) =>
      bare ? withSpread(spread(own.map((cost, round) => of(bare[round] as Cost) / of(cost)))) : '';
    return {
      contestant,
      cells: [
        withSpread(spread(own.map(({ wall }) => wall))),
        number(median(own.map(({ client }) => client))),
        number(median(own.map(({ server }) => server))),
        speed(({ wall }) => wall),
        speed(({ client, server }) => client + server),
      ],
    };
  });
  return {
    title,
    text: `Medians of ${rounds} slices of ${slice} ms, in brackets the middle half. The contestants of one server take turns in a random order, after a warm-up in this pattern. In it, they all make ${number(warmUp.cycles)} cycles, or as many as the slowest makes in ${warmUp.longest / 1_000} s, and then each runs for ${runIn / 1_000} s. The last columns compare with the bare client in the same round: 0.5 is half its speed. Locks have a ttl of ${ttl / 1_000} s.`,
    columns: [
      'µs a cycle',
      "client's processor, µs",
      "server's, µs",
      'speed, bare client = 1',
      'the same by processor time',
    ],
    rows,
  };
}
