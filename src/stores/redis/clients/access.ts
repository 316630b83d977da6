/** What the locks need from a Redis client, the same for every library. */
import { types } from 'node:util';
import type { OnBreak } from '../../../base/breaks.js';
import type { Script } from '../lua/script.js';
import type { OpenSubscriber } from '../subscriber.js';
import type { Capacity } from './capacity.js';

/** Runs a script by `EVAL`, or by `EVALSHA` if `script` is its SHA-1. */
export type Evaluate = (script: string, keys: string[], args: string[]) => Promise<unknown>;

/**
 * Where the client sends its commands.
 *
 * - `server`: to one server, over one connection.
 * - `pool`: to one server, over connections whose commands can overtake each other.
 * - `primary`: to the present primary, over one connection. The subscriber may be connected to another server.
 * - `cluster`: to the node that has the key.
 * - `function`: anywhere. A command function may also choose the database by the async context of its caller.
 */
export type Topology = 'server' | 'pool' | 'primary' | 'cluster' | 'function';

export interface RedisAccess {
  /** The client or the function that the store was given. */
  readonly client: object;
  readonly evaluate: Evaluate;
  /** Runs a script by its SHA-1. Without this member, every request sends the full text of its script. */
  readonly evaluateDigest?: Evaluate;
  /** Sends a plain INFO, outside of a script. In a cluster, it reaches any one node. */
  readonly info: () => Promise<unknown>;
  readonly openSubscriber: OpenSubscriber;
  readonly capacity: Capacity;
  /** How many bytes the client writes in one turn of the event loop. Absent if it has no such limit. */
  readonly bytesPerTurn?: () => number;
  readonly topology: Topology;
  /** Makes a script select its database, because the client may be in another one without knowing it. */
  inOwnDatabase?(script: Script): Script;
  /**
   * Gets the store a new connection, because the server of the present one has become a replica. Clusters and
   * Sentinel do not need this, since they tell their clients about the new master.
   *
   * @throws an Error if the client is set not to reconnect. The message names the setting.
   */
  reconnect(): Promise<unknown>;
  /**
   * For a client that resends a request if the connection is lost before the reply. Returns a function that tells whether
   * a request from now on may have been sent twice. Absent if the client does not resend, or does not expose its
   * connections.
   */
  watchForResend?(): () => boolean;
  /** Absent if the client does not tell when a connection has broken. */
  readonly onBreak?: OnBreak;
  /** False if the client has no connection to the server; undefined if it does not tell. */
  isConnected(): boolean | undefined;
}

/** Whether the subscriber and all scripts use the same server. */
export const hasOneServer = ({ topology }: RedisAccess) =>
  topology === 'server' || topology === 'pool';

/** Whether all scripts use one connection. */
export const isInOrder = ({ topology }: RedisAccess) =>
  topology === 'server' || topology === 'primary';

export const mayBeCluster = ({ topology }: RedisAccess) =>
  topology === 'cluster' || topology === 'function';

/**
 * Whether this is a client of node-redis or ioredis as its library has made it. A command function, a Proxy, a facade or
 * a subclass may choose a database by the caller's async context.
 */
export function isUnwrapped(client: object): boolean {
  let evals = 0;
  for (let part = client; part; part = Object.getPrototypeOf(part)) {
    if (types.isProxy(part)) return false;
    if (Object.hasOwn(part, 'eval')) evals += 1;
  }
  return evals === 1 && 'emit' in client;
}
