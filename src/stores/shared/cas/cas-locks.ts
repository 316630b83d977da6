/**
 * Locks in a store whose server does not know the rules of the queue: files, MongoDB and DynamoDB. Each operation reads
 * the whole state of a lock, lets {@link QueuedLock} compute the next one, and writes that by compare-and-swap. If
 * another process has changed the lock since, the operation starts over.
 */
import { clock, pause } from '../../../base/clock.js';
import { growingPauses } from '../../../base/pauses.js';
import { within } from '../../../base/time-limit.js';
import type { Attempt } from '../../../store.js';
import { runExclusive } from '../keyed-mutex.js';
import { checkRequest } from '../requests.js';
import type { QueuedLock } from './queued-lock.js';

/** A lock as a request has just read it. */
export interface LockSnapshot {
  readonly lock: QueuedLock;
  /** The time of the store during the request, in milliseconds since 1970. */
  readonly now: number;
  /** The last fence that was granted; 0: unknown. */
  readonly fence: number;
  /**
   * Writes the changed lock, and `fence` as the last one granted. Resolves to false, and writes nothing, if another
   * process has changed the lock since it was read.
   */
  swap(fence: number): Promise<boolean>;
}

let instances = 0;

type Operation<T> = (lock: QueuedLock, now: number, nextFence: () => number) => T;

export class CasLocks {
  readonly #id = ++instances;
  readonly #timeout: number;
  readonly #find: (name: string) => Promise<LockSnapshot>;
  readonly #mailbox: () => string;

  /**
   * @param timeout for a whole operation, in milliseconds.
   * @param mailbox returns the address at which other processes can wake this one; empty while they cannot.
   */
  constructor(
    timeout: number,
    find: (name: string) => Promise<LockSnapshot>,
    mailbox: () => string = () => '',
  ) {
    this.#timeout = timeout;
    this.#find = find;
    this.#mailbox = mailbox;
  }

  /** @param found the lock, if the store has just read it: saves a round trip. */
  async acquire(
    name: string,
    token: string,
    ttl: number,
    limit: number,
    patience?: number,
    found?: LockSnapshot,
  ): Promise<Attempt> {
    checkRequest('acquire', token, ttl);
    const request = { token, ttl: Math.ceil(ttl), limit, patience, mailbox: this.#mailbox() };
    return this.#operate(name, (lock, now, fence) => lock.acquire(request, now, fence), found);
  }

  async extend(name: string, token: string, ttl: number): Promise<boolean> {
    checkRequest('extend', token, ttl);
    return this.#operate(name, (lock, now) => lock.extend(token, Math.ceil(ttl), now));
  }

  async release(name: string, token: string, heir?: string): Promise<boolean> {
    checkRequest('release', token, 0);
    let end = 0;
    return this.#operate(name, (lock, now) => {
      const holder = lock.holders.get(token);
      if (holder?.fence !== undefined) end = holder.end;
      // If the answer to a swap is lost, and another process then changes the lock, the swap seems to have failed. But
      // the token held the lock until `end`, and only its own release can have ended that earlier.
      return lock.release(token, now, heir) || now < end;
    });
  }

  /**
   * Runs the operations of this process on one lock one after another: at once, they would make each other start over.
   * The time limit keeps an operation without an answer from blocking those behind it. It includes the time in line:
   * otherwise, requests that have timed out during an outage would keep out new ones for long after it.
   *
   * The time limit does not end the returned promise: a swap in flight may still take the lock, and the core gives that
   * back once the promise has settled.
   */
  #operate<T>(name: string, operation: Operation<T>, found?: LockSnapshot): Promise<T> {
    const end = clock.monotonic() + this.#timeout;
    return new Promise((resolve) => {
      const bounded = () => {
        const answer = this.#swap(name, operation, end, found);
        resolve(answer);
        return within(end - clock.monotonic(), 'no answer', answer);
      };
      runExclusive(`${this.#id} ${name}`, bounded).catch(() => {});
    });
  }

  async #swap<T>(
    name: string,
    operation: Operation<T>,
    end: number,
    known?: LockSnapshot,
  ): Promise<T> {
    const assertInTime = () => {
      if (clock.monotonic() < end) return;
      throw new Error('the store is too slow, or too many processes change the lock at once');
    };
    const pauses = growingPauses(1, 100);
    for (let found = known; ; found = undefined) {
      assertInTime();
      found ??= await this.#find(name);
      const { lock, now } = found;
      let { fence } = found;
      const answer = operation(lock, now, () => {
        fence = fenceAfter(fence, now);
        return fence;
      });
      if (!lock.isChanged) return answer;
      // The caller has timed out by now, and would only have to give the lock back.
      assertInTime();
      if (await found.swap(fence)) return answer;
      await pause(pauses.next().value);
    }
  }
}

/**
 * At least the time in microseconds: a store may drop a lock that was long unused, and with it the last fence, but the
 * next fence must still be larger.
 */
function fenceAfter(last: number, now: number): number {
  const fence = Math.max(last + 1, now * 1_000);
  if (!Number.isSafeInteger(fence)) throw new RangeError(`${fence} is too large for a fence`);
  return fence;
}
