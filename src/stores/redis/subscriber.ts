/**
 * Receives the wake-ups of a store, on one connection for all its locks, which is open while anything is watched.
 *
 * A release that hands the lock to the next process in the queue wakes only that process, by the mailbox: a channel of
 * its store alone. If the queue is empty, the release is published on the channel of the lock, which wakes every
 * process that watches the lock.
 */
import { clock } from '../../base/time/clock.js';
import { TimeLimit, within } from '../../base/time/time-limit.js';
import { type Wake, Watchers } from '../shared/watchers.js';

/** A connection for subscriptions only, usually a duplicate of the store's client. It is created unconnected. */
export interface SubscriberConnection {
  /** Resolves once commands can be sent. From then on the connection reconnects by itself. */
  connect(): Promise<unknown>;
  /** Resolves once the server has confirmed the subscription. Idempotent. */
  subscribe(channel: string): Promise<unknown>;
  unsubscribe(channel: string): Promise<unknown>;
  /** False while the connection is known to be lost. */
  isReady(): boolean | undefined;
  close(): unknown;
}

export interface SubscriberEvents {
  /** `text` was published on `channel`. */
  message(channel: string, text: string): void;
  /** The connection was lost and is back. */
  reconnected(): void;
  /** The store's own client was disconnected and is back. */
  clientReconnected(): void;
}

/** @throws TypeError if the client cannot subscribe. Waiting processes then poll. */
export type OpenSubscriber = (events: SubscriberEvents) => SubscriberConnection;

/** The subscription to a watched channel. It may outlive connections. */
interface Subscription {
  /** Resolves once the server has confirmed the subscription, on the connection that is then in use. */
  readonly confirmed: Promise<unknown>;
  /** Resolves or rejects `confirmed` with the outcome of `request`. Only the first call counts. */
  readonly settle: (request: Promise<unknown>) => void;
}

function newSubscription(): Subscription {
  const { promise: confirmed, resolve: settle } = Promise.withResolvers();
  return { confirmed, settle };
}

/** The shortest time between two probes, and the time that the server has to answer one, in milliseconds. */
const probeInterval = 1_000;

export class RedisSubscriber {
  /** The channel on which scripts wake this store alone. */
  readonly mailbox: string;
  readonly #open: OpenSubscriber;
  readonly #watchers = new Watchers();
  /** The subscription to each watched channel. */
  readonly #subscriptions = new Map<string, Subscription>();
  /** By channel: an UNSUBSCRIBE in flight. A new subscription to the channel waits for it. */
  readonly #unsubscriptions = new Map<string, Promise<unknown>>();
  readonly #timeout: number;
  #connection: SubscriberConnection | undefined;
  /** Resolves once the connection has subscribed to the mailbox. Never settles if the connection is closed first. */
  #connected = Promise.resolve();
  /** Whether the server has confirmed the subscription to the mailbox on this connection. */
  #hasMailbox = false;
  /** The connection whose answer to a probe is overdue. */
  #silent: SubscriberConnection | undefined;
  #nextProbe = -Infinity;

  constructor(open: OpenSubscriber, mailbox: string, timeout: number) {
    this.#open = open;
    this.mailbox = mailbox;
    this.#timeout = timeout;
  }

