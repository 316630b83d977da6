/**
 * A process that competes for a few locks, in several loops at once, and writes a journal of its leases. Its argument
 * has its orders. It ends when it is told to.
 */
import { setTimeout as delay } from 'node:timers/promises';
import {
  AcquireTimeoutError,
  acquire,
  type Lease,
  StoreError,
  subscribe,
  tryAcquire,
} from 'dlock-js';
import { altered } from '../../../src/testing/fixture.js';
import { connectStore } from '../../support/connect.js';
import { processGauges } from './gauges.js';
import { commonTime, Journal } from './journal.js';

export interface Orders {
  readonly url: string;
  readonly journal: string;
  readonly locks: readonly string[];
  /** The limits to choose from at random; null, as JSON writes Infinity, for any number. */
  readonly limits: readonly (number | null)[];
  /** The number of loops. Each takes one lock at a time. */
  readonly contenders: number;
  /** The longest pause of a loop between two leases, in milliseconds. */
  readonly rest: number;
  /** The ttl of the leases, and the timeout of the store, in milliseconds. */
  readonly ttl: number;
  readonly timeout: number;
  /** Whether leases are renewed. Then only a fault can cause a loss. */
  readonly renewed?: boolean | undefined;
}

export type Message = 'stop' | 'gauges';

const orders = JSON.parse(process.argv[2] ?? '') as Orders;
const { ttl } = orders;
const journal = new Journal(orders.journal);
const { store: opened } = await connectStore(orders.url, orders.timeout);
const acquireShared = opened.acquireShared?.bind(opened);
const store = altered(opened, {
  timeout: orders.timeout,
  acquireShared: acquireShared && countingGrants(acquireShared),
});

/**
 * For each token, the number of its shared requests that the store may have granted: all except the refused ones. The
 * client must not repeat requests by itself, as ioredis does.
 */
const possibleGrants = new Map<string, number>();

function countingGrants(send: NonNullable<typeof acquireShared>): typeof send {
  return async (lock, token, ...terms) => {
    const add = (count: number) =>
      possibleGrants.set(token, (possibleGrants.get(token) ?? 0) + count);
    add(1);
    const answer = await send(lock, token, ...terms);
    if (!answer.granted) add(-1);
    return answer;
  };
}

/** The leases of this process, by the names that events have for them. */
const held = new Map<string, { lease: Lease; attempt: number }>();

/** Called in the turn in which the lease gets its new deadline, so no other code has read it yet. */
subscribe('renewed', ({ token }) => {
  const known = held.get(token);
  if (!known) return;
  const at = commonTime();
  const { lease, attempt } = known;
  journal.write({ event: 'renewed', at, attempt, until: at + lease.remaining });
});

subscribe('store-error', ({ operation }) => {
  journal.write({ event: 'store-error', at: commonTime(), attempt: 0, operation });
});

/** The functions that take a lock, chosen at random with equal probability. */
const ways: ((lock: string, limit: number) => Promise<Lease | null>)[] = [
  (lock, limit) => tryAcquire(store, lock, { ttl, limit }),
  (lock, limit) => acquire(store, lock, { ttl, limit, wait: upTo(3 * ttl) }),
  (lock, limit) => acquire(store, lock, { ttl, limit, wait: upTo(3 * ttl), renew: false }),
  (lock, limit) => acquire(store, lock, { ttl, limit, signal: AbortSignal.timeout(upTo(3 * ttl)) }),
];
const chosen = orders.renewed ? ways.slice(0, 2) : ways;
/** How long a lease is held: mostly short, and sometimes longer than the ttl, so that it must be renewed. */
const bodies = [20, 50, 100, ttl / 2, 3 * ttl];

let running = true;
let attempts = 0;

async function contend(): Promise<void> {
  while (running) {
    await attempt(oneOf(orders.locks), oneOf(orders.limits) ?? Infinity);
    await delay(upTo(orders.rest));
  }
}

async function attempt(lock: string, limit: number): Promise<void> {
  attempts += 1;
  const attempt = attempts;
  journal.write({ event: 'requested', at: commonTime(), attempt, lock, limit });
  let lease: Lease | null;
  try {
    lease = await oneOf(chosen)(lock, limit);
  } catch (error) {
    journal.write({ event: verdictOn(error), at: commonTime(), attempt });
    return;
  }
  if (lease) await hold(lease, attempt);
  else journal.write({ event: 'refused', at: commonTime(), attempt });
}

async function hold(lease: Lease, attempt: number): Promise<void> {
  const granted = commonTime();
  const until = granted + lease.remaining;
  const repeated = (possibleGrants.get(lease.token) ?? 0) > 1;
  journal.write({ event: 'granted', at: granted, attempt, until, fence: lease.fence, repeated });
  let seen = granted;
  const tellLoss = () => journal.write({ event: 'lost', at: commonTime(), attempt, seen });
  if (lease.signal.aborted) tellLoss();
  else lease.signal.addEventListener('abort', tellLoss);

  const name = lease.token.slice(0, 8);
  held.set(name, { lease, attempt });
  const end = granted + upTo(oneOf(bodies));
  for (let at = granted; lease.held; at = commonTime()) {
    seen = at;
    if (at >= end) {
      journal.write({ event: 'released', at, attempt });
      break;
    }
    await delay(Math.min(10, end - at));
  }
  held.delete(name);
  await lease.release().catch(verdictOn);
}

/** How an attempt without a lease may end. Any other error is a fault of the library. */
function verdictOn(error: unknown): 'failed' | 'refused' | 'aborted' {
  if (error instanceof StoreError) return 'failed';
  if (error instanceof AcquireTimeoutError) return 'refused';
  if ((error as Error).name === 'TimeoutError') return 'aborted';
  throw error;
}

/** A whole number from 0 to below `most`. */
function upTo(most: number): number {
  return Math.floor(Math.random() * most);
}

function oneOf<T>(choices: readonly T[]): T {
  return choices[upTo(choices.length)] as T;
}

process.once('disconnect', () => {
  if (running) process.exit(1); // the process that gave the orders is dead
});
process.on('message', (message: Message) => {
  if (message === 'gauges') process.send?.(processGauges());
  else running = false;
});
await Promise.all(Array.from({ length: orders.contenders }, contend));
// Closing the client is no part of the run. It fails in mysql2 if a fault has left a connection half open.
process.exit();
