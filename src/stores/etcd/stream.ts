/** Watches keys of etcd for changes, through a stream that reconnects when it is lost. */
import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { idlePause } from '../../base/time/clock.js';
import { growingPauses } from '../../base/time/pauses.js';
import { unexpected } from '../shared/replies.js';
import { errorOf, type Json, list, type Pair, pairOf, parse, revisionOf } from './answers.js';
import type { Gateway } from './gateway.js';
import { read } from './transport.js';

export interface Change {
  readonly pair: Pair;
  readonly isRemoval: boolean;
}

export interface StreamEvents {
  change(change: Change): void;
  /** The stream has reconnected. Changes of the meantime were missed. */
  restored(): void;
}

/** The pauses before a reconnect, in milliseconds. */
const [shortestPause, longestPause] = [50, 3_000];

export class WatchStream {
  /** Resolves once the stream is open; rejects if no endpoint opens it. */
  readonly opened: Promise<void>;
  readonly #gateway: Gateway;
  readonly #watched: readonly Json[];
  readonly #events: StreamEvents;
  #request: ClientRequest | undefined;
  #isUp = false;
  #isClosed = false;

  /** @param watched a `create_request` for each key or range. */
  constructor(gateway: Gateway, watched: readonly Json[], events: StreamEvents) {
    this.#gateway = gateway;
    this.#watched = watched;
    this.#events = events;
    this.opened = new Promise((resolve, reject) => void this.#keepOpen(resolve, reject));
    this.opened.catch(() => {});
  }

  /** Whether the stream is open, as far as the store knows. */
  get isUp(): boolean {
    return this.#isUp;
  }

  close(): void {
    this.#isClosed = true;
    this.#isUp = false;
    this.#request?.destroy();
  }

  async #keepOpen(opened: () => void, failed: (error: unknown) => void): Promise<void> {
    let wasUp = false;
    let pauses = growingPauses(shortestPause, longestPause);
    const onOpen = () => {
      this.#isUp = true;
      if (wasUp) this.#events.restored();
      wasUp = true;
      pauses = growingPauses(shortestPause, longestPause);
      opened();
    };
    for (let tries = 1; !this.#isClosed; tries++) {
      try {
        await this.#follow(onOpen);
      } catch (error) {
        if (!wasUp && tries >= this.#gateway.size) return failed(error);
      }
      this.#isUp = false;
      if (!this.#isClosed) await idlePause(pauses.next().value);
    }
  }

  /** Opens the stream and reads it. Resolves or rejects when it ends. */
  async #follow(onOpen: () => void): Promise<void> {
    const body = this.#watched.map((create_request) => JSON.stringify({ create_request })).join('');
    const { request, refused } = await this.#gateway.open('watch', body);
    this.#request = request;
    if (this.#isClosed) request.destroy();
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.statusCode !== 200) throw unexpected(await read(response));
    let created = 0;
    for await (const message of messagesOf(response)) {
      if (this.#isClosed) return;
      const result = Object(message.result) as Json;
      if (message.error !== undefined) throw errorOf(message);
      if (result.canceled === true) {
        refused();
        throw new Error(`etcd ended the watch: ${result.cancel_reason}`);
      }
      revisionOf(result);
      if (result.created === true && ++created === this.#watched.length) onOpen();
      for (const event of list(result.events, message)) {
        const pair = pairOf(Object(event.kv) as Json);
        this.#events.change({ pair, isRemoval: event.type === 'DELETE' });
      }
    }
  }
}

/** The stream has one JSON object on each line. */
async function* messagesOf(response: IncomingMessage): AsyncGenerator<Json> {
  let rest = '';
  response.setEncoding('utf8');
  for await (const chunk of response) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const message = parse(line);
      if (!message) throw unexpected(line);
      yield message;
    }
  }
}
