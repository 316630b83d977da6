/**
 * With one statement for each lock, a pool of two serves only 100 attempts a second if the server is 10 ms away. So a
 * `Batcher` collects the requests for one statement into batches:
 *
 * - The requests of one tick form a batch. A request that stays alone is sent as the single statement.
 * - While `maxInFlight` batches are in flight, the next one stays open. Its requests would otherwise fill the pool's
 *   queue, ahead of renewals.
 *
 * It does not limit attempts. The core's admission does, since it knows which callers have left. A second limit here
 * would stay full behind a statement that hangs.
 */
import { Context, outsideCallers } from '../../base/context.js';
import { clock } from '../../base/time/clock.js';
import { nextTick } from '../../base/time/next-tick.js';
import type { Rows } from './answers.js';
import type { BatchRequest } from './send-batch.js';

/** A batch keeps all of its rows locked until it commits, and a broken connection fails all of its requests. */
export const maxBatchSize = 100;

/** The batches in flight may hang, or wait for a locked row. So the open batch waits only this long for one to end. */
const maxLingerMs = 50;

interface Settings {
  /** Requests with the same id cannot be in one batch. */
  idOf(values: readonly string[]): string;
  /** Settles each request, with one connection at a time. Never rejects. */
  send(requests: BatchRequest[]): Promise<void>;
  maxInFlight(): number;
}

interface Batch {
  readonly requests: Map<string, BatchRequest>;
  /** The async context of the first caller. */
  readonly context: Context;
  /** How many requests have no result yet. */
  pending: number;
}

export class Batcher {
  readonly #settings: Settings;
  /** The batch that a request can still join. */
  #open: Batch | undefined;
  #lingerTimer: unknown;
  #batchesInFlight = 0;
  #pendingRequests = 0;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** How many requests piggyback on the connection of another. While a batch is open, this includes the next to join. */
  get piggybacked(): number {
    return this.#pendingRequests - this.#batchesInFlight;
  }

  /** Resolves to undefined if the caller must send the request itself. */
  add(values: string[]): Promise<Rows | undefined> {
    const id = this.#settings.idOf(values);
    if (this.#open?.requests.has(id)) this.#flush();
    const batch = this.#open ?? this.#openBatch();
    const { promise, resolve, reject } = Promise.withResolvers<Rows | undefined>();
    const settling =
      <T>(settle: (outcome: T) => void) =>
      (outcome: T) => {
        settle(outcome);
        this.#onSettled(batch);
      };
    batch.requests.set(id, { values, resolve: settling(resolve), reject: settling(reject) });
    batch.pending += 1;
    this.#pendingRequests += 1;
    if (batch.pending === maxBatchSize) this.#flush();
    return promise;
  }

  #openBatch(): Batch {
    this.#open = { requests: new Map(), context: new Context('dlock.Batch'), pending: 0 };
    nextTick(this.#flushOrLinger);
    return this.#open;
  }

  #onSettled(batch: Batch): void {
    this.#pendingRequests -= 1;
    if (--batch.pending > 0) return;
    this.#batchesInFlight -= 1;
    if (this.#open) nextTick(this.#flushOrLinger);
  }

  readonly #flushOrLinger = (): void => {
    if (!this.#open) return;
    if (this.#batchesInFlight < this.#settings.maxInFlight()) this.#flush();
    else this.#lingerTimer ??= clock.setTimer(this.#flush, maxLingerMs, 'idle');
  };

  readonly #flush = (): void => {
    const { requests, context } = this.#open as Batch;
    if (this.#lingerTimer !== undefined) clock.clearTimer(this.#lingerTimer);
    this.#open = this.#lingerTimer = undefined;
    this.#batchesInFlight += 1;
    const send = () => this.#settings.send([...requests.values()]);
    void (requests.size === 1 ? context.runInAsyncScope(send) : outsideCallers(send));
  };
}
