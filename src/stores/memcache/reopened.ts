/**
 * Lets a script end after `client.shutdown()`. A request in the background, such as one that leaves a queue, makes the
 * client connect again, and nothing closes that connection.
 *
 * The client does not tell that it was shut down, and closes a connection in the same way after its `cmdTimeout`. So a
 * reopened connection still keeps the process alive while a lease uses it: an idle leader may have nothing else. While
 * a reply is due, the client's own timer keeps the process alive.
 */
import type { Socket } from 'node:net';
import { Alarm } from '../../base/alarm.js';
import { doneToken } from '../../base/names.js';

/** A wrapped client may hide these members. */
type Connection = Partial<
  Pick<Socket, 'bytesWritten' | 'destroyed' | 'errored' | 'readableEnded' | 'ref' | 'unref'>
>;

const byClient = new WeakMap<object, ReopenedConnections>();

export class ReopenedConnections {
  #reopened: Connection[] = [];
  /** The expiry of each lease that was granted or renewed since a connection was reopened, by token. */
  readonly #leases = new Map<string, Alarm>();
  /** The connection of the last command. */
  #last: Connection | undefined;
  #hasSent = false;

  /** The stores of a client share its connections. */
  static of(client: object): ReopenedConnections {
    const connections = byClient.get(client) ?? new ReopenedConnections();
    byClient.set(client, connections);
    return connections;
  }

  /** Announces a command. Call the result with its connection, before the command is written. */
  sending(): (connection: Connection) => void {
    const isFirst = !this.#hasSent;
    this.#hasSent = true;
    return (connection) => {
      if (connection === this.#last) return;
      if (!isFirst && this.#mayBeShutDown && connection.bytesWritten === 0) {
        this.#reopened = [...this.#reopened.filter(({ destroyed }) => !destroyed), connection];
        this.#update();
      }
      this.#last = connection;
    };
  }

  held(token: string, ttl: number): void {
    if (this.#reopened.length === 0 || token === doneToken) return;
    const expiry = this.#leases.get(token) ?? new Alarm(() => this.released(token));
    expiry.setIn(ttl);
    this.#leases.set(token, expiry);
    this.#update();
  }

  released(token: string): void {
    if (this.#leases.size === 0) return;
    this.#leases.get(token)?.cancel();
    this.#leases.delete(token);
    this.#update();
  }

  /** Without a last connection, the client may have been shut down while it connected for the first command. */
  get #mayBeShutDown(): boolean {
    const last = this.#last;
    if (!last || this.#reopened.includes(last)) return true;
    const isLost = last.errored || last.readableEnded;
    return last.destroyed === true && !isLost;
  }

  #update(): void {
    for (const connection of this.#reopened) {
      if (this.#leases.size > 0) connection.ref?.();
      else connection.unref?.();
    }
  }
}
