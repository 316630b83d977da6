/**
 * The leases of etcd, with which keys expire. They last whole seconds, usually at least two. Each is used for a single
 * grant: so a request that arrives late can only affect a grant that has ended.
 */

import { outsideCallers } from '../../base/context.js';
import { idlePause } from '../../base/time/clock.js';
import { unexpected } from '../shared/replies.js';
import { count, EtcdError, notFound } from './answers.js';
import type { Gateway } from './gateway.js';

/** The delay before a lease is revoked, in milliseconds: the next holder takes the lock first. */
const revocationPause = 50;

export class EtcdLeases {
  readonly #gateway: Gateway;
  readonly #revocations = new Set<Promise<unknown>>();
  /** The shortest lease that the cluster grants, as far as the store knows, in seconds. */
  #minSeconds = 1;

  constructor(gateway: Gateway) {
    this.#gateway = gateway;
  }

  /** How many seconds the cluster grants for a lease of `ms` milliseconds. */
  secondsFor(ms: number): number {
    return Math.max(Math.ceil(ms / 1_000), this.#minSeconds);
  }

  /** Creates a lease of at least `ms` milliseconds, and resolves to its id. */
  async grant(ms: number): Promise<string> {
    const asked = Math.ceil(ms / 1_000);
    const answer = await this.#gateway.call('lease/grant', { TTL: `${asked}` }, 'repeatable');
    const granted = count(answer.TTL, answer);
    const { ID } = answer;
    if (typeof ID !== 'string' || !/^[1-9]\d*$/.test(ID) || granted < asked) {
      throw unexpected(answer);
    }
    if (granted > asked) this.#minSeconds = granted;
    return ID;
  }

  /**
   * Creates a lease, and passes it to `write`, which attaches a key to it. If the process or the server stalls in
   * between, the lease expires, and the write changes nothing. Then it is repeated once, with a new lease.
   */
  async use<T>(ms: number, write: (lease: string) => Promise<T>): Promise<T> {
    try {
      return await write(await this.grant(ms));
    } catch (error) {
      if (!isExpiredLease(error)) throw error;
      return write(await this.grant(ms));
    }
  }

  /** Restarts the time of a lease. Resolves to its length in seconds, or to 0 if it has expired. */
  async keepAlive(ID: string): Promise<number> {
    const answer = await this.#gateway.call('lease/keepalive', { ID }, 'repeatable');
    const result = Object(answer.result) as { ID?: unknown; TTL?: unknown };
    if (result.ID !== ID) throw unexpected(answer);
    return count(result.TTL, answer);
  }

  /** Resolves to the milliseconds until the lease has expired for certain, or to undefined if that is unknown. */
  async remaining(ID: string | undefined): Promise<number | undefined> {
    if (ID === undefined) return undefined;
    try {
      const answer = await this.#gateway.call('lease/timetolive', { ID }, 'repeatable');
      const seconds = Number(answer.TTL ?? 0);
      // etcd rounds down to whole seconds.
      return Number.isSafeInteger(seconds) && seconds >= 0 ? (seconds + 1) * 1_000 : undefined;
    } catch {
      return undefined; // the lock is held, whether or not the store knows for how long
    }
  }

  /**
   * Revokes a lease in the background, a moment later, so as not to delay the next holder. Best effort: if that fails,
   * the lease expires.
   */
  revoke(ID: string | undefined): void {
    if (ID === undefined) return;
    const revoke = async () => {
      await idlePause(revocationPause);
      await this.#gateway.call('lease/revoke', { ID }, 'repeatable');
    };
    const revoked = outsideCallers(revoke).catch(() => {});
    this.#revocations.add(revoked);
    void revoked.then(() => this.#revocations.delete(revoked));
  }

  /** Resolves once no leases are being revoked. */
  async settled(): Promise<void> {
    while (this.#revocations.size > 0) await Promise.all(this.#revocations);
  }
}

/** Whether a request has failed because its lease had expired. */
export function isExpiredLease(error: unknown): boolean {
  return error instanceof EtcdError && error.status === notFound;
}
