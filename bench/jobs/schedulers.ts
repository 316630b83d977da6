/** The libraries that run scheduled jobs, each set up as well as its manual allows. */
import type { Job } from 'dlock-js/schedule';
import { isChosen } from '../choice.js';
import type { Body, Scheduler } from './scheduler.js';

const host = '127.0.0.1';

function dlock(
  store: Scheduler['store'],
  title: string,
  urlOf: (port: number) => string,
): Scheduler {
  return {
    name: `dlock-js, ${title}`,
    packages: [],
    store,
    settings:
      '`openStore` and `schedule`; `attempts` only where a number is wanted; `job.stop({ wait })` on SIGTERM',
    async open({ port, fleet, ttl, attempts, maxConnections }, onError) {
      const { openStore } = await import('dlock-js/open');
      const { schedule } = await import('dlock-js/schedule');
      const locks = await openStore(urlOf(port), { prefix: `${fleet}:`, ttl, maxConnections });
      const options = { onError, ...(attempts && { attempts }) };
      const jobs: Job[] = [];
      return {
        async schedule(name, pattern, body) {
          jobs.push(schedule(locks, name, pattern, ({ signal }) => body(signal), options));
        },
        async shutDown(wait) {
          await Promise.all(jobs.map((job) => job.stop({ wait })));
          await locks.close();
        },
      };
    },
  };
}

/** Its requests wait through an outage, and do not fail. */
async function openPatientRedis(port: number, onError: (error: unknown) => void) {
  const { Redis } = await import('ioredis');
  return new Redis(port, host, { maxRetriesPerRequest: null }).on('error', onError);
}

const nodeCron: Scheduler = {
  name: 'node-cron',
  packages: ['node-cron'],
  store: 'redis',
  settings:
    '`distributed`, with a coordinator of the bench that sends `SET NX PX` like `@node-cron/redis-coordinator`, but keeps the key, so that a late server does not repeat a short run; ioredis with `maxRetriesPerRequest: null`; `missedExecutionTolerance` of a minute; `shutdown(wait)` on SIGTERM. It has no option for attempts',
  async open({ port, fleet }, onError) {
    const { default: cron } = await import('node-cron');
    const redis = await openPatientRedis(port, onError);
    cron.setRunCoordinator({
      shouldRun: async (key, lease) =>
        (await redis.set(`${fleet}:${key}`, process.pid, 'PX', lease, 'NX')) === 'OK',
    });
    const options = { distributed: true, timezone: 'UTC', missedExecutionTolerance: 60_000 };
    return {
      async schedule(name, pattern, body) {
        const task = cron.schedule(pattern, () => body(), { name, ...options });
        task.on('execution:failed', ({ execution }) => onError(execution?.error));
      },
      shutDown: (wait) => cron.shutdown(wait),
    };
  },
};

const bullmq: Scheduler = {
  name: 'bullmq',
  packages: ['bullmq'],
  store: 'redis',
  settings:
    'one queue, `upsertJobScheduler` on each server, and a worker with `concurrency: 100`; `attempts` (3 unless a number is wanted) with a backoff of 1 s; `maxStartedAttempts` where a number is wanted; `lockDuration` is the ttl, and `stalledInterval` half of it; a job that has lost its lock is not cancelled, since it can then still complete; `worker.close()` on SIGTERM',
  async open({ port, fleet, ttl, attempts }, onError) {
    const { Queue, Worker } = await import('bullmq');
    const connection = await openPatientRedis(port, onError);
    const bodies = new Map<string, Body>();
    const queue = new Queue(fleet, { connection }).on('error', onError);
    const worker = new Worker(fleet, async (job) => bodies.get(job.name)?.(), {
      connection,
      concurrency: 100,
      // A worker that runs before its jobs are known would complete them without their bodies.
      autorun: false,
      ...(ttl && { lockDuration: ttl, stalledInterval: ttl / 2 }),
      ...(attempts && { maxStartedAttempts: attempts }),
    });
    worker.on('error', onError).on('failed', (_job, error) => onError(error));
    const opts = { attempts: attempts ?? 3, backoff: 1_000 };
    return {
      async schedule(name, pattern, body) {
        bodies.set(name, body);
        if (!worker.isRunning()) worker.run().catch(onError);
        await queue.upsertJobScheduler(name, { pattern, tz: 'UTC' }, { name, opts });
      },
      shutDown: () => worker.close(),
    };
  },
};

const all: readonly Scheduler[] = [
  dlock('redis', 'Redis', (port) => `redis://${host}:${port}`),
  dlock('memcached', 'Memcached', (port) => `memcache://${host}:${port}`),
  dlock('postgres', 'PostgreSQL', (port) => `postgres://postgres@${host}:${port}/postgres`),
  nodeCron,
  bullmq,
  {
    ...bullmq,
    name: 'bullmq, Redis persists',
    store: 'persistent redis',
    settings: 'the same, on a Redis with `appendonly yes`, as its manual advises',
  },
];

export const schedulers = all.filter(isChosen);

export function schedulerNamed(name: string | undefined): Scheduler {
  const scheduler = all.find((each) => each.name === name);
  if (!scheduler) throw new RangeError(`There is no scheduler ${name}`);
  return scheduler;
}
