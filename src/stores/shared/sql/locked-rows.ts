/**
 * Waits for rows that a transaction has locked, as `recordIn` does with the row of its period. A statement that waits
 * in the server occupies a connection, which other locks need. So the server gives up early, and the statement is
 * repeated here, with pauses, until the store's `timeout`.
 */
import { clock, pause } from '../../../base/time/clock.js';
import { growingPauses } from '../../../base/time/pauses.js';
import { runExclusive } from '../keyed-mutex.js';
import { Stalls } from './stalls.js';

export class LockedRows {
  readonly #isRowLocked: (error: unknown) => boolean;
  readonly #timeout: number;
  readonly #stalls: Stalls;
  #waiting = 0;
  /** When a statement last gave up, by the monotonic clock. */
  #gaveUpAt = -Infinity;

  /**
   * @param isRowLocked whether the server has given up waiting, and has rolled the statement back.
   * @param timeout for how many milliseconds a statement is repeated.
   * @param rowWait for how many milliseconds the server usually waits for a row.
   */
  constructor(isRowLocked: (error: unknown) => boolean, timeout: number, rowWait: number) {
    this.#isRowLocked = isRowLocked;
    this.#timeout = timeout;
    // A statement may first wait for a connection, behind others that wait for the row.
    this.#stalls = new Stalls(Math.max(timeout / 2, 4 * rowWait));
  }

  /** How many statements wait for a row. Together they use one connection at most, so they leave room for attempts. */
  get waiting(): number {
    return this.#waiting;
  }

  /**
   * Names a locked row as the reason why requests get no answer, unless the server is stalled. It still does so for a
   * second after a statement has given up, since the request's time limit may run out just after the statement's.
   */
  get obstacle(): string | undefined {
    if (this.#stalls.isStalled) return undefined;
    const isLocked = this.#waiting > 0 || clock.monotonic() < this.#gaveUpAt + 1_000;
    return isLocked ? 'an open transaction has locked a row of the table' : undefined;
  }

  /**
   * Sends a statement, and repeats it while its row is locked. Rejects with the error of the server if the row is still
   * locked after the timeout.
   */
  async send<T>(statement: () => Promise<T>): Promise<T> {
    const end = clock.monotonic() + this.#timeout;
    try {
      return await this.#stalls.watch(statement());
    } catch (error) {
      if (!this.#isRowLocked(error)) throw error;
      return this.#repeat(statement, end, error);
    }
  }

  async #repeat<T>(statement: () => Promise<T>, end: number, lockedError: unknown): Promise<T> {
    const unlessLate = () =>
      clock.monotonic() < end ? this.#stalls.watch(statement()) : Promise.reject(lockedError);
    const pauses = growingPauses(50, 1_000);
    this.#waiting += 1;
    try {
      while (clock.monotonic() < end) {
        await pause(Math.min(pauses.next().value, end - clock.monotonic()));
        try {
          return await runExclusive(this, unlessLate);
        } catch (error) {
          if (!this.#isRowLocked(error)) throw error;
        }
      }
      this.#gaveUpAt = clock.monotonic();
      throw lockedError;
    } finally {
      this.#waiting -= 1;
    }
  }
}
