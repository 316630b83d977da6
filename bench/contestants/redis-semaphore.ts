/** redis-semaphore's Mutex and Semaphore. */
import { openIoredis } from './clients.js';
import { type Contestant, ttl } from './contestant.js';

export const redisSemaphore: Contestant = {
  name: 'redis-semaphore',
  packages: ['redis-semaphore', 'ioredis'],
  server: 'redis',
  bare: 'bare ioredis',
  settings: 'defaults (retry every 10 ms, refresh at 0.8 of the ttl), but no limit to the wait',
  lacks: {},
  key: (name) => `mutex:${name}`,
  async open({ redis }) {
    const { Mutex, Semaphore } = await import('redis-semaphore');
    const client = await openIoredis(redis);
    const options = { lockTimeout: ttl, acquireTimeout: 24 * 3_600_000 };
    return {
      async cycle(name) {
        const mutex = new Mutex(client, name, options);
        if (!(await mutex.tryAcquire())) throw new Error(`${name} is taken`);
        await mutex.release();
      },
      async isRefused(name) {
        return !(await new Mutex(client, name, {
          ...options,
          acquireAttemptsLimit: 1,
        }).tryAcquire());
      },
      async section(name, body) {
        const mutex = new Mutex(client, name, options);
        await mutex.acquire();
        try {
          await body();
        } finally {
          await mutex.release();
        }
      },
      async hold(name, lockTimeout, onLockLost) {
        const mutex = new Mutex(client, name, { ...options, lockTimeout, onLockLost });
        await mutex.acquire();
        return () => mutex.release();
      },
      async share(name, limit) {
        const semaphore = new Semaphore(client, name, Math.min(limit, 1e9), options);
        await semaphore.acquire();
        return () => semaphore.release();
      },
    };
  },
};
