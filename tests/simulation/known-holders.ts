/** Tracks what each process knows about who holds a lock, to check that no outage is reported as "held". */
import type { Attempt } from '../../src/store.js';
import { excludes } from './exclusion.js';
import type { SimulatedProcess } from './process.js';
import type { Request } from './server.js';
import type { Call, TrackedLease } from './tracked-lease.js';

/** A lease that a process was granted, and until when it held it, by its monotonic clock. */
interface Grant {
  readonly process: SimulatedProcess;
  readonly name: string;
  readonly limit: number;
  until: number;
}

const rounding = 1e-6;

export class KnownHolders {
  /** By token. */
  readonly #grants = new Map<string, Grant>();
  /** When each process last knew that a lock was held, by its monotonic clock. */
  readonly #heldAt = new Map<SimulatedProcess, Map<string, number>>();
  /** When each process sent the requests that were refused, by its monotonic clock. */
  readonly #refusals: { process: SimulatedProcess; name: string; limit: number; sent: number }[] =
    [];

  sent(process: SimulatedProcess, { operation, token }: Request): void {
    const grant = this.#grants.get(token);
    if (grant && operation === 'release') {
      grant.until = Math.min(grant.until, process.monotonic());
    }
  }

  /** @param ms the time between the request and its answer, by the clock of the process. */
  answered(
    process: SimulatedProcess,
    { operation, name, token, ttl, limit = this.limitOf(token) }: Request,
    answer: Attempt | boolean,
    ms: number,
  ): void {
    const until = process.monotonic() - ms + ttl;
    if (typeof answer === 'object') {
      if (answer.granted) this.#grants.set(token, { process, name, limit, until });
      else if (!answer.dlockIsSkipped) {
        this.#noteHeld(process, name);
        this.#refusals.push({ process, name, limit, sent: process.monotonic() - ms });
      }
    } else if (answer && operation === 'extend' && this.#grants.has(token)) {
      this.#grants.set(token, { process, name, limit, until });
    }
  }

  /** A lease has ended. If it was exclusive, its process knows that the lock was held until now. */
  ended({ process, lease, limit }: TrackedLease): void {
    if (limit === 1) this.#noteHeld(process, lease.name);
  }

  /** The limit with which a token was granted its lock. */
  limitOf(token: string): number {
    return this.#grants.get(token)?.limit ?? 1;
  }

  /**
   * Whether a call may report that the lock is held by others. Either the store has said so since the call began, or
   * leases of its own process exclude one of the `limits`: that of the call, or of a call before it in the queue.
   */
  mayReportHeld(
    call: Call,
    name: string,
    leases: Iterable<TrackedLease>,
    limits: readonly number[],
  ): boolean {
    const { process, startMonotonic } = call;
    const heldAt = this.#heldAt.get(process)?.get(name) ?? -Infinity;
    return heldAt >= startMonotonic || this.#isExcludedByOwn(call, name, leases, limits);
  }

  /** The same for a single try: the request that was refused must be no older than the call, and have its limit. */
  mayRefuseTry(
    call: Call,
    name: string,
    leases: Iterable<TrackedLease>,
    limits: readonly number[],
  ): boolean {
    const isRefused = this.#refusals.some(
      (refusal) =>
        refusal.process === call.process &&
        refusal.name === name &&
        refusal.limit === call.limit &&
        refusal.sent >= call.startMonotonic - rounding,
    );
    return isRefused || this.#isExcludedByOwn(call, name, leases, limits);
  }

  #isExcludedByOwn(
    { process, startMonotonic }: Call,
    name: string,
    leases: Iterable<TrackedLease>,
    limits: readonly number[],
  ): boolean {
    const ours = new Map<string, number>();
    for (const [token, grant] of this.#grants) {
      const isOurs = grant.process === process && grant.name === name;
      if (isOurs && grant.until >= startMonotonic) ours.set(token, grant.limit);
    }
    for (const { process: holder, hasEnded, isReleasing, lease, limit } of leases) {
      if (holder === process && (!hasEnded || isReleasing)) ours.set(lease.token, limit);
    }
    return limits.some((limit) => excludes([...ours.values()], limit));
  }

  #noteHeld(process: SimulatedProcess, name: string): void {
    const heldAt = this.#heldAt.get(process) ?? new Map<string, number>();
    this.#heldAt.set(process, heldAt.set(name, process.monotonic()));
  }
}
