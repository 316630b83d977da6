/** Dlock on PostgreSQL beside advisory locks, through pools of the same size. */
import { advisoryLocks } from '../contestants/advisory.js';
import type { Session } from '../contestants/contestant.js';
import { onPostgres } from '../contestants/index.js';
import { type Case, compare, timed } from './fleets.js';
import type { Measure } from './measure.js';

const count = 100;

const ownNames: Case['parameters'] = (name, process) =>
  Array.from({ length: count }, (_, index) => `${name} ${process} ${index}`);

const cases: readonly Case[] = [
  {
    title: `${count} free locks at once`,
    text: `In each process, ${count} callers each take a new lock and release it. Each process has a pool of ten.`,
    task: 'cycleEach',
    parameters: ownNames,
  },
  {
    title: `${count} free locks with one call`,
    text: `Each process takes ${count} new locks with one call, and releases them.`,
    task: 'cycleAll',
    parameters: ownNames,
  },
  {
    title: `${count} readers of one lock`,
    text: `In each process, ${count} callers each share the same lock and release it.`,
    task: 'read',
    parameters: (name) => name,
  },
];

export const measure: Measure = {
  tasks: { cycleEach, cycleAll, read },
  run: (bench) =>
    compare(bench, 'advisory', onPostgres, advisoryLocks, cases, {
      delays: [0, 10],
      rounds: 41,
      warmUps: 100,
    }),
};

function cycleEach({ cycle }: Session, names: string[]) {
  return timed(() => Promise.all(names.map(cycle)));
}

function cycleAll({ cycleAll }: Session, names: string[]) {
  if (!cycleAll) throw new TypeError('it cannot take several locks');
  return timed(() => cycleAll(names));
}

function read({ share }: Session, name: string) {
  if (!share) throw new TypeError('it has no shared locks');
  const reader = async () => (await share(name, Number.POSITIVE_INFINITY))();
  return timed(() => Promise.all(Array.from({ length: count }, reader)));
}
