/** One connection for notifications, from opening to closing. */
import { Alarm } from '../../base/time/alarm.js';
import { within } from '../../base/time/time-limit.js';
import { isClientEnded } from './errors.js';

/** A connection that is only used for notifications. */
export interface ListenerConnection {
  /** Connects. Resolves once the server has confirmed the channels. */
  listen(channels: readonly string[]): Promise<unknown>;
  /** @param isBroken whether notifications no longer arrive: the client must not use this connection again. */
  close(isBroken: boolean): unknown;
}

export interface ListenerEvents {
  /** A notification has arrived. */
  heard(payload: string): void;
  /** The connection has ended. */
  lost(): void;
  /** The client has reconnected by itself. Notifications that were sent while it was away are lost. */
  resumed(): void;
}

export type OpenListener = (events: ListenerEvents) => ListenerConnection;

export interface ListenerConfig {
  readonly open: OpenListener;
  /** The channels to listen to. Only this store listens to the first, its mailbox. */
  readonly channels: readonly [mailbox: string, ...others: string[]];
  /** Sends a notification over the connections that the store uses for its requests. */
  notify(channel: string, payload: string): Promise<unknown>;
  /** The time limit for each step, in milliseconds. */
  readonly timeout: number;
}

/** The payload of the notification that a store sends to itself. */
const probe = 'probe';

/** How often a connection is checked, in milliseconds. It may have died without an error. */
const interval = 20_000;

/**
 * Sends itself a notification to check that the connection works. The server may have confirmed the LISTEN, and yet
 * notifications never arrive: a pooler uses another connection for each statement.
 */
export class Session {
  /** Resolves once a notification has arrived. If it rejects, the connection is closed. */
  readonly verified: Promise<void>;
  readonly #config: ListenerConfig;
  readonly #events: ListenerEvents;
  #connection: ListenerConnection | undefined;
  readonly #nextCheck = new Alarm(() => void this.#verify().catch(() => this.#lost()));
  #state: 'opening' | 'verified' | 'ended' = 'opening';
  /** False if the store could not even send the notification that checks the connection, which may well work. */
  #mayBeBroken = true;
  /** Called when the notification from this store itself arrives. */
  #probed = () => {};

  constructor(config: ListenerConfig, events: ListenerEvents) {
    this.#config = config;
    this.#events = events;
    this.verified = this.#begin();
  }

  get isVerified(): boolean {
    return this.#state === 'verified';
  }

  end(): void {
    this.#end(false);
  }

  #end(isBroken: boolean): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#nextCheck.cancel();
    if (this.#connection) void close(this.#connection, isBroken);
  }

  async #begin(): Promise<void> {
    const { open, timeout, channels } = this.#config;
    const { heard, resumed } = this.#events;
    try {
      this.#connection = open({
        heard: (payload) => (payload === probe ? this.#probed() : heard(payload)),
        lost: () => this.#lost(),
        resumed,
      });
      await within(timeout, 'not listening', this.#connection.listen(channels), 'idle');
      await this.#verify();
    } catch (error) {
      this.#end(this.#mayBeBroken);
      throw error;
    }
  }

  async #verify(): Promise<void> {
    const { notify, timeout, channels } = this.#config;
    const { promise: heard, resolve } = Promise.withResolvers<void>();
    this.#probed = resolve;
    this.#mayBeBroken = false;
    const sent = notify(channels[0], probe).then(
      () => {
        this.#mayBeBroken = true;
      },
      (error) => {
        // postgres.js 3 still opens a connection for LISTEN after `sql.end()`, and keeps it unless it is broken.
        this.#mayBeBroken = isClientEnded(error);
        throw error;
      },
    );
    await within(timeout, 'no notification arrives', Promise.all([sent, heard]), 'idle');
    if (this.#state === 'ended') throw new Error('closed meanwhile');
    this.#state = 'verified';
    this.#nextCheck.setIn(interval);
  }

  #lost(): void {
    // If the connection is lost while it opens, the first check fails and closes it.
    if (!this.isVerified) return;
    this.#end(this.#mayBeBroken);
    this.#events.lost();
  }
}

async function close(connection: ListenerConnection, isBroken: boolean): Promise<void> {
  try {
    await connection.close(isBroken);
  } catch {
    // The connection has already ended.
  }
}
