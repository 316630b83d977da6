/** Receives notifications through each supported client. */
import type { PGliteClient, PgListener, PostgresJsClient, PostgresJsListening } from './clients.js';
import { isClientEnded } from './errors.js';
import type { ListenerConnection, ListenerEvents, OpenListener } from './session.js';

type Listen = NonNullable<PostgresJsClient['listen']>;

/** Undocumented parts of postgres.js 3: its channels, and the connection that listens to them. */
interface ListeningSql {
  readonly listen: Listen & {
    readonly channels?: Channels;
    sql?: ListeningConnection | undefined;
  };
}

type Channels = Record<string, { listeners: readonly PostgresJsListener[] }>;

interface PostgresJsListener {
  readonly fn: Parameters<Listen>[1];
  readonly onlisten: Parameters<Listen>[2];
}

interface ListeningConnection {
  readonly options: { onclose?: unknown; socket?: unknown };
  unsafe(text: string): PromiseLike<unknown>;
  end(options: { timeout: number }): Promise<unknown>;
}

/** Undocumented part of a client of pg: its socket. */
interface PgInternals {
  readonly connection?: { readonly stream?: { destroy(): unknown; unref?(): unknown } };
}

export function listenerOfPg(createListener: () => PgListener): OpenListener {
  return (events) => {
    const client = createListener();
    client.on('error', events.lost);
    client.on('end', events.lost);
    client.on('notification', ({ payload = '' }) => events.heard(payload));
    return {
      async listen(channels) {
        await client.connect();
        await client.query(channels.map((channel) => `LISTEN "${channel}"`).join('; '));
      },
      close(isBroken) {
        const ended = client.end();
        // Until the server closes its side, too, the socket would keep the process alive. A server that has vanished
        // never does, and the store may not know yet that it has.
        const socket = (client as PgInternals).connection?.stream;
        if (isBroken) socket?.destroy();
        else socket?.unref?.();
        return ended;
      },
    };
  };
}

/** postgres.js has one connection for all its listeners, and reconnects it by itself. */
export function listenerOfPostgresJs(
  client: PostgresJsClient,
  events: ListenerEvents,
): ListenerConnection {
  const sql = client as ListeningSql;
  let requested: readonly string[] = [];
  let requests: Promise<PostgresJsListening>[] = [];
  let stops: PostgresJsListening[] | undefined;
  /** postgres.js calls it after the first LISTEN, and after each reconnect. */
  const onListen = () => {
    if (stops) events.resumed();
  };
  return {
    async listen(channels) {
      requested = channels;
      requests = channels.map((channel) => sql.listen(channel, events.heard, onListen));
      stops = await Promise.all(requests);
    },
    async close(isBroken) {
      const { listen } = sql;
      // Version 4 hides its connection, so the store cannot replace it. A LISTEN may still be confirmed later.
      if (!listen.channels)
        return Promise.all(requests.map(async (each) => (await each).unlisten()));
      const stopped = stops?.map((stop) => stop.unlisten());
      stops = undefined;
      removeListener(listen.channels, requested, events.heard);
      if (stopped && !isBroken) return Promise.all(stopped);
      // Make postgres.js open a new connection for all listeners. The present one may lead to the old primary after a
      // failover. Or it was lost during a write: postgres.js 3.4 can never write to it again, and all later requests
      // for its channels would hang.
      const broken = listen.sql;
      listen.sql = undefined;
      listenAgain(listen, listen.channels);
      const replacement = sql.listen.sql;
      const hasEnded = broken && isEnded(broken);
      await Promise.allSettled([...(stopped ?? []), broken && closeForGood(broken)]);
      if (replacement && (await hasEnded)) await closeForGood(replacement);
    },
  };
}

/** Removes a listener from the channels of postgres.js. After a reconnect, `unlisten` of version 3.4 fails to. */
function removeListener(
  channels: Channels,
  names: readonly string[],
  listener: PostgresJsListener['fn'],
): void {
  for (const channel of names) {
    const known = channels[channel];
    if (!known) continue;
    known.listeners = known.listeners.filter(({ fn }) => fn !== listener);
    if (known.listeners.length === 0) delete channels[channel];
  }
}

/** Registers all listeners anew, including the application's, so that postgres.js sends LISTEN for each channel. */
function listenAgain(listen: Listen, channels: Channels): void {
  for (const [channel, { listeners }] of Object.entries(channels)) {
    delete channels[channel];
    for (const { fn, onlisten } of listeners) listen(channel, fn, onlisten).catch(() => {});
  }
}

/** Whether the application has ended the client, and with it this connection. Must be called before `closeForGood`. */
function isEnded(connection: ListeningConnection): PromiseLike<boolean> {
  return connection.unsafe('SELECT 1').then(() => false, isClientEnded);
}

/**
 * Ends a connection, and keeps postgres.js from reopening it, which would call all listeners a second time for each
 * notification.
 */
function closeForGood(connection: ListeningConnection): Promise<unknown> {
  connection.options.onclose = undefined;
  connection.options.socket = () => {
    throw new Error('closed');
  };
  return connection.end({ timeout: 0 });
}

/** PGlite reads the name of a channel as SQL does: without quotation marks, it would be in lower case. */
export function listenerOfPGlite(client: PGliteClient, events: ListenerEvents): ListenerConnection {
  let names: readonly string[] = [];
  return {
    async listen(channels) {
      names = channels.map((channel) => `"${channel}"`);
      await Promise.all(names.map((name) => client.listen(name, events.heard)));
    },
    close: () => Promise.all(names.map((name) => client.unlisten?.(name, events.heard))),
  };
}
