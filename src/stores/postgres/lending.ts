/**
 * Keeps a connection's error from ending the process while a pool of pg is lending that connection. The pool removes its
 * own listener for errors, and the promise of `connect` delivers the connection later. In between, pg reads the rest of
 * the bytes that have arrived, and these may say that the server has ended the session.
 *
 * `connect` with a callback has no such gap, but many applications wrap only the form with a promise. The pools of
 * mysql2 and mariadb keep their listeners.
 */

/** A connection of a pool. */
export interface Connection {
  on(event: 'error', listener: (error: unknown) => void): unknown;
  removeListener(event: 'error', listener: (error: unknown) => void): unknown;
  /** @param destroy whether the pool closes the connection, instead of lending it again. */
  release(destroy: boolean): void;
}

export interface Lender<Client> {
  readonly options?: object;
  connect(): Promise<Client>;
}

/** A stand-in for a pool may have no events. */
interface PoolEvents {
  on?(event: 'acquire', listener: (client: Connection) => void): unknown;
  removeListener?(event: 'acquire', listener: (client: Connection) => void): unknown;
}

/** How many calls of `connect` are pending on each pool. They share one listener, since Node.js warns about many. */
const pendingCalls = new WeakMap<object, number>();
/** The errors of the connections that were lost in the gap. */
const losses = new WeakMap<Connection, unknown>();

/** The pool does not tell who gets the connection. It may be the application, so the listener stays only for the gap. */
function coverGap(client: Connection): void {
  const onError = (error: unknown) => losses.set(client, error);
  client.on('error', onError);
  void Promise.resolve().then(() => client.removeListener('error', onError));
}

/**
 * Calls `pool.connect`. The caller must listen for the connection's errors before it waits for any I/O or timer.
 *
 * @throws the error of a connection that was lost in the gap. The pool then closes that connection.
 */
export async function connect<Client extends Connection>(pool: Lender<Client>): Promise<Client> {
  // All proxies of a pool have the same options.
  const key = pool.options ?? pool;
  const count = (change: number) => {
    const calls = (pendingCalls.get(key) ?? 0) + change;
    pendingCalls.set(key, calls);
    return calls;
  };
  if (count(1) === 1) (pool as PoolEvents).on?.('acquire', coverGap);
  try {
    const client = await pool.connect();
    if (!losses.has(client)) return client;
    client.release(true);
    throw losses.get(client);
  } finally {
    if (count(-1) === 0) (pool as PoolEvents).removeListener?.('acquire', coverGap);
  }
}
