/**
 * Shares one listening GLIDE client among several stores. The client itself delivers each message to a single reader,
 * and does not count the subscribers of a channel.
 */
import type { SubscriberConnection, SubscriberEvents } from '../subscriber.js';

/** The part of a listening GLIDE client that the store needs. */
export interface GlideListener {
  /** Resolves once the server has confirmed the subscription. */
  subscribe(channels: string[], timeout: number): Promise<unknown>;
  /** Resolves once the server has confirmed that the subscription has ended. */
  unsubscribe(channels: string[], timeout: number): Promise<unknown>;
  /** Resolves to the next message on any channel; rejects if the client is closed, or has a callback for messages. */
  getPubSubMessage(): Promise<{ readonly channel: Printable; readonly message: Printable }>;
  /** Never called: only clients of GLIDE have this method. */
  readonly invokeScript: unknown;
}

/** A string or a Buffer, depending on the client's decoder. */
interface Printable {
  toString(): string;
}

/**
 * How long GLIDE waits for a confirmation of the server, in milliseconds. The store's own time limit may be shorter.
 */
const confirmationTimeout = 5_000;

interface Channel {
  subscribers: number;
  /** The last change of the subscription. The next change waits for it, since GLIDE may reorder changes in flight. */
  changed: Promise<unknown>;
}

class Inbox {
  readonly #listener: GlideListener;
  readonly #readers = new Set<SubscriberEvents>();
  readonly #channels = new Map<string, Channel>();
  #reading: Promise<void> | undefined;
  /** Set once the client delivers no more messages: it is closed, or has a callback for them. Both are permanent. */
  #failure: { readonly error: unknown } | undefined;

  constructor(listener: GlideListener) {
    this.#listener = listener;
  }

  get isReadable(): boolean {
    return this.#failure === undefined;
  }

  open(reader: SubscriberEvents): void {
    this.#readers.add(reader);
    this.#reading ??= this.#read();
  }

  close(reader: SubscriberEvents): void {
    this.#readers.delete(reader);
  }

  /** Resolves once the server has confirmed the subscription. */
  async subscribe(name: string): Promise<void> {
    const channel = this.#channels.get(name) ?? { subscribers: 0, changed: Promise.resolve() };
    this.#channels.set(name, channel);
    channel.subscribers += 1;
    if (channel.subscribers === 1) {
      channel.changed = channel.changed.then(() =>
        this.#listener.subscribe([name], confirmationTimeout),
      );
    }
    await channel.changed;
    if (this.#failure) throw this.#failure.error;
  }

  async unsubscribe(name: string): Promise<void> {
    const channel = this.#channels.get(name);
    if (!channel) return;
    channel.subscribers -= 1;
    if (channel.subscribers > 0) return;
    const leave = async () => {
      // Another store may have subscribed in the meantime.
      if (channel.subscribers > 0) return;
      await this.#listener.unsubscribe([name], confirmationTimeout);
    };
    const left = channel.changed.then(leave, leave).catch(() => {});
    channel.changed = left;
    await left;
    if (channel.subscribers === 0 && channel.changed === left) this.#channels.delete(name);
  }

  /** Reads until the client is closed: a pending `getPubSubMessage()` cannot be cancelled. */
  async #read(): Promise<void> {
    try {
      for (;;) {
        const { channel, message } = await this.#listener.getPubSubMessage();
        for (const reader of this.#readers) reader.message(`${channel}`, `${message}`);
      }
    } catch (error) {
      this.#failure = { error };
    }
  }
}

const inboxes = new WeakMap<GlideListener, Inbox>();

function inboxOf(listener: GlideListener): Inbox {
  const inbox = inboxes.get(listener) ?? new Inbox(listener);
  inboxes.set(listener, inbox);
  return inbox;
}

/** Connects a store to the shared inbox. GLIDE reconnects and resubscribes by itself, without an event. */
export function openInbox(listener: GlideListener, events: SubscriberEvents): SubscriberConnection {
  const inbox = inboxOf(listener);
  const channels = new Set<string>();
  const unsubscribe = async (channel: string) => {
    if (channels.delete(channel)) await inbox.unsubscribe(channel);
  };
  return {
    async connect() {
      inbox.open(events);
    },
    async subscribe(channel) {
      if (channels.has(channel)) return;
      channels.add(channel);
      await inbox.subscribe(channel);
    },
    unsubscribe,
    isReady: () => inbox.isReadable,
    async close() {
      inbox.close(events);
      await Promise.all([...channels].map(unsubscribe));
    },
  };
}
