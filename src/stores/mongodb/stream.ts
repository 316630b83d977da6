/**
 * Wakes waiting processes through a change stream. Each store has one, for the wake-ups to itself and to all stores.
 */
import { randomBytes } from 'node:crypto';
import { outsideCallers } from '../../base/context.js';
import { idlePause } from '../../base/time/clock.js';
import { growingPauses } from '../../base/time/pauses.js';
import { within } from '../../base/time/time-limit.js';
import { type Wake, Watchers } from '../shared/watchers.js';
import type { LockDocument } from './document.js';

/** The part of a change stream that the store needs. */
export interface Stream {
  /** Opens the stream, and waits about a second for a change. Resolves to the change, or to null. */
  tryNext(): Promise<unknown>;
  /** Waits for the next change. */
  next(): Promise<unknown>;
  close(): Promise<unknown>;
  /** Calls back once the server has opened the stream. */
  once?(event: 'resumeTokenChanged', listener: () => void): unknown;
}

/** The pauses before a new stream is opened. */
const newPauses = () => growingPauses(1_000, 60_000);

export class WakeUpStream {
  readonly #open: (pipeline: object[]) => Stream;
  readonly #timeout: number;
  readonly #mailbox = randomBytes(12).toString('hex');
  /** The callers to wake, by the id of the lock's document. */
  readonly #watchers = new Watchers();
  #stream: Stream | undefined;
  #opened: Promise<void> | undefined;
  #isOpen = false;
  #pauses = newPauses();
  /** The present pause before the stream is opened again. */
  #pause: Promise<void> | undefined;

  constructor(open: (pipeline: object[]) => Stream, timeout: number) {
    this.#open = open;
    this.#timeout = timeout;
  }

  /** The address at which other processes can wake this one; empty while the stream is not open. */
  get mailbox(): string {
    return this.#isOpen ? this.#mailbox : '';
  }

  isWatched(id: string): boolean {
    return this.#watchers.has(id);
  }

  watch(id: string, wake: Wake): Promise<AsyncDisposable> {
    const opened = () => within(this.#timeout, 'not watching', this.#ensureOpen(), 'idle');
    return this.#watchers.watch(id, wake, opened, () => {
      if (this.#watchers.isEmpty) this.#stop();
    });
  }

  /** Rejects on a server outside of a replica set, which has no change streams. */
  #ensureOpen(): Promise<void> {
    if (this.#opened) return this.#opened;
    const opened = outsideCallers(() => this.#start());
    this.#opened = opened;
    opened.catch(() => {
      if (this.#opened === opened) void this.#reopen();
    });
    return opened;
  }

  async #start(): Promise<void> {
    const mine = {
      'fullDocument.calls': { $elemMatch: { mailbox: { $in: [this.#mailbox, null] } } },
    };
    const stream = this.#open([
      // Only replacements carry wake-ups. Their events have the whole document, with the tokens of other processes.
      { $match: { operationType: 'replace', ...mine } },
      { $project: { documentKey: 1, 'fullDocument._id': 1, 'fullDocument.calls': 1 } },
    ]);
    this.#stream = stream;
    const opened = new Promise<void>((resolve) => stream.once?.('resumeTokenChanged', resolve));
    const first = stream.tryNext();
    await Promise.race([opened, first]);
    // This stream may have been closed during the wait, and another stream may have replaced it.
    if (this.#stream === stream) {
      this.#isOpen = true;
      this.#pauses = newPauses();
    }
    void this.#listen(stream, first);
  }

  /** Reads the stream until it fails. After a failover, the client resumes the stream by itself. */
  async #listen(stream: Stream, first: Promise<unknown>): Promise<void> {
    try {
      this.#deliver(await first);
      for (;;) this.#deliver(await stream.next());
    } catch {
      if (this.#stream === stream) await this.#reopen();
    }
  }

  /** Opens a new stream after a pause, if there are still watchers. Until that succeeds, their processes poll. */
  async #reopen(): Promise<void> {
    this.#stop();
    const pause = idlePause(this.#pauses.next().value);
    this.#pause = pause;
    await pause;
    // After another failure, only the newest pause counts.
    if (this.#pause !== pause || this.#watchers.isEmpty) return;
    await this.#ensureOpen().catch(() => {});
    this.#watchers.wakeAll();
  }

  #stop(): void {
    this.#stream?.close().catch(() => {});
    this.#stream = undefined;
    this.#opened = undefined;
    this.#isOpen = false;
  }

  #deliver(event: unknown): void {
    const { fullDocument } = Object(event) as { fullDocument?: LockDocument };
    for (const { mailbox, after } of fullDocument?.calls ?? []) {
      if (mailbox !== undefined && mailbox !== this.#mailbox) continue;
      this.#watchers.wake(fullDocument?._id ?? '', { after });
    }
  }
}
