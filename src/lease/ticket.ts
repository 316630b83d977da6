/** The ticket by which a lease goes from one process to another. */
import { checkLimit, checkTime, requirements } from '../base/arguments/arguments.js';
import { lockNamed } from '../base/arguments/names.js';

/**
 * What `handOver` returns and `adopt` takes, as plain JSON. Keep it secret, since anyone who knows it can hold or
 * release the lock. It contains no deadline, since clocks differ: `adopt` asks the store.
 */
export interface LeaseTicket {
  /** The name of the lock. */
  readonly name: string;
  /** Identifies the holder to the store. */
  readonly token: string;
  /** The time to live of the lease, in milliseconds. `adopt` asks for at most this ttl. */
  readonly ttl: number;
  /** The fence of the lease, where the store has fences. */
  readonly fence?: number | undefined;
  /** The `limit` of the lease, if it is more than 1. JSON turns `Infinity` into `null`, which `adopt` understands. */
  readonly limit?: number | undefined;
}

/** Checks a ticket. No message quotes the token, which is a secret. */
export function readTicket(ticket: LeaseTicket): LeaseTicket {
  const { name, token, ttl, fence, limit = 1 } = ticket ?? {};
  if (token === undefined) {
    throw new TypeError(
      'The token in the ticket is missing: adopt needs the object that lease.handOver() returns, not a string or the JSON of a lease',
    );
  }
  const lock = lockNamed(name);
  const must = requirements(lock);
  const isToken = typeof token === 'string' && /^[0-9a-f]{32}$/.test(token);
  must(TypeError, isToken, 'The token in the ticket', 'be what handOver gave', typeof token);
  checkTime(lock, 'The ttl in the ticket', ttl, 1);
  const isFence = fence === undefined || Number.isSafeInteger(fence);
  must(TypeError, isFence, 'The fence in the ticket', 'be a whole number', fence);
  return {
    name,
    token,
    ttl,
    fence,
    limit: checkLimit(lock, 'The limit in the ticket', limit ?? Infinity),
  };
}
