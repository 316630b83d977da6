/**
 * Searches a pool for the new primary. After a failover, all idle connections may lead to the old one, and a lease has too
 * few renewals to replace them one by one.
 *
 * The connections that refuse the statement are destroyed only once another one accepts it. Until then, the application
 * may need them for reading, and the server may refuse new logins.
 *
 * A search goes on after its caller has given up. If a login takes longer than `longestTry`, a pool of mariadb needs a
 * second search.
 */
import { clock } from '../../base/time/clock.js';
import { isReadOnly } from './errors.js';

export interface Connection {
  /** Only in mysql2. */
  readonly connection?: object;
  /** Only in mariadb. */
  readonly info?: object | null;
  release(): unknown;
  destroy(): void;
}

interface Pool {
  getConnection(): Promise<Connection>;
  idleConnections(): number | undefined;
}

/**
 * Sends the statement over a connection of the pool. If the server refuses it as read-only, the connection is added to
 * `setAside`. It is destroyed instead if there is no such list, or if the pool cannot spare it.
 */
type Send = (setAside?: Connection[]) => Promise<unknown>;

/** The shortest time between two searches, in milliseconds. */
const searchPause = 1_000;

/** If one try of a search takes this many milliseconds, the application gets the refused connections back. */
const longestTry = 250;

/** The pools wrap a connection anew each time that they lend it. Its `threadId` may repeat on another server. */
const identityOf = (lent: Connection): object => lent.connection ?? lent.info ?? lent;

export class PrimarySearch {
  readonly #pool: Pool;
  #nextSearch = -Infinity;
  /** The identities of the refused connections that the last search has given back. */
  #givenBack: object[] = [];
  /** The releases that have not ended. mariadb asks the server to end a transaction before a connection is idle. */
  readonly #releases = new Set<Promise<unknown>>();

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** Repeats a statement that the server refuses as read-only: on each idle connection, and then on a new one. */
  async send(send: Send): Promise<unknown> {
    try {
      return await send();
    } catch (error) {
      const idle = this.#pool.idleConnections();
      const isDue = idle !== undefined && clock.monotonic() >= this.#nextSearch;
      if (!isReadOnly(error) || !isDue) throw error;
      this.#nextSearch = clock.monotonic() + searchPause;
      return this.#search(send, idle + 1);
    }
  }

  async #search(send: Send, mostTries: number): Promise<unknown> {
    const givenBackBefore = this.#givenBack.splice(0);
    const refused: Connection[] = [];
    const giveBack = () => {
      for (const connection of refused.splice(0)) {
        this.#givenBack.push(identityOf(connection));
        const release = Promise.allSettled([connection.release()]);
        this.#releases.add(release);
        void release.then(() => this.#releases.delete(release));
      }
    };
    for (let tries = 1; ; tries++) {
      const timer = clock.setTimer(giveBack, longestTry, 'idle');
      try {
        const answer = await send(refused);
        for (const connection of refused.splice(0)) connection.destroy();
        const givenBack = [...givenBackBefore, ...this.#givenBack.splice(0)];
        this.#destroyIdle(givenBack);
        // A connection is not idle during its release. The answer does not wait for that, since a release may hang.
        if (this.#releases.size > 0)
          void Promise.all(this.#releases).then(() => this.#destroyIdle(givenBack));
        return answer;
      } catch (error) {
        if (isReadOnly(error) && tries < mostTries) continue;
        giveBack();
        throw error;
      } finally {
        clock.clearTimer(timer);
      }
    }
  }

  /** Borrows each idle connection for a moment, and destroys the given ones. */
  #destroyIdle(identities: object[]): void {
    if (identities.length === 0) return;
    const sort = (each: Connection) =>
      identities.includes(identityOf(each)) ? each.destroy() : each.release();
    for (let left = this.#pool.idleConnections() ?? 0; left > 0; left--)
      this.#pool
        .getConnection()
        .then(sort)
        .catch(() => {});
  }
}
