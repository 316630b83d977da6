/**
 * Estimates how many bytes of a store's requests still wait in its client. In each turn of the event loop, node-redis
 * writes only until its socket has `highWaterMark` bytes. If turns are long, a renewal behind a thousand attempts would
 * wait for seconds.
 *
 * The client does not show its queue, which also has the application's commands. But two things prove that a request
 * has been written: the answer to it or to a later one, and an idle event loop, since a client with something to write
 * keeps the loop turning.
 */
import { performance } from 'node:perf_hooks';

/** With the bytes of two turns, the client has something to write while the answers to the last turn are on their way. */
const turns = 2;

export class WriteBacklog {
  readonly #bytesPerTurn: () => number;
  #limit = 0;
  /** How many bytes the client has been given in all, and how many of them it has certainly written. */
  #given = 0;
  #written = 0;
  /** For how long the event loop had been idle in all when the backlog last grew beyond its limit. */
  #idleTime = 0;

  /** @param bytesPerTurn some clients show that only after a request. */
  constructor(bytesPerTurn: () => number) {
    this.#bytesPerTurn = bytesPerTurn;
  }

  get isFull(): boolean {
    if (this.#isWithinLimit) return false;
    if (idleTime() > this.#idleTime) this.#written = this.#given;
    this.#limit = turns * this.#bytesPerTurn();
    return !this.#isWithinLimit;
  }

  /** Counts a request that the client has just been given. Calls `onAnswer` when the request has ended in any way. */
  add(bytes: number, answer: Promise<unknown>, onAnswer: () => void): void {
    this.#given += bytes;
    if (!this.#isWithinLimit) this.#idleTime = idleTime();
    const end = this.#given;
    const answered = () => {
      this.#written = Math.max(this.#written, end);
      onAnswer();
    };
    answer.then(answered, answered);
  }

  get #isWithinLimit(): boolean {
    return this.#given - this.#written < this.#limit;
  }
}

const idleTime = () => performance.eventLoopUtilization().idle;
