/** One schedule for each tenant, and all are due at once: how late the runs begin, and how much memory that takes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { dueIn, type Scheduler } from '../jobs/scheduler.js';
import { schedulers } from '../jobs/schedulers.js';
import { startStore } from '../jobs/stores.js';
import type { Runs, Tenants } from '../jobs/tenants.js';
import { median } from '../statistics.js';
import { number, type Row } from '../table.js';
import { Worker } from '../workers.js';
import { type Bench, failed, type Measure } from './measure.js';

/** How many schedules, on each kind of store. */
const counts = { redis: 5_000, 'persistent redis': 5_000, memcached: 5_000, postgres: 3_000 };
/** The pool of each server, on PostgreSQL. */
const maxConnections = 2;
/** Milliseconds from the first schedule to the due time. A slow machine starts again with the second. */
const leads = [11_000, 30_000];
/** In milliseconds: the least time between the last schedule and the due time. */
const rest = 2_000;
/** In milliseconds: from the due time to giving up, and from the last run to the end. */
const limit = 45_000;
const aftermath = 1_500;

export const measure: Measure = {
  async run(bench) {
    const rows: Row[] = [];
    for (const contestant of schedulers) {
      bench.progress(contestant.name);
      const count = counts[contestant.store];
      const cells = await cellsFor(contestant, count, bench).catch(failed);
      rows.push({ contestant, cells: [number(count), ...cells] });
    }
    const text = `Two servers have the same daily schedules, which they have created at least ${rest / 1_000} s before all are due. The store is on the same machine, the job does nothing, and each library has its default ttl. On PostgreSQL, each server has a pool of ${maxConnections}. One round, which ends ${aftermath / 1_000} s after the last run has begun, or ${limit / 1_000} s after the due time. The memory is the peak of the larger process. The processor time is that of both, from the due time on.`;
    const columns = [
      'schedules',
      'the median run is late by, s',
      'the last run, s',
      'peak memory, MB',
      'processor, s',
      'did not begin',
      'began again',
      'errors',
    ];
    return [{ title: 'All are due in the same second', text, columns, rows }];
  },
};

async function cellsFor(scheduler: Scheduler, count: number, bench: Bench): Promise<string[]> {
  for (const lead of leads) {
    const answers = await runAtOnce(scheduler, count, lead);
    if (!answers) continue;
    const [error] = answers.flatMap(({ errors }) => errors);
    if (error) bench.progress(`${scheduler.name}, the first error: ${error}`);
    return cellsOf(answers, count);
  }
  throw new Error('the schedules were not created in time');
}

/** Resolves to what each server has seen, or to undefined if the lead was too short to create the schedules. */
async function runAtOnce(scheduler: Scheduler, count: number, lead: number) {
  await using store = await startStore(scheduler);
  const file = new URL('../jobs/tenants.js', import.meta.url);
  const pool = scheduler.store === 'postgres' && { maxConnections };
  const args = [scheduler.name, JSON.stringify({ port: store.port, fleet: 'tenants', ...pool })];
  const servers = await Promise.all([Worker.fork(file, args), Worker.fork(file, args)]);
  const askAll = <Answer>(task: string, parameters?: unknown) =>
    Promise.all(servers.map((server) => server.ask<Answer>(task, parameters)));
  try {
    const due = dueIn(lead);
    await askAll('schedule', { count, due } satisfies Tenants);
    if (Date.now() > due - rest) return undefined;
    await sleep(due - Date.now());
    for (let begun = 0; begun < count && Date.now() < due + limit;) {
      await sleep(250);
      begun = (await askAll<number>('count')).reduce((sum, each) => sum + each);
    }
    await sleep(aftermath);
    return await askAll<Runs>('runs');
  } finally {
    for (const server of servers) server.end();
  }
}

function cellsOf(answers: readonly Runs[], count: number): string[] {
  const runs = answers.flatMap((answer) => answer.runs);
  const tenants = new Set(runs.map(({ tenant }) => tenant)).size;
  const seconds = runs.map(({ late }) => late / 1_000);
  return [
    number(median(seconds)),
    tenants < count ? '–' : number(Math.max(...seconds)),
    number(Math.max(...answers.map(({ memory }) => memory)) / 2 ** 20),
    number(answers.reduce((sum, { processor }) => sum + processor, 0)),
    `${count - tenants}`,
    `${runs.length - tenants}`,
    `${answers.flatMap(({ errors }) => errors).length}`,
  ];
}
