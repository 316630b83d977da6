/**
 * Borrows connections from the application's pool of pg, and passes over those that the application has returned in a
 * transaction. Its next rollback would undo the store's statement.
 */
import { within } from '../../base/time-limit.js';

export interface Lent {
  on(event: 'error', listener: () => void): unknown;
  removeListener(event: 'error', listener: () => void): unknown;
  /** @param destroy whether the pool closes the connection, instead of lending it again. */
  release(destroy: boolean): void;
}

export interface LendingPool<Client> {
  readonly options?: { readonly max?: number };
  readonly totalCount?: number;
  readonly idleCount?: number;
  /** How many requests wait for a connection. */
  readonly waitingCount?: number;
  connect(): Promise<Client>;
}

/** Whether the last answer on a connection of pg has left a transaction open, or aborted. Older versions do not tell. */
export function isInTransaction(client: object): boolean {
  try {
    const status = (client as { getTransactionStatus?(): unknown }).getTransactionStatus?.();
    return status === 'T' || status === 'E';
  } catch {
    // The native client passes the call on to pg-native, which may be too old for it.
    return false;
  }
}

const ignore = () => {};

export class Borrower<Client extends Lent> {
  readonly #pool: LendingPool<Client>;
  readonly #patience: number;
  /** How many requests of the store have a connection, or wait for one. */
  #requests = 0;
  /** How many connections these have set aside. */
  #setAside = 0;

  /** @param patience for how many milliseconds a request waits for a further connection. */
  constructor(pool: LendingPool<Client>, patience: number) {
    this.#pool = pool;
    this.#patience = patience;
  }

  /** @param work must release its connection, which is in a transaction only if no other one was at hand. */
  async use<T>(work: (client: Client) => Promise<T>): Promise<T> {
    this.#requests++;
    try {
      const client = await this.#pool.connect();
      return await (isInTransaction(client) ? this.#passOver(client, work) : work(client));
    } finally {
      this.#requests--;
    }
  }

  /**
   * The pool lends the connection first that it got back last. So those that were set aside go back after the work, in
   * their old order: an application that has sent BEGIN by `pool.query` expects the same connection for its COMMIT.
   */
  async #passOver<T>(first: Client, work: (client: Client) => Promise<T>): Promise<T> {
    const borrowed: Client[] = [];
    let chosen: Client | undefined;
    // A COMMIT may have been on its way, so this looks at the earlier connections again.
    const usable = () => borrowed.find((client) => !isInTransaction(client));
    try {
      for (let next: Client | undefined = first; next; ) {
        // Without a listener, a lost connection would end the process.
        next.on('error', ignore);
        borrowed.push(next);
        this.#setAside++;
        next = !usable() && this.#hasAnother ? await this.#another() : undefined;
      }
      chosen = usable() ?? first;
      this.#takeUp(chosen);
      return await work(chosen);
    } finally {
      for (const client of borrowed.filter((each) => each !== chosen).reverse()) {
        this.#takeUp(client);
        client.release(false);
      }
    }
  }

  #takeUp(client: Client): void {
    this.#setAside--;
    client.removeListener('error', ignore);
  }

  /** A connection that serves another request of the store counts, too: many renewals at once can fill the pool. */
  get #hasAnother(): boolean {
    const { options, totalCount = 0, idleCount = 0, waitingCount = 0 } = this.#pool;
    const max = options?.max ?? 0;
    const free = idleCount + max - totalCount;
    return free > waitingCount || (this.#requests > 1 && this.#setAside < max);
  }

  /** Undefined if none comes in time, or the server refuses a new one. */
  async #another(): Promise<Client | undefined> {
    const asked = this.#pool.connect();
    try {
      return await within(this.#patience, 'no connection', asked, 'idle');
    } catch {
      asked.then((late) => late.release(false), ignore);
      return undefined;
    }
  }
}
