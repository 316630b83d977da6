/** Many callers that want one shared lock at once: readers, a semaphore with room for all, and a full one. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Session } from '../contestants/contestant.js';
import { sharing } from '../contestants/index.js';
import { redisSemaphore } from '../contestants/redis-semaphore.js';
import { type Case, compare, timed } from './fleets.js';
import type { Measure } from './measure.js';

/** How long a task works under the lock, in milliseconds. */
const work = 20;

interface Callers {
  readonly name: string;
  readonly callers: number;
  readonly limit: number;
}

/** Divides the callers among the processes. */
const divided =
  (callers: number, limit: number): Case['parameters'] =>
  (name, _, processes): Callers => ({ name, callers: callers / processes, limit });

const untilAllHold =
  'The callers are divided among the processes, and all wait for a free lock. The time ends when all hold it; the requests include the releases.';

const cases: readonly Case[] = [
  {
    title: '300 readers',
    text: `${untilAllHold} redis-semaphore has no readers, and gets a limit that is never reached.`,
    task: 'holdTogether',
    parameters: divided(300, Number.POSITIVE_INFINITY),
  },
  {
    title: '300 callers with a limit of 500',
    text: untilAllHold,
    task: 'holdTogether',
    parameters: divided(300, 500),
  },
  {
    title: '200 tasks with a limit of 20',
    text: `The tasks are divided among the processes. Each waits for the lock, works for ${work} ms and releases it.`,
    task: 'runTasks',
    parameters: divided(200, 20),
  },
];

export const measure: Measure = {
  tasks: { holdTogether, runTasks },
  run: (bench) => compare(bench, 'sharing', sharing, redisSemaphore, cases),
};

function holdTogether(session: Session, { name, callers, limit }: Callers) {
  return timed(async (stop) => {
    const releases = await times(callers, () => share(session, name, limit));
    stop();
    await Promise.all(releases.map((release) => release()));
  });
}

function runTasks(session: Session, { name, callers, limit }: Callers) {
  const task = async () => {
    const release = await share(session, name, limit);
    await sleep(work);
    await release();
  };
  return timed(() => times(callers, task));
}

function share(session: Session, name: string, limit: number) {
  if (!session.share) throw new TypeError('it has no shared locks');
  return session.share(name, limit);
}

function times<T>(length: number, call: () => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, call));
}
