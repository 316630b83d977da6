/** Keeps track of what one member may hold for the tokens of this process. */

import type { Keep } from '../../base/keep.js';
import { PendingExtensions, PendingRequests } from '../../base/pending.js';
import { clock } from '../../base/time/clock.js';

/** What a caller asks of each member. */
export interface VoteRequest {
  readonly name: string;
  readonly token: string;
  readonly ttl: number;
  /** Whether any number of others may hold the lock, too. */
  readonly isShared: boolean;
}

interface Extension {
  readonly ttl: number;
  readonly keep: Keep | undefined;
  readonly start: number;
}

/**
 * This process's record of what the member may hold for a token. It can exist although the member holds nothing. Times
 * are of the monotonic clock.
 */
export interface Vote {
  readonly name: string;
  readonly token: string;
  isShared: boolean;
  readonly acquires: PendingRequests;
  /** The extensions and releases that may still arrive. A release counts as an extension to 0. */
  readonly changes: PendingExtensions;
  /** The longest ttl that was requested. */
  ttl: number;
  lastExtension: Extension | undefined;
  /** Whether the quorum's latest acquire with this token has failed. */
  isAbandoned: boolean;
  /** Whether the lease was handed over, and this process has not released it since. */
  isHandedOver: boolean;
  /** Set from the first release on, for as long as the member may send another. */
  givingBack: Promise<void> | undefined;
}

export class Votes {
  readonly #timeout: number;
  readonly #votes = new Map<string, Vote>();
  #sweepAt = 1;

  /** @param timeout how long a request that failed may still be carried out, in milliseconds. */
  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  get all(): Vote[] {
    return [...this.#votes.values()];
  }

  find(name: string, token: string): Vote | undefined {
    return this.#votes.get(keyOf(name, token));
  }

  findOrAdd({ name, token, ttl, isShared }: VoteRequest): Vote {
    const known = this.find(name, token);
    if (known) {
      known.ttl = Math.max(known.ttl, ttl);
      // A release does not say whether the lock is shared.
      known.isShared ||= isShared;
      return known;
    }
    this.#sweep();
    const vote: Vote = {
      name,
      token,
      isShared,
      acquires: new PendingRequests(this.#timeout),
      changes: new PendingExtensions(),
      ttl,
      lastExtension: undefined,
      isAbandoned: false,
      isHandedOver: false,
      givingBack: undefined,
    };
    this.#votes.set(keyOf(name, token), vote);
    return vote;
  }

  /** Deletes the record, unless a request for it may still arrive. A later sweep then deletes it. */
  forget(vote: Vote): void {
    const key = keyOf(vote.name, vote.token);
    const isQuiet = !vote.givingBack && vote.acquires.isOver && vote.changes.areOver;
    if (isQuiet && this.#votes.get(key) === vote) this.#votes.delete(key);
  }

  /** Forgets the votes for leases that have expired, whenever the number of votes has doubled. */
  #sweep(): void {
    if (this.#votes.size < this.#sweepAt) return;
    const now = clock.monotonic();
    for (const vote of this.#votes.values()) {
      const start = Math.max(vote.acquires.end, vote.lastExtension?.start ?? -Infinity);
      if (start + vote.ttl <= now) this.forget(vote);
    }
    this.#sweepAt = this.#votes.size * 2 + 1;
  }
}

function keyOf(name: string, token: string): string {
  return JSON.stringify([name, token]);
}
