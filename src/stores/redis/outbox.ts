/**
 * Decides when the requests of a store go to its client, and which of them share a script. Calling a script costs the
 * client and the server more than most of its work.
 *
 * A request that can share a script waits for the end of the tick. While the client is behind with its writes, releases
 * and attempts wait longer, so that renewals can overtake them.
 */
import { Context, outsideCallers } from '../../base/context.js';
import { Line, type Linked } from '../../base/line.js';
import { clock, oneLoopIteration } from '../../base/time/clock.js';
import { nextTick } from '../../base/time/next-tick.js';
import type { WriteBacklog } from './write-backlog.js';

/** The most requests in one script. The server does nothing else meanwhile, for up to a few milliseconds. */
const largestBatch = 100;

/** In this order, a renewal stays ahead of the release of its lease, and a release ahead of the next attempt. */
const lanes = ['extension', 'release', 'attempt'] as const;

export interface Request {
  readonly lane: (typeof lanes)[number];
  readonly token: string;
  /** What the request adds to a script. */
  readonly keys: string[];
  readonly args: string[];
  sendAlone(): Promise<unknown>;
  /** Undefined if the request needs a script of its own. */
  readonly batch?: Batch | undefined;
  /** Whether the request ends its lease, so that a repetition may get a no. */
  readonly isRelease?: boolean | undefined;
}

export interface Batch {
  /** Requests of one lane share a script only if this is equal. */
  readonly key: string;
  /** Sends the script, and passes its outcome on to the callers. Never rejects. */
  send(callers: readonly Caller[]): Promise<void>;
}

/** The caller of a request, with its async context, by which a Proxy around the client may choose a tenant's database. */
export class Caller extends Context {
  readonly request: Request;
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: unknown) => void;

  constructor(request: Request, resolve: Caller['resolve'], reject: Caller['reject']) {
    super('dlock.Request');
    this.request = request;
    this.resolve = resolve;
    this.reject = reject;
  }

  /** Sends the request by itself. Also rejects if the client throws synchronously. */
  async sendAlone(): Promise<unknown> {
    return await this.runInAsyncScope(this.request.sendAlone);
  }
}

/** The requests of one script. */
interface Parcel extends Linked<Parcel> {
  readonly batch: Batch | undefined;
  readonly callers: [Caller, ...Caller[]];
}

class Lane extends Line<Parcel> {
  /** The last parcel with a batch, while further requests may join it. */
  open: Parcel | undefined;
}

export class Outbox {
  readonly #lanes = { extension: new Lane(), release: new Lane(), attempt: new Lane() };
  readonly #backlog: WriteBacklog | undefined;
  /** The tokens of the waiting attempts. */
  readonly #asking = new Set<string>();
  #parcels = 0;
  #isFlushDue = false;
  #timer: unknown;

  /** @param backlog undefined if the client writes all that it gets at once. */
  constructor(backlog?: WriteBacklog) {
    this.#backlog = backlog;
  }

  /** Resolves to the reply. May throw if the client does. */
  send(request: Request): Promise<unknown> {
    if (request.batch || this.#parcels > 0 || this.#backlog?.isFull)
      return new Promise((resolve, reject) => this.#add(new Caller(request, resolve, reject)));
    const reply = request.sendAlone();
    this.#backlog?.add(bytesOf(request) + bytesOfCommand, reply, this.#onAnswer);
    return reply;
  }

  #add(caller: Caller): void {
    const { request } = caller;
    // A request must not overtake an attempt with the same token: a release would leave the lock taken.
    const isBehindAttempt = this.#asking.size > 0 && this.#asking.has(request.token);
    const lane = this.#lanes[isBehindAttempt ? 'attempt' : request.lane];
    const batch = isBehindAttempt ? undefined : request.batch;
    if (request.lane === 'attempt') this.#asking.add(request.token);
    if (batch && batch.key === lane.open?.batch?.key) {
      if (lane.open.callers.push(caller) < largestBatch) return;
      // The server can start on a full batch while this tick goes on.
      lane.open = undefined;
      this.#flush();
      return;
    }
    const parcel: Parcel = { batch, callers: [caller] };
    lane.push(parcel);
    if (batch) lane.open = parcel;
    this.#parcels += 1;
    this.#flushSoon();
  }

  readonly #onAnswer = (): void => {
    if (this.#parcels > 0) this.#flushSoon();
  };

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    nextTick(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  /** @param least how many releases or attempts leave even if the client is behind. */
  #flush(least = 0): void {
    for (const name of lanes) {
      const lane = this.#lanes[name];
      while (lane.first && (name === 'extension' || least-- > 0 || !this.#backlog?.isFull))
        this.#sendFirst(lane);
    }
    if (this.#parcels > 0) this.#flushLater();
  }

  /**
   * The client may catch up long before the answers arrive. One script also leaves if it has not: the whole backlog may
   * belong to a node of a cluster that hangs, and the answer of another node clears it.
   */
  #flushLater(): void {
    const flush = () => {
      this.#timer = undefined;
      this.#flush(1);
    };
    this.#timer ??= outsideCallers(() => clock.setTimer(flush, oneLoopIteration, 'idle'));
  }

  #sendFirst(lane: Lane): void {
    const parcel = lane.shift() as Parcel;
    if (parcel === lane.open) lane.open = undefined;
    this.#parcels -= 1;
    const { batch, callers } = parcel;
    const [first] = callers;
    let bytes = bytesOfCommand;
    for (const { request } of callers) {
      if (request.lane === 'attempt') this.#asking.delete(request.token);
      bytes += bytesOf(request);
    }
    // A batch belongs to several callers, so it runs in the context of none of them.
    const answered =
      batch && callers.length > 1
        ? outsideCallers(() => batch.send(callers))
        : first.sendAlone().then(first.resolve, first.reject);
    this.#backlog?.add(bytes, answered, this.#onAnswer);
  }
}

/** `EVALSHA`, the digest and the number of keys. */
const bytesOfCommand = 71;

/** The protocol adds about seven bytes to each word. */
function bytesOf({ keys, args }: Request): number {
  let bytes = 0;
  for (const key of keys) bytes += key.length + 7;
  for (const arg of args) bytes += arg.length + 7;
  return bytes;
}
