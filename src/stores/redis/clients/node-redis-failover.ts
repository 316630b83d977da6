/**
 * Finds the new master when a client of node-redis is still connected to the old one.
 *
 * node-redis cannot reconnect without failing the commands in flight, which may be the application's. So the client
 * stays where it is, and its stores use a duplicate until the client reconnects or is closed.
 */
import { EventEmitter } from 'node:events';
import { types } from 'node:util';
import { defaults } from '../../../base/arguments/defaults.js';
import { within } from '../../../base/time/time-limit.js';
import { afterHandshake } from './node-redis-handshake.js';
import { onEnd, onReady, unwrapped } from './reconnections.js';

type RunScript = (
  script: string,
  options: { keys: string[]; arguments: string[] },
) => Promise<unknown>;

/** The part of a client of a single server that a failover needs. */
interface Client extends EventEmitter {
  readonly options?: {
    readonly database?: number;
    readonly socket?: { readonly reconnectStrategy?: unknown };
  };
  readonly isOpen: boolean;
  readonly isReady: boolean;
  readonly eval: RunScript;
  readonly evalSha: RunScript;
  sendCommand(words: string[]): Promise<unknown>;
  duplicate(overrides: object): Client;
  connect(): Promise<unknown>;
  unref?(): void;
  /** Waits for the replies in flight. Before node-redis 5, there is only `quit`. */
  close?(): Promise<unknown>;
  quit(): Promise<unknown>;
}

interface Pool extends EventEmitter, Pick<Client, 'options'> {
  readonly totalClients: number;
  /** Lends the next connection to `use` alone. */
  execute(use: (client: Client) => Promise<unknown>): Promise<unknown>;
}

/** Emits `ready` when the stores of the client have a new connection, and `lost` when that one breaks. */
class Failover extends EventEmitter {
  readonly #client: Client | Pool;
  #substitute: Client | undefined;
  #closeSubstitute: (() => void) | undefined;
  #reconnecting: Promise<unknown> | undefined;

  constructor(client: Client | Pool) {
    super();
    this.#client = client;
  }

  /** The duplicate to use instead of the client, if there is one. */
  get substitute(): Client | undefined {
    return this.#substitute?.isReady ? this.#substitute : undefined;
  }

  /** Announces a new connection. */
  readonly connected = (): void => void this.emit('ready');

  reconnect(): Promise<unknown> {
    const client = this.#client;
    this.#reconnecting ??= (
      Object(client).execute ? reconnectPool(client as Pool) : this.#replace(client as Client)
    ).finally(() => {
      this.#reconnecting = undefined;
    });
    return this.#reconnecting;
  }

  async #replace(client: Client): Promise<void> {
    // A Proxy that hides its target may stand for the clients of several tenants, which would all get one duplicate.
    const database = types.isProxy(client) ? undefined : await databaseOf(client);
    if (database === undefined) {
      // A duplicate might be in another database, where it would grant locks that are held.
      checkCanReconnect(client);
      return dropConnection(client);
    }
    const duplicate = await openDuplicate(client, database);
    if (!client.isOpen) return close(duplicate);
    this.#closeSubstitute?.();
    const closeSubstitute = () => {
      for (const stop of stops) stop();
      this.#substitute = this.#closeSubstitute = undefined;
      void close(duplicate);
    };
    const stops = [onReady, onEnd].map((on) => on(client, closeSubstitute));
    this.#substitute = duplicate;
    this.#closeSubstitute = closeSubstitute;
    duplicate.once('error', () => this.emit('lost'));
    this.connected();
  }
}

const failovers = new WeakMap<object, Failover>();

/** Returns the client's only `Failover`, so that all stores of the client and its wrappers share one duplicate. */
export function failoverOf(wrapper: object): Failover {
  const client = unwrapped(wrapper);
  const failover = failovers.get(client) ?? new Failover(client as Client | Pool);
  failovers.set(client, failover);
  return failover;
}

/**
 * Asks the server which database the client is in, since the client's options do not show a later `select()`. Resolves
 * to undefined before Redis 6.2, or if the user may not ask.
 */
async function databaseOf(client: Client): Promise<number | undefined> {
  const ask = () => client.sendCommand(['CLIENT', 'INFO']);
  const info = await afterHandshake(client, [], ask).catch(() => '');
  const match = / db=(\d+)/.exec(`${info}`);
  return match ? Number(match[1]) : undefined;
}

/** Connects a duplicate of the client to `database`. It never reconnects: the next refused write opens a new one. */
async function openDuplicate(client: Client, database: number): Promise<Client> {
  const { socket, database: configured = 0 } = client.options ?? {};
  const duplicate = client.duplicate({
    socket: { ...socket, reconnectStrategy: false },
    clientSideCache: undefined,
  });
  duplicate.on('error', () => {}).unref?.();
  const opened = duplicate.connect().then(async () => {
    if (database !== configured) await duplicate.sendCommand(['SELECT', `${database}`]);
  });
  try {
    await within(defaults.timeout, 'no connection to the new master', opened, 'idle');
    return duplicate;
  } catch (error) {
    void Promise.allSettled([opened]).then(() => close(duplicate));
    throw error;
  }
}

async function close(client: Client): Promise<void> {
  if (client.isOpen) await (client.close?.() ?? client.quit()).catch(() => {});
}

/**
 * Borrows each connection of the pool, and drops it. That fails no command of the application, since none is in flight
 * on a borrowed connection.
 */
async function reconnectPool(pool: Pool): Promise<void> {
  checkCanReconnect(pool);
  await Promise.allSettled(
    Array.from({ length: pool.totalClients }, () => pool.execute(dropConnection)),
  );
}

/**
 * Has the server close the connection, so that the client reconnects; the client's own `quit()` would close it for
 * good. The PING fails when the client notices. From then on, the client queues commands for the next connection.
 */
async function dropConnection(client: Client): Promise<void> {
  await Promise.allSettled([client.sendCommand(['QUIT']), client.sendCommand(['PING'])]);
}

function checkCanReconnect(client: Client | Pool): void {
  if (client.options?.socket?.reconnectStrategy === false || client.listenerCount('error') === 0) {
    throw new Error(
      "the client is connected to a replica, which refuses writes, and cannot reconnect: it needs a reconnectStrategy and a listener for 'error'",
    );
  }
}
