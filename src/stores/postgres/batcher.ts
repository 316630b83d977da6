/**
 * With one statement for each lock, a pool of two serves only 100 attempts a second if the server is 10 ms away. So a
 * `Batcher` collects the requests of each kind into batches:
 *
 * - The requests of one tick form a batch. A request that stays alone is sent as the single statement.
 * - While a batch is in flight for each connection, further batches wait here, and stay open for more requests. They
 *   would otherwise fill the pool's queue, ahead of renewals, which have a `Batcher` of their own.
 *
 * It does not limit attempts. The core's admission does, since it knows which callers have left.
 */
import { Context, outsideCallers } from '../../base/context.js';
import { clock } from '../../base/time/clock.js';
import { nextTick } from '../../base/time/next-tick.js';
import type { Rows } from './answers.js';
import type { BatchRequest } from './send-batch.js';

/** A batch keeps all of its rows locked until it commits, and a broken connection fails all of its requests. */
export const maxBatchSize = 100;

export interface RequestKind {
  /** Whether the core's admission counts these requests. */
  readonly isAttempt: boolean;
  /** Requests with the same id cannot be in one batch. */
  idOf(values: readonly string[]): string;
  /** Settles each request, with one connection at a time. Never rejects. */
  send(requests: BatchRequest[]): Promise<void>;
}

interface Batch {
  readonly kind: RequestKind;
  readonly requests: Map<string, BatchRequest>;
  /** The async context of the first caller. */
  readonly context: Context;
  /** How many requests have no result yet. */
  pending: number;
}

export class Batcher {
  readonly #connections: () => number;
  readonly #maxLingerMs: number;
  /** The batches that are not sent yet, oldest first. */
  readonly #queue: Batch[] = [];
  /** Those of them that a request can still join. */
  readonly #open = new Map<RequestKind, Batch>();
  #lingerTimer: unknown;
  #inFlight = 0;
  #piggybacked = 0;

  /** @param maxLingerMs the batches in flight may hang. So if none has been sent for this long, the next one goes anyway. */
  constructor(connections: () => number, maxLingerMs: number) {
    this.#connections = connections;
    this.#maxLingerMs = maxLingerMs;
  }

  /** How many attempts share the batch of another. Each open batch of attempts adds one, for the next to join. */
  get piggybackedAttempts(): number {
    return this.#piggybacked;
  }

  /** Resolves to undefined if the caller must send the request itself. */
  add(kind: RequestKind, values: string[]): Promise<Rows | undefined> {
    const id = kind.idOf(values);
    const open = this.#open.get(kind);
    if (open?.requests.has(id)) this.#close(open);
    const batch = this.#open.get(kind) ?? this.#openBatch(kind);
    const { promise, resolve, reject } = Promise.withResolvers<Rows | undefined>();
    const settling =
      <T>(settle: (outcome: T) => void) =>
      (outcome: T) => {
        settle(outcome);
        this.#onSettled(batch);
      };
    batch.requests.set(id, { values, resolve: settling(resolve), reject: settling(reject) });
    if (kind.isAttempt) this.#piggybacked += 1;
    if (++batch.pending === maxBatchSize) this.#close(batch);
    return promise;
  }

  #openBatch(kind: RequestKind): Batch {
    const batch = { kind, requests: new Map(), context: new Context('dlock.Batch'), pending: 0 };
    this.#open.set(kind, batch);
    if (this.#queue.push(batch) === 1) nextTick(this.#drain);
    return batch;
  }

  #close({ kind }: Batch): void {
    this.#open.delete(kind);
    if (kind.isAttempt) this.#piggybacked -= 1;
  }

  #onSettled(batch: Batch): void {
    if (--batch.pending > 0) {
      if (batch.kind.isAttempt) this.#piggybacked -= 1;
      return;
    }
    this.#inFlight -= 1;
    if (this.#queue.length > 0) nextTick(this.#drain);
  }

  readonly #drain = (): void => {
    while (this.#queue.length > 0 && this.#inFlight < this.#connections()) this.#sendFirst();
    if (this.#queue.length === 0) return;
    this.#lingerTimer ??= clock.setTimer(this.#onStall, this.#maxLingerMs, 'idle');
  };

  readonly #onStall = (): void => {
    this.#sendFirst();
    this.#drain();
  };

  #sendFirst(): void {
    if (this.#lingerTimer !== undefined) clock.clearTimer(this.#lingerTimer);
    this.#lingerTimer = undefined;
    const batch = this.#queue.shift() as Batch;
    const { kind, requests, context } = batch;
    if (this.#open.get(kind) === batch) this.#close(batch);
    this.#inFlight += 1;
    const send = () => kind.send([...requests.values()]);
    void (requests.size === 1 ? context.runInAsyncScope(send) : outsideCallers(send));
  }
}