  /** Resolves once the server has confirmed the subscription. */
  watch(channel: string, wake: Wake): Promise<AsyncDisposable> {
    const subscribe = () => {
      const known = this.#connection && this.#subscriptions.get(channel);
      const { confirmed } = known ?? this.#subscribe(channel);
      // A client that cannot connect would keep trying without end.
      return within(this.#timeout, 'not subscribed', confirmed, 'idle');
    };
    return this.#watchers.watch(channel, wake, subscribe, () => this.#unsubscribe(channel));
  }

  /** Whether this process watches `channel`, and its mailbox works. */
  isListening(channel: string): boolean {
    const isConnected = this.#hasMailbox && this.#connection?.isReady() !== false;
    return isConnected && this.#connection !== this.#silent && this.#watchers.has(channel);
  }

  /**
   * Checks that the connection still answers. In a cluster, it may lead to a node that hangs while the lock's node works.
   * Waiting callers then poll, until the connection answers or is replaced.
   */
  probe(): void {
    const connection = this.#connection;
    if (!connection || clock.monotonic() < this.#nextProbe) return;
    this.#nextProbe = clock.monotonic() + probeInterval;
    const onOverdue = () => {
      if (connection !== this.#connection) return;
      this.#silent = connection;
      for (const channel of this.#subscriptions.keys()) this.#watchers.wake(channel);
    };
    const limit = new TimeLimit(probeInterval, onOverdue, 'idle');
    const onAnswer = () => {
      limit.end();
      if (connection === this.#silent) this.#silent = undefined;
    };
    // Leaving a channel that was never subscribed changes nothing, and needs no further permission.
    connection.unsubscribe(`${this.mailbox}?`).then(onAnswer, onAnswer);
  }

  /**
   * Replaces the connection, if there is one. After a failover it may still lead to the old master. PUBLISH counts only
   * subscribers on its own server, so scripts on the new master would take this process for dead.
   */
  reconnect(): void {
    if (!this.#connection) return;
    this.#close();
    this.#openConnection();
  }

  #subscribe(channel: string): Subscription {
    const connection = this.#connection ?? this.#openConnection();
    const subscription = newSubscription();
    // Other watchers may still wait for an earlier subscription, whose connection has just failed.
    this.#subscriptions.get(channel)?.settle(subscription.confirmed);
    this.#subscriptions.set(channel, subscription);
    void this.#subscribeOn(connection, channel, this.#connected);
    return subscription;
  }

  /**
   * Subscribes once the connection is `ready`. Resolves after the answer, whatever it is. If another connection has
   * taken over, this does nothing, since the new connection subscribes to all watched channels.
   */
  #subscribeOn(
    connection: SubscriberConnection,
    channel: string,
    ready: Promise<void>,
  ): Promise<void> {
    // Look the subscription up before waiting. Meanwhile its last watcher may leave and a new watcher come, whose
    // subscription this request must not settle.
    const subscription = this.#subscriptions.get(channel);
    const subscribe = async () => {
      await ready;
      await this.#unsubscriptions.get(channel);
      const isWatched = this.#subscriptions.has(channel);
      if (isWatched && connection === this.#connection) await connection.subscribe(channel);
    };
    const request = subscribe();
    const settle = () => {
      const isReplaced = this.#connection && connection !== this.#connection;
      if (!isReplaced) subscription?.settle(request);
    };
    return request.then(settle, settle);
  }

  #openConnection(): SubscriberConnection {
    const connection = this.#open({
      message: (channel, text) => this.#receive(channel, text),
      reconnected: () => {
        if (connection === this.#connection) this.#resubscribe(connection, Promise.resolve());
      },
      clientReconnected: () => {
        if (connection === this.#connection) this.reconnect();
      },
    });
    this.#connection = connection;
    this.#resubscribe(connection, connection.connect());
    return connection;
  }

  /**
   * Subscribes to the mailbox and all watched channels once the server can be `reached`. Messages may have been missed
   * before, so every watcher is woken, even if its subscription fails.
   */
  #resubscribe(connection: SubscriberConnection, reached: Promise<unknown>): void {
    this.#hasMailbox = false;
    let isReached = false;
    const connected = reached.then(() => {
      isReached = true;
      return this.#openMailbox(connection);
    });
    this.#connected = connected;
    connected.catch(() => {
      // A connection that was lost comes back by itself. Otherwise, the next watcher opens another one.
      const isLost = isReached && connection.isReady() === false;
      if (connected === this.#connected && !isLost) this.#close();
    });
    for (const channel of this.#subscriptions.keys()) {
      const wake = () => this.#watchers.wake(channel);
      void this.#subscribeOn(connection, channel, connected).then(wake);
    }
  }

  async #openMailbox(connection: SubscriberConnection): Promise<void> {
    // To subscribe, a closed Sentinel client of node-redis would open a new connection, and nothing would close that.
    if (connection !== this.#connection) return;
    await connection.subscribe(this.mailbox);
    // The connection may have been replaced meanwhile.
    if (connection === this.#connection) this.#hasMailbox = true;
  }

  #receive(channel: string, text: string): void {
    if (channel !== this.mailbox) {
      this.#watchers.wake(channel);
      return;
    }
    // The message says when to ask for the lock, in milliseconds from now, and names the channel of the lock.
    const [, after = '', lock = ''] = /^(\d+) (.*)$/s.exec(text) ?? [];
    this.#watchers.wake(lock, Number(after) > 0 ? { after: Number(after) } : {});
  }

  /** Called when nobody watches the channel any more. If nobody watches any channel, the connection is closed. */
  #unsubscribe(channel: string): void {
    this.#subscriptions.delete(channel);
    if (this.#watchers.isEmpty) {
      this.#close();
      return;
    }
    if (!this.#connection) return;
    const forget = () => {
      if (this.#unsubscriptions.get(channel) === done) this.#unsubscriptions.delete(channel);
    };
    const done = this.#connection.unsubscribe(channel).then(forget, forget);
    this.#unsubscriptions.set(channel, done);
  }

  #close(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#hasMailbox = false;
    this.#unsubscriptions.clear();
    const close = async () => connection?.close();
    // Fails if the connection is already lost, or was never made.
    close().catch(() => {});
  }
}
