/**
 * One command and its reply, on a connection that the application may use, too.
 *
 * The client matches replies to commands by their order, and checks neither keys nor lifetimes. The server answers an
 * invalid write with two lines. Each later command in flight then gets the reply of the one before it, so an `add` that
 * the server has refused can get the STORED of a cache entry.
 */
import { type Corkable, corkForNow } from '../../shared/cork.js';
import { unexpected } from '../../shared/replies.js';
import type { ReopenedConnections } from './reopened.js';

/** The part of a memcache-client that the store needs. */
export interface MemcacheClient {
  /** The options that the client was created with. They must name a single server. */
  readonly options?: { readonly server?: unknown } | undefined;
  /**
   * Sends the command that `write` writes. Resolves to the words of the reply, or for `gets` to the items by key;
   * rejects if the reply is a refusal or an error, with the words in `cmdTokens`.
   */
  xsend(write: (connection?: MemcacheConnection) => void): Promise<unknown>;
}

interface MemcacheConnection extends Corkable {
  write(text: string): unknown;
}

/** How many bytes the stores have written to each connection. Any other bytes are the application's. */
const ownBytes = new WeakMap<MemcacheConnection, { count: number }>();

/** The errors for invalid commands, which the store never sends, and refusals that do not fit its command. */
const foreignErrors =
  /^(ERROR$|CLIENT_ERROR (?!.*authenticat)|SERVER_ERROR object too large|NOT_STORED|NOT_FOUND|EXISTS)/;

export class Exchange {
  /** The name of the command, such as `add`. */
  readonly command: string;
  readonly reply: Promise<unknown>;
  #connection: (MemcacheConnection & { readonly bytesWritten?: number }) | undefined;

  /** Sends the command. Commands of the same tick share packets, where the client itself would send a packet each. */
  constructor(
    client: MemcacheClient,
    command: string,
    rest: string,
    reopened: ReopenedConnections,
  ) {
    this.command = command;
    const isFirst = reopened.sending();
    this.reply = client.xsend((connection) => {
      if (!connection) throw new Error('not connected');
      this.#connection = connection;
      let own = ownBytes.get(connection);
      if (!own) {
        own = { count: 0 };
        ownBytes.set(connection, own);
        reopened.add(this.#connection, isFirst);
      }
      const text = `${command} ${rest}\r\n`;
      own.count += Buffer.byteLength(text);
      corkForNow(connection);
      connection.write(text);
    });
  }

  /** Whether the application may have written to the connection. If it has not, the reply belongs to this command. */
  get isShared(): boolean {
    const connection = this.#connection;
    return !connection || connection.bytesWritten !== ownBytes.get(connection)?.count;
  }

  /** The error for a reply that does not fit the command. */
  unexpected(reply: unknown): Error {
    return this.isShared ? outOfStep({ cause: unexpected(reply) }) : unexpected(reply);
  }

  /** Returns the client's error, wrapped in an explanation if it is the reply to a command of the application. */
  explained(cause: unknown): unknown {
    const isForeign = foreignErrors.test(wordsOf(cause).join(' '));
    return isForeign && this.isShared ? outOfStep({ cause }) : cause;
  }
}

/** The words of the reply with which the client has rejected a command. Empty if there was no reply. */
export function wordsOf(error: unknown): readonly string[] {
  return Object(error).cmdTokens ?? [];
}

export function outOfStep(options?: ErrorOptions): Error {
  return new Error(
    'the client returned the reply to another command, probably because the application has sent an invalid key or lifetime, such as a key with a space or a lifetime of 1.5; correct that command, or give the store a client of its own',
    options,
  );
}
