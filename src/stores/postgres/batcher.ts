/**
 * With one statement for each lock, a pool of two serves only 100 attempts a second if the server is 10 ms away. So a
 * `Batcher` collects the requests of each kind into batches:
 *
 * - The requests of one tick form a batch. A request that stays alone is sent as the single statement.
 * - While a batch is in flight for each connection, further batches wait here, where more requests join them. They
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
  /** When the first and the last request joined, by the monotonic clock. */
  readonly openedAt: number;
  joinedAt: number;
  /** How many requests have no result yet. */
  pending: number;
}

interface Settings {
  connections(): number;
  /** The batches in flight may hang. So if none has been sent for this long, the next one goes anyway. */
  readonly maxLingerMs: number;
  /** The store's time limit, in milliseconds. */
  readonly timeout: number;
}

export class Batcher {
  readonly #settings: Settings;
  /** The batches that are not sent yet, oldest first. */
  readonly #queue: Batch[] = [];
  /** Those of them that a request can still join. */
  readonly #open = new Map<RequestKind, Batch>();
  /** The batches of attempts that have not ended. */
  readonly #attempts = new Set<Batch>();
  #lingerTimer: unknown;
  #inFlight = 0;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** See `StoreInternals`. */
  piggybackedAttempts(since: number): number {
    let count = 0;
    for (const batch of this.#attempts)
      if (batch.openedAt >= since) count += batch.pending - (this.#isOpen(batch) ? 0 : 1);
    return count;
  }

  /** Resolves to undefined if the caller must send the request itself. */
  add(kind: RequestKind, values: string[]): Promise<Rows | undefined> {
    const id = kind.idOf(values);
    if (this.#open.get(kind)?.requests.has(id)) this.#open.delete(kind);
    const batch = this.#open.get(kind) ?? this.#openBatch(kind);
    const { promise, resolve, reject } = Promise.withResolvers<Rows | undefined>();
    const settling =
      <T>(settle: (outcome: T) => void) =>
      (outcome: T) => {
        settle(outcome);
        this.#onSettled(batch);
      };
    batch.requests.set(id, { values, resolve: settling(resolve), reject: settling(reject) });
    batch.joinedAt = clock.monotonic();
    if (++batch.pending === maxBatchSize) this.#open.delete(kind);
    return promise;
  }

  #openBatch(kind: RequestKind): Batch {
    const [openedAt, context] = [clock.monotonic(), new Context('dlock.Batch')];
    const batch = { kind, requests: new Map(), context, openedAt, joinedAt: openedAt, pending: 0 };
    this.#open.set(kind, batch);
    if (kind.isAttempt) this.#attempts.add(batch);
    if (this.#queue.push(batch) === 1) nextTick(this.#drain);
    return batch;
  }

  #isOpen(batch: Batch): boolean {
    return this.#open.get(batch.kind) === batch;
  }

  #onSettled(batch: Batch): void {
    if (--batch.pending > 0) return;
    this.#attempts.delete(batch);
    this.#inFlight -= 1;
    if (this.#queue.length > 0) nextTick(this.#drain);
  }

  readonly #drain = (): void => {
    const { connections, maxLingerMs } = this.#settings;
    for (let [first] = this.#queue; first; [first] = this.#queue) {
      if (this.#inFlight >= connections() && !this.#hasTimedOut(first)) {
        this.#lingerTimer ??= clock.setTimer(this.#onStall, maxLingerMs, 'idle');
        return;
      }
      this.#sendFirst();
    }
  };

  readonly #onStall = (): void => {
    this.#sendFirst();
    this.#drain();
  };

  /** A late attempt would take a lock for a caller that has left, whereas a late release is still wanted. */
  #hasTimedOut({ kind, joinedAt }: Batch): boolean {
    return kind.isAttempt && clock.monotonic() > joinedAt + this.#settings.timeout;
  }

  #sendFirst(): void {
    if (this.#lingerTimer !== undefined) clock.clearTimer(this.#lingerTimer);
    this.#lingerTimer = undefined;
    const batch = this.#queue.shift() as Batch;
    const { kind, requests, context } = batch;
    if (this.#isOpen(batch)) this.#open.delete(kind);
    this.#inFlight += 1;
    if (this.#hasTimedOut(batch)) {
      const error = new Error(`no connection within ${this.#settings.timeout} ms`);
      for (const request of requests.values()) request.reject(error);
      return;
    }
    const send = () => kind.send([...requests.values()]);
    void (requests.size === 1 ? context.runInAsyncScope(send) : outsideCallers(send));
  }
}
