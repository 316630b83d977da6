/** What the measures of many grants have in common: one process or four do a case at once, with the server some way off. */
import type { CountingProxy } from '../../tests/support/proxy/counting.js';
import type { Contestant } from '../contestants/contestant.js';
import { median, spread } from '../statistics.js';
import { number, type Row, type Table, withSpread } from '../table.js';
import { Worker } from '../workers.js';
import { type Bench, interleave } from './measure.js';
import { attempt, freshName, proxied } from './waiters.js';

const sizes = [1, 4];
/** In milliseconds. */
const enough = 1_500;

interface Settings {
  /** How many milliseconds the server is away. With 0 there is no proxy, so no requests are counted. */
  readonly delays: readonly number[];
  /** How often a case is timed, unless its runs have taken `enough` together. */
  readonly rounds: number;
  /** How often a case runs before it is timed, unless those runs have taken `enough` together. */
  readonly warmUps: number;
}

export interface Case {
  readonly title: string;
  readonly text: string;
  /** The task of the workers, which resolves to a `Timing`. */
  readonly task: string;
  /** The parameters for the process `index` of `processes`. `name` is a lock that nobody has used before. */
  parameters(name: string, index: number, processes: number): unknown;
}

/** What one process has measured, in milliseconds. The times count from the epoch, since other processes compare them. */
export interface Timing {
  readonly start: number;
  readonly end: number;
  readonly processor: number;
}

interface Run {
  readonly time: number;
  readonly requests: number;
  readonly processor: number;
}

/** A contestant's processes, behind a proxy if there is a wire. */
interface Fleet {
  readonly contestant: Contestant;
  readonly workers: readonly Worker[];
  readonly proxy: CountingProxy | undefined;
  failure?: string;
}

const now = () => performance.timeOrigin + performance.now();

/** Times `work` in a worker. It may call `stop` to end the time early; its processor time counts in full. */
export async function timed(work: (stop: () => void) => Promise<unknown>): Promise<Timing> {
  const before = process.cpuUsage();
  const start = now();
  let end: number | undefined;
  await work(() => {
    end = now();
  });
  end ??= now();
  const { user, system } = process.cpuUsage(before);
  return { start, end, processor: (user + system) / 1_000 };
}

/** One table for each case and delay. The times are compared with those of `peer`. */
export async function compare(
  bench: Bench,
  measure: string,
  contestants: readonly Contestant[],
  peer: Contestant,
  cases: readonly Case[],
  settings: Settings = { delays: [1, 10], rounds: 9, warmUps: 20 },
): Promise<Table[]> {
  const { delays } = settings;
  const tables: Table[] = [];
  for (const delay of delays) {
    const fleets: Fleet[] = [];
    for (const contestant of contestants) {
      const way = delay > 0 ? await proxied(contestant, bench.addresses, delay) : undefined;
      // Files are not some way off, so they are measured once.
      if (!way && delay !== delays[0]) continue;
      const start = () => Worker.start(measure, contestant, way?.addresses ?? bench.addresses);
      const workers = await Promise.all(Array.from({ length: Math.max(...sizes) }, start));
      fleets.push({ contestant, workers, proxy: way?.proxy });
    }
    for (const each of cases) {
      bench.progress(`${delay} ms, ${each.title}`);
      tables.push(await tableOf(each, delay, fleets, peer, settings));
    }
    for (const { workers, proxy } of fleets) {
      for (const worker of workers) worker.end();
      await proxy?.[Symbol.asyncDispose]();
    }
  }
  return tables;
}

async function tableOf(
  each: Case,
  delay: number,
  fleets: Fleet[],
  peer: Contestant,
  { rounds, warmUps }: Settings,
): Promise<Table> {
  const results: Map<Contestant, Run[]>[] = [];
  await repeat(each, fleets, Math.max(...sizes), warmUps);
  for (const size of sizes) results.push(await repeat(each, fleets, size, rounds));
  const rowOf = ({ contestant, failure }: Fleet): Row => ({
    contestant,
    cells: failure
      ? [failure]
      : results.flatMap((runs) => cellsOf(runs.get(contestant), runs.get(peer))),
  });
  return {
    title: `${each.title}, ${delay > 0 ? `the server ${delay} ms away` : 'on loopback'}`,
    text: `${each.text} The figures are medians of ${rounds} runs, or of fewer once these have taken ${enough / 1_000} s together; in brackets the middle half. Requests and processor time are those of all processes together.`,
    columns: sizes.flatMap((size) => [
      `${size === 1 ? '1 process' : `${size} processes`}, ms`,
      `× ${peer.name}`,
      'requests',
      'processor, ms',
    ]),
    rows: fleets.map(rowOf),
  };
}

/** Runs a case up to `times` times for each contestant, in turns. */
async function repeat(
  each: Case,
  fleets: readonly Fleet[],
  size: number,
  times: number,
): Promise<Map<Contestant, Run[]>> {
  const all = new Map(fleets.map(({ contestant }): [Contestant, Run[]] => [contestant, []]));
  await interleave(fleets, times, (fleet) =>
    attempt(fleet, async () => {
      const runs = all.get(fleet.contestant) as Run[];
      const spent = runs.reduce((sum, { time }) => sum + time, 0);
      if (spent < enough) runs.push(await run(each, fleet, size));
    }),
  );
  return all;
}

async function run(
  { task, parameters }: Case,
  { workers, proxy }: Fleet,
  size: number,
): Promise<Run> {
  const name = freshName();
  const before = proxy?.commands ?? Number.NaN;
  const timings = await Promise.all(
    workers
      .slice(0, size)
      .map((worker, index) => worker.ask<Timing>(task, parameters(name, index, size))),
  );
  return {
    time:
      Math.max(...timings.map(({ end }) => end)) - Math.min(...timings.map(({ start }) => start)),
    requests: (proxy?.commands ?? Number.NaN) - before,
    processor: timings.reduce((sum, { processor }) => sum + processor, 0),
  };
}

function cellsOf(runs: readonly Run[] = [], peer: readonly Run[] = []): string[] {
  const times = runs.map(({ time }) => time);
  const requests = median(runs.map(({ requests }) => requests));
  return [
    runs.length > 1 ? withSpread(spread(times)) : number(median(times)),
    number(median(times) / median(peer.map(({ time }) => time))),
    Number.isNaN(requests) ? 'not counted' : Math.round(requests).toLocaleString('en-US'),
    number(median(runs.map(({ processor }) => processor))),
  ];
}
