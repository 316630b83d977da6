/**
 * Lets a script end after `client.shutdown()`. A request in the background, such as one that leaves a queue, makes the
 * client connect again, and nothing closes that connection.
 *
 * The client does not tell that it was shut down. So a connection that a store reopens keeps the process alive only
 * while the process holds or waits for a lock: an idle leader may have nothing else. While a reply is due, the client's
 * own timer keeps the process alive.
 */
import type { Socket } from 'node:net';
import { Breaks } from '../../../base/breaks.js';
import type { ConnectionHints } from '../../../store.js';

/** A wrapped client may hide these members. */
type Connection = Partial<
  Pick<
    Socket,
    'bytesWritten' | 'destroyed' | 'errored' | 'readableEnded' | 'ref' | 'unref' | 'once'
  >
>;

const byClient = new WeakMap<object, ReopenedConnections>();

export class ReopenedConnections implements ConnectionHints {
  readonly breaks = new Breaks();
  readonly onBreak = this.breaks.onBreak;
  #connections: Connection[] = [];
  /**
   * How many locks this process holds or waits for. Undefined until the core calls `countLocks`, which it never does
   * for a store inside a wrapper.
   */
  #lockCount: number | undefined;
  #hasGranted = false;
  #hasSent = false;
  /** The connection that a store has begun to use last. */
  #latest: Connection | undefined;
  /**
   * The connection that was opened after the server or the network had cut the previous one, as in a restart. After a
   * grant or a renewal, it counts as the client's regular connection. Until then, it might have been opened only for a
   * release that follows a shutdown.
   */
  #replacement: Connection | undefined;

  /** Returns the client's only instance, since the stores of a client share its connections. */
  static of(client: object): ReopenedConnections {
    const connections = byClient.get(client) ?? new ReopenedConnections();
    byClient.set(client, connections);
    return connections;
  }

  /** Announces a command. Returns true for the first one, which opens the client's regular connection. */
  sending(): boolean {
    const isFirst = !this.#hasSent;
    this.#hasSent = true;
    return isFirst;
  }

  /**
   * Tracks a connection that a store is about to use for the first time. It does not count as reopened if it is the
   * client's first connection, or if the application has opened it, and so has already written to it.
   */
  add(connection: Connection, isFirst: boolean): void {
    const isReplacement = wasCut(this.#latest);
    this.#latest = connection;
    connection.once?.('close', () => wasCut(connection) && this.breaks.report());
    if (isFirst || connection.bytesWritten !== 0) return;
    if (isReplacement) this.#replacement = connection;
    this.#connections = [...this.#connections.filter(({ destroyed }) => !destroyed), connection];
    this.#update();
  }

  countLocks(change: 1 | -1): void {
    this.#lockCount = (this.#lockCount ?? 0) + change;
    this.#update();
  }

  /** Notes a grant or a renewal. If the core does not count locks, the process is taken to hold one from then on. */
  granted(): void {
    this.#hasGranted = true;
    this.breaks.answered();
    if (this.#replacement) {
      this.#connections = this.#connections.filter((each) => each !== this.#replacement);
      this.#replacement.ref?.();
      this.#replacement = undefined;
    }
    this.#update();
  }

  #update(): void {
    const isNeeded = this.#lockCount === undefined ? this.#hasGranted : this.#lockCount > 0;
    for (const connection of this.#connections) {
      if (isNeeded) connection.ref?.();
      else connection.unref?.();
    }
  }
}

/** Whether the server or the network has ended the connection, and not the client. */
function wasCut(connection: Connection | undefined): boolean {
  return Boolean(connection?.readableEnded || connection?.errored);
}
