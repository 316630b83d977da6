/** redlock 5 beta, on one server. */
import { openIoredis } from './clients.js';
import { type Contestant, holdWhile, ttl } from './contestant.js';

/** Other peers name their keys as plainly. */
const key = (name: string) => `redlock:${name}`;

export const redlock: Contestant = {
  name: 'redlock',
  packages: ['redlock', 'ioredis'],
  server: 'redis',
  bare: 'bare ioredis',
  settings: 'defaults (retry every 200 ± 100 ms), but no limit to the retries',
  lacks: {},
  key,
  async open({ redis }) {
    const { default: Redlock, ExecutionError } = await import('redlock');
    const client = await openIoredis(redis);
    const locks = new Redlock([client], { retryCount: -1 });
    return {
      async cycle(name) {
        const lock = await locks.acquire([key(name)], ttl);
        await lock.release();
      },
      async cycleAll(names) {
        const lock = await locks.acquire(names.map(key), ttl);
        await lock.release();
      },
      isRefused: (name) =>
        locks.acquire([key(name)], ttl, { retryCount: 0 }).then(
          () => false,
          (error) => error instanceof ExecutionError || Promise.reject(error),
        ),
      section: (name, body) => locks.using([key(name)], ttl, body),
      hold: (name, ttl, onLost) =>
        holdWhile((body) =>
          locks.using([key(name)], ttl, (signal) => {
            signal.addEventListener('abort', onLost);
            return body();
          }),
        ),
    };
  },
};
