/** All measures, by the names that the command line knows them by. A process loads only the one that it needs. */
import type { Measure } from './measure.js';

interface Entry {
  readonly title: string;
  load(): Promise<{ measure: Measure }>;
  /** It mostly waits, so the next measures do not wait for it. */
  readonly inBackground?: true;
}

export const measures: { readonly [name: string]: Entry } = {
  cycle: { title: 'Take a free lock, give it back', load: () => import('./cycle.js') },
  'hot-lock': { title: 'A hot lock', load: () => import('./hot-lock.js') },
  overload: { title: 'More attempts than the store can take', load: () => import('./overload.js') },
  pool: { title: 'A database from a URL', load: () => import('./pool.js') },
  burst: {
    title: 'A burst of waiters on one lock, in one process',
    load: () => import('./burst.js'),
  },
  crowd: {
    title: 'A thousand waiters behind a lock that another process holds',
    load: () => import('./crowd.js'),
  },
  turns: { title: 'Processes that loop over one lock', load: () => import('./turns.js') },
  sharing: { title: 'Many callers share one lock', load: () => import('./sharing.js') },
  several: { title: 'Several locks with one call', load: () => import('./several.js') },
  advisory: { title: 'PostgreSQL beside advisory locks', load: () => import('./advisory.js') },
  'lost-reply': {
    title: 'The reply to an acquire is lost',
    load: () => import('./lost-reply.js'),
    inBackground: true,
  },
  loss: { title: 'A lost lease is told', load: () => import('./loss.js') },
  schedules: {
    title: 'A thousand schedules in one process',
    load: () => import('./schedules.js'),
    inBackground: true,
  },
  'scheduled-job': { title: 'A scheduled job', load: () => import('./scheduled-job.js') },
  tenants: { title: 'A schedule for each tenant', load: () => import('./tenants.js') },
  leftovers: { title: 'What released locks leave behind', load: () => import('./leftovers.js') },
  status: { title: 'dlock --status', load: () => import('./status.js') },
};

export async function loadMeasure(name: string): Promise<Measure> {
  const entry = measures[name];
  if (!entry) throw new RangeError(`There is no measure ${name}`);
  return (await entry.load()).measure;
}
