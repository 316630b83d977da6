/** Several leases that were acquired together, and are released together. */

import { type InspectOptions, inspect } from 'node:util';
import { asyncDispose } from '../base/dispose.js';
import type { Duration } from '../base/duration.js';
import { lockNamed } from '../base/names.js';
import type { Lease } from './lease.js';
import { dropListeners, signalOf } from './signals.js';

/**
 * The leases on several locks, in the order in which they were acquired. `await using` releases all of them at the end
 * of the block. The group has no fence, token or ticket, but each of its leases does.
 */
export interface Leases extends AsyncDisposable, Iterable<Lease> {
  /** True only while nobody else can hold any of the locks. Judged by the clock, without a request to the store. */
  readonly held: boolean;
  /** Milliseconds until the first of the leases expires, unless renewed; 0 once one is lost or released. */
  readonly remaining: number;
  /**
   * Aborts when the first lease is lost, with that loss as its reason. The other leases are held and renewed until they
   * are released, since the caller may need them to stop its work in good order.
   */
  readonly signal: AbortSignal;
  /** Throws a `LeaseLostError` unless all leases are held: that of the first loss. */
  assertHeld(): void;
  /**
   * Extends all leases, in parallel: see {@link Lease.extend}. If one fails, it rejects with that error, and the others
   * may or may not have been extended.
   */
  extend(ttl?: Duration): Promise<void>;
  /**
   * Releases all locks, in parallel. A second call returns the result of the first, without a request.
   *
   * @param options `after`: for how many milliseconds the locks are to stay taken.
   * @returns true if all of them were still held; false if at least one had been lost before.
   * @throws {@link StoreError} if the outcome of at least one is unknown. All of them were requested nevertheless.
   */
  release(options?: { after?: Duration | undefined }): Promise<boolean>;
  /**
   * The lease on one of the locks, for its `fence` or `handOver`, for instance.
   *
   * @throws RangeError if this group has no lease on that lock.
   */
  of(name: string): Lease;
}

/** A group of leases, all of which were granted. */
export class HeldLeases implements Leases {
  /** For messages: see `HeldLease`. */
  static readonly name = 'Leases';
  declare readonly [asyncDispose]: () => Promise<void>;
  readonly #leases: readonly Lease[];
  #byName: Map<string, Lease> | undefined;
  #signal: AbortSignal | undefined;

  constructor(leases: readonly Lease[]) {
    this.#leases = leases;
    // Not methods: with computed names, bundlers could not drop this class from programs that do not use it.
    Object.defineProperty(this, Symbol.for('nodejs.util.inspect.custom'), { value: showLeases });
    Object.defineProperty(this, asyncDispose, { value: this.#dispose });
  }

  get held(): boolean {
    return this.#leases.every(({ held }) => held);
  }

  get remaining(): number {
    return Math.min(...this.#leases.map(({ remaining }) => remaining));
  }

  get signal(): AbortSignal {
    const signals = this.#leases.map(({ signal }) => signal);
    this.#signal ??= signalOf(this, signals);
    // If a lease has expired, but its timer has not fired yet, only the signal of the lease shows it.
    return [this.#signal, ...signals].find(({ aborted }) => aborted) ?? this.#signal;
  }

  /** For programs that come from redlock: see `HeldLease`. */
  get aborted(): boolean {
    return this.signal.aborted;
  }

  get error(): unknown {
    return this.signal.reason;
  }

  assertHeld(): void {
    this.#signal?.throwIfAborted();
    for (const lease of this.#leases) lease.assertHeld();
  }

  async extend(ttl?: Duration): Promise<void> {
    await Promise.all(this.#leases.map((lease) => lease.extend(ttl)));
  }

  async release(options?: { after?: Duration | undefined }): Promise<boolean> {
    const releases = this.#leases.map((lease) => lease.release(options));
    await Promise.allSettled(releases);
    this.#dropListeners();
    return (await Promise.all(releases)).every((ours) => ours);
  }

  of(name: string): Lease {
    this.#byName ??= new Map(this.#leases.map((lease) => [lease.name, lease]));
    const lease = this.#byName.get(name);
    if (!lease) throw new RangeError(`None of these leases is on ${lockNamed(name)}`);
    return lease;
  }

  [Symbol.iterator](): Iterator<Lease> {
    return this.#leases[Symbol.iterator]();
  }

  /** Never throws: see `HeldLease`. */
  async #dispose(): Promise<void> {
    await Promise.all(this.#leases.map((lease) => lease[asyncDispose]()));
    this.#dropListeners();
  }

  /**
   * Removes the listeners of `signal`, unless a lease can still be lost: `release` with invalid options released none.
   */
  #dropListeners(): void {
    if (this.#signal && !this.#leases.some(({ held }) => held)) dropListeners(this.#signal);
  }
}

/** What `console.log` shows: the leases, and so no token. */
function showLeases(this: HeldLeases, _depth: number, options: InspectOptions): string {
  return `Leases ${inspect([...this], options)}`;
}
