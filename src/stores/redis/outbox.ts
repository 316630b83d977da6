/**
 * Decides when the requests of a store go to its client, and which of them share a script. Calling a script costs the
 * client and the server more than most of its work.
 *
 * A request that can share a script waits for the end of the tick. While the client is behind with its writes, attempts
 * wait longer, so that renewals and releases can overtake them.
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
  /** What the request adds to a script that it shares. */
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
  send(callers: Callers): Promise<void>;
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

export type Callers = readonly [Caller, ...Caller[]];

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
  #isFlushDue = false;
  #timer: unknown;

  /** @param backlog undefined if the client writes all that it gets at once. */
  constructor(backlog?: WriteBacklog) {
    this.#backlog = backlog;
    if (backlog) backlog.onAnswer = () => this.#isEmpty || this.#flushSoon();
  }

  /** Resolves to the reply. May throw if the client does. */
  send(request: Request): Promise<unknown> {
    if (!request.batch && this.#isEmpty && !this.#mustWait(request.lane))
      return request.sendAlone();
    return new Promise((resolve, reject) => this.#add(new Caller(request, resolve, reject)));
  }

  get #isEmpty(): boolean {
    const { extension, release, attempt } = this.#lanes;
    return !extension.first && !release.first && !attempt.first;
  }

  #mustWait(lane: Request['lane']): boolean {
    return lane === 'attempt' && this.#backlog?.isFull === true;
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
    this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    nextTick(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    for (const name of lanes) {
      const lane = this.#lanes[name];
      while (lane.first && !this.#mustWait(name)) this.#sendFirst(lane);
    }
    if (!this.#isEmpty) this.#flushInNextTurn();
  }

  #flushInNextTurn(): void {
    const flush = () => {
      this.#timer = undefined;
      this.#backlog?.allowMore();
      this.#flush();
    };
    this.#timer ??= outsideCallers(() => clock.setTimer(flush, oneLoopIteration, 'idle'));
  }

  #sendFirst(lane: Lane): void {
    const parcel = lane.shift() as Parcel;
    if (parcel === lane.open) lane.open = undefined;
    const { batch, callers } = parcel;
    const [first] = callers;
    if (first.request.lane === 'attempt')
      for (const { request } of callers) this.#asking.delete(request.token);
    if (batch && callers.length > 1) void batch.send(callers);
    else first.sendAlone().then(first.resolve, first.reject);
  }
}
