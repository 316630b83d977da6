/** Other lock libraries, with the same few functions for each, so that one test covers all of them. */
import { createRequire } from 'node:module';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { Mutex, RedlockMutex } from 'redis-semaphore';

/** A lock that another library holds, and does not renew. */
export interface OtherLease {
  /** The value of the key. */
  readonly value: string;
  /** Whether the server has extended the lock by another `ttl` milliseconds, whatever the clock of the library says. */
  extend(ttl: number): Promise<boolean>;
  /** Whether the server has freed the lock, if the library reports that. */
  release(): Promise<unknown>;
}

export interface OtherLibrary {
  /** The prefix with which a store of Dlock uses the same keys. */
  readonly prefix: string;
  /** Tries once to take a lock on the servers of all clients. Null if it is refused. */
  tryLock(clients: IoredisClient[], name: string, ttl: number): Promise<OtherLease | null>;
  /** Takes the lock, and polls every few milliseconds until it is free. */
  lock(clients: IoredisClient[], name: string, ttl: number): Promise<OtherLease>;
}

/** What all of them require: each works with ioredis only. */
export type IoredisClient = Redis;

/** A client of either version of ioredis, which is closed at the end of its block. */
export function connectIoredis(url: string, version: '5' | '6' = '6') {
  // A server that is down costs a vote, but no time. The commands that the tests use are the same in both versions.
  const options = { maxRetriesPerRequest: 0 };
  const client =
    version === '6' ? new Redis(url, options) : (new Redis5(url, options) as unknown as Redis);
  client.on('error', () => {});
  return Object.assign(client, { [Symbol.asyncDispose]: async () => client.disconnect() });
}

/** What the tests use of a lock of any version of redlock. */
interface RedlockLock {
  readonly value: string;
  /** When the lock ends in the view of the library. After that, it no longer asks the server. */
  readonly expiration: number;
}

interface Redlock {
  acquire(resources: string[], ttl: number): Promise<RedlockLock>;
  extend(lock: RedlockLock, ttl: number): Promise<unknown>;
  release(lock: RedlockLock): Promise<unknown>;
}

interface RedlockOptions {
  readonly retryCount: number;
  readonly retryDelay?: number;
  readonly retryJitter?: number;
}

type RedlockClass = new (clients: IoredisClient[], options: RedlockOptions) => Redlock;

const patient = { retryCount: -1, retryDelay: 20, retryJitter: 10 };

function redlock(Redlock: RedlockClass): OtherLibrary {
  const take = async (
    clients: IoredisClient[],
    name: string,
    ttl: number,
    options: RedlockOptions,
  ) => {
    const lock = await new Redlock(clients, options).acquire([name], ttl);
    // By default, it would repeat an extension that was refused.
    const once = new Redlock(clients, { retryCount: 0 });
    return {
      value: lock.value,
      extend(ttl: number) {
        // Lets the server decide, instead of the clock of the library.
        const late = Object.assign(Object.create(lock), { expiration: Infinity });
        return once.extend(late, ttl).then(() => true, isRefusal);
      },
      release: () => once.release(lock).then(() => true, isRefusal),
    };
  };
  return {
    prefix: '',
    tryLock: (clients, name, ttl) =>
      take(clients, name, ttl, { retryCount: 0 }).catch((error) => isRefusal(error) || null),
    lock: (clients, name, ttl) => take(clients, name, ttl, patient),
  };
}

/** Resolves to false for the errors by which redlock reports a refusal. Other errors are passed on. */
function isRefusal(error: Error): false {
  if (['LockError', 'ExecutionError'].includes(error.name)) return false;
  throw error;
}

function mutexes(
  create: (clients: IoredisClient[], ...rest: [string, MutexOptions]) => Mutex | RedlockMutex,
): OtherLibrary {
  const take = async (clients: IoredisClient[], name: string, ttl: number, patience: object) => {
    const options = { lockTimeout: ttl, refreshInterval: 0, ...patience };
    const mutex = create(clients, name, options);
    if (!(await mutex.tryAcquire())) return null;
    return {
      value: mutex.identifier,
      extend: (lockTimeout: number) =>
        create(clients, name, {
          lockTimeout,
          refreshInterval: 0,
          identifier: mutex.identifier,
          acquiredExternally: true,
        }).tryAcquire(),
      release: () => mutex.release(),
    };
  };
  return {
    prefix: 'mutex:',
    tryLock: (clients, name, ttl) => take(clients, name, ttl, { acquireAttemptsLimit: 1 }),
    async lock(clients, name, ttl) {
      const lease = await take(clients, name, ttl, { acquireTimeout: 60_000 });
      if (!lease) throw new Error('refused for a minute');
      return lease;
    },
  };
}

type MutexOptions = ConstructorParameters<typeof Mutex>[2];

const require = createRequire(import.meta.url);

export const Redlock4: RedlockClass = require('redlock');
const Redlock5: RedlockClass = require('redlock5').default;

/** redlock on one server, and on several independent ones. */
const redlocks: Record<string, OtherLibrary> = {
  'redlock 4': redlock(Redlock4),
  'redlock 5 beta': redlock(Redlock5),
};

export const onOneServer: Record<string, OtherLibrary> = {
  ...redlocks,
  'redis-semaphore, Mutex': mutexes(([client], name, options) => {
    return new Mutex(client as Redis, name, options);
  }),
};

export const onSeveralServers: Record<string, OtherLibrary> = {
  ...redlocks,
  'redis-semaphore, RedlockMutex': mutexes((clients, name, options) => {
    return new RedlockMutex(clients, name, options);
  }),
};
