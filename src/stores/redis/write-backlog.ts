/**
 * Estimates how many bytes of a store's requests still wait in its client. In each turn of the event loop, node-redis
 * writes only until its socket has `highWaterMark` bytes. If turns are long, a renewal behind a thousand attempts would
 * wait for seconds.
 *
 * The client does not show its queue, which also has the application's commands. So a request counts as written only
 * once it or a later one has been answered.
 */

/** With the bytes of two turns, the client has something to write while the answers to the last turn are on their way. */
const turns = 2;

/** The share of a turn's bytes that the store may always use. */
const leastShare = 0.25;

export class WriteBacklog {
  /** Called when a request has ended in any way. */
  onAnswer = (): void => {};
  readonly #readBytesPerTurn: () => number;
  #bytesPerTurn = 0;
  /** How many bytes the client has been given in all, and how many of them it has certainly written. */
  #given = 0;
  #written = 0;
  /** While `#given` is below this, the backlog is not full. */
  #allowed = 0;

  /** @param bytesPerTurn some clients show that only after a request, so it is read again whenever it matters. */
  constructor(bytesPerTurn: () => number) {
    this.#readBytesPerTurn = bytesPerTurn;
  }

  get isFull(): boolean {
    if (this.#hasRoom) return false;
    this.#bytesPerTurn = this.#readBytesPerTurn();
    return !this.#hasRoom;
  }

  /**
   * Makes a little room without an answer. Call it at most once in a turn. The client may have caught up long ago, if
   * the server is far away, or if the unanswered requests belong to a node of a cluster that hangs.
   */
  allowMore(): void {
    this.#allowed = this.#given + leastShare * this.#bytesPerTurn;
  }

  /** Counts a script that the client has just been given. */
  add(script: string, keys: string[], args: string[], answer: Promise<unknown>): void {
    this.#given += script.length + bytesOf(keys) + bytesOf(args);
    const end = this.#given;
    const answered = () => {
      this.#written = Math.max(this.#written, end);
      this.onAnswer();
    };
    answer.then(answered, answered);
  }

  get #hasRoom(): boolean {
    return this.#given < Math.max(this.#written + turns * this.#bytesPerTurn, this.#allowed);
  }
}

/** A rough count, without the client's own prefix for keys. The protocol adds about seven bytes to each word. */
function bytesOf(words: string[]): number {
  return words.reduce((bytes, word) => bytes + word.length + 7, 0);
}
