/** With `--wait`, dlock also waits for a store that is not up yet, is full, or does not answer for a while. */
import { setTimeout as pause } from 'node:timers/promises';
import { causesOf } from '../base/errors.js';
import { growingPauses } from '../base/pauses.js';
import { StoreError, subscribe } from '../index.js';
import { UnusableStore } from '../open/client.js';

/** The pauses between attempts grow from the first to the second of these, in milliseconds. */
const shortestPause = 100;
const longestPause = 5_000;

export class StoreRetry {
  readonly #wait: number;
  readonly #signal: AbortSignal;
  readonly #onFailure: (error: unknown) => void;
  /** When `--wait` is over, by the monotonic clock. It counts from the first answer or failure of the store. */
  #end: number | undefined;

  /**
   * @param wait for how long to retry, in milliseconds.
   * @param onFailure is called before each retry.
   */
  constructor(wait: number, signal: AbortSignal, onFailure: (error: unknown) => void) {
    this.#wait = wait;
    this.#signal = signal;
    this.#onFailure = onFailure;
    subscribe('refused', () => this.#startClock());
  }

  /** How much of the wait is left, in milliseconds. */
  get remaining(): number {
    if (this.#end === undefined) return this.#wait;
    return Math.max(0, Math.ceil(this.#end - performance.now()));
  }

  /**
   * Repeats `attempt` while it fails because the store is unavailable, until the wait is over.
   *
   * @param isFinal whether the attempt must not be repeated any more, because the command has started.
   * @throws the last failure, any other failure at once, or the reason of the signal.
   */
  async run<T>(attempt: () => Promise<T>, isFinal: () => boolean): Promise<T> {
    const pauses = growingPauses(shortestPause, longestPause);
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (this.remaining === 0 || isFinal() || !isUnavailable(error)) throw error;
        this.#onFailure(error);
      }
      this.#startClock();
      const length = Math.min(pauses.next().value, this.remaining);
      await pause(length, undefined, { signal: this.#signal }).catch(() => {});
      this.#signal.throwIfAborted();
    }
  }

  #startClock(): void {
    this.#end ??= performance.now() + this.#wait;
  }
}

/** The error codes of servers that are not running, not in the DNS yet, full, read-only or shutting down. */
const codes = new Set(
  `ECONNREFUSED EHOSTUNREACH ENETUNREACH ENETDOWN EAI_AGAIN ENOTFOUND ECONNRESET EPIPE ETIMEDOUT
  PROTOCOL_CONNECTION_LOST ER_CON_COUNT_ERROR ER_TOO_MANY_USER_CONNECTIONS ER_USER_LIMIT_REACHED ER_SERVER_SHUTDOWN
  ER_OPTION_PREVENTS_STATEMENT 53300 57P01 57P02 57P03 25006
  ENOSPC EDQUOT ER_DISK_FULL ER_RECORD_FILE_FULL 53100 53200`.split(/\s+/),
);

/** The messages of servers, proxies and clients in the same cases. */
const messages = [
  /^(LOADING|MASTERDOWN|CLUSTERDOWN|READONLY|ERR max number of clients reached)\b/,
  /\b(OOM command not allowed|MISCONF|NOREPLICAS)\b/,
  /^etcdserver: (no leader|leader changed|not ready|request timed out|too many requests|mvcc: database space exceeded)/,
  /out of memory/i,
  /too many (open )?connections|no more connections allowed|max(imum)? client/i,
  /^(Connection terminated|Socket closed unexpectedly|socket (end|error)|The client is closed)/,
  / within \d+ ms|time(d )?out/i,
];

/** Whether an error, or one of its causes, says that the store may work a little later. */
function isUnavailable(error: unknown): boolean {
  if (!(error instanceof StoreError || error instanceof UnusableStore)) return false;
  return [...causesOf(error)].some((each) => {
    const { code = '', syscall, message = '' } = Object(each) as Partial<NodeJS.ErrnoException>;
    // A Unix socket that does not exist yet. A missing certificate file has the same code.
    if (code === 'ENOENT') return syscall === 'connect';
    return codes.has(code) || messages.some((one) => one.test(message));
  });
}
