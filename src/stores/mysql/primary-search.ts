/**
 * Searches a pool for the new primary. After a failover, all idle connections may lead to the old one, and a lease has too
 * few renewals to replace them one by one.
 */
import { clock } from '../../base/time/clock.js';
import type { Query } from '../../store.js';
import { isReadOnly } from './errors.js';

interface Connection {
  release(): unknown;
  destroy(): void;
}

/**
 * Sends a statement over a connection of the pool. If the server refuses it as read-only, the connection is either
 * destroyed, or added to `setAside`.
 */
export type SendOnce = (
  sql: string,
  values: unknown[],
  setAside?: Connection[],
) => Promise<unknown>;

/** The shortest time between two searches, in milliseconds. */
const searchPause = 1_000;

/** If one try of a search takes this many milliseconds, the application gets the refused connections back. */
const longestTry = 250;

/** Repeats a statement that the server has refused as read-only: on each idle connection, and then on a new one. */
export function searchingForPrimary(
  sendOnce: SendOnce,
  idleConnections: () => number | undefined,
): Query {
  let searchAt = -Infinity;
  return async (sql, values) => {
    try {
      return await sendOnce(sql, values);
    } catch (error) {
      const idle = idleConnections();
      if (!isReadOnly(error) || idle === undefined || clock.monotonic() < searchAt) throw error;
      searchAt = clock.monotonic() + searchPause;
      return search((setAside) => sendOnce(sql, values, setAside), idle + 1);
    }
  };
}

/**
 * Destroys the refused connections only if another one accepts the statement. Otherwise the application may still need
 * them for reading, and the server may refuse new logins.
 */
async function search(
  send: (setAside: Connection[]) => Promise<unknown>,
  mostTries: number,
): Promise<unknown> {
  const refused: Connection[] = [];
  const giveBack = () => {
    for (const connection of refused.splice(0)) connection.release();
  };
  for (let tries = 1; ; tries++) {
    const timer = clock.setTimer(giveBack, longestTry, 'idle');
    try {
      const answer = await send(refused);
      for (const connection of refused.splice(0)) connection.destroy();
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
