/**
 * Locks in Valkey or Redis, through Valkey GLIDE.
 *
 * @module dlock-js/valkey-glide
 */

import { checkOptions } from '../../../base/arguments/arguments.js';
import type { WithDurations } from '../../../base/arguments/duration.js';
import { idlePause } from '../../../base/time/clock.js';
import { growingPauses } from '../../../base/time/pauses.js';
import { checkClient } from '../../shared/clients.js';
import { RedisStore, type RedisStoreOptions } from '../index.js';
import type { RedisAccess } from './access.js';
import { clusterCapacity, queueCapacity } from './capacity.js';
import { type GlideListener, openInbox } from './glide-inbox.js';
import { AdaptedClient } from './index.js';

export type { GlideListener };

/** The part of a GLIDE 2 client, a `GlideClient` or a `GlideClusterClient`, that the store needs. */
export interface GlideClient {
  /** Sends a command as it is; resolves to its reply. */
  customCommand(words: string[]): Promise<unknown>;
  /** Never called: only clients of GLIDE have this method. */
  readonly invokeScript: unknown;
}

/** `prefix` must not begin with NUL. */
export interface GlideStoreOptions extends RedisStoreOptions {
  /**
   * A second client of the same servers, through which waiting processes are woken in the order in which they began to
   * wait. Default: none, and waiting processes poll.
   *
   * Several stores may share a listener, but nothing else may use it: Dlock reads all messages that it receives. It
   * must have no callback for messages. It must not be the client of the store itself, since GLIDE 2.5 has been seen to
   * mix up replies when a client also subscribes.
   */
  listener?: GlideListener | undefined;
}

/**
 * Locks shared by all processes that use the same Valkey or Redis database. Uses the same keys and scripts as
 * `RedisStore`, so both exclude each other. Needs Valkey, or Redis 6 or later.
 *
 * The client and the `listener` still belong to the caller.
 */
export class GlideStore extends RedisStore {
  /**
   * Creates a store on a client of Valkey GLIDE. The store never closes the client.
   *
   * @throws TypeError or RangeError for another client, or invalid options.
   */
  constructor(client: GlideClient, options: WithDurations<GlideStoreOptions> = {}) {
    checkClient('@valkey/valkey-glide', client);
    checkOptions('GlideStore', options, [
      'prefix',
      'ttl',
      'timeout',
      'owner',
      'allowEviction',
      'listener',
    ]);
    const { listener, ...others } = options;
    if (listener !== undefined) checkListener(listener, client);
    const isCluster = 'invokeScriptWithRoute' in client;
    const limit = () => queueLimitOf(client);
    const access: RedisAccess = {
      client,
      // No EVALSHA: GLIDE is no faster with it, and prints a warning for each script that the server does not know.
      evaluate: (script, keys, args) =>
        send(client, ['EVAL', script, `${keys.length}`, ...keys, ...args], keys[0]),
      // Without a route, a cluster would return the replies of all its nodes.
      info: async () => Object(client).customCommand(['INFO'], { route: 'randomNode' }),
      openSubscriber: (events) => {
        if (!listener) throw new TypeError('GlideStore has no listener');
        return openInbox(listener, events);
      },
      // The server closes the connection, and the client reconnects.
      reconnect: () => client.customCommand(['QUIT']).catch(() => {}),
      isConnected: () => undefined,
      capacity: isCluster ? clusterCapacity(limit) : queueCapacity(limit),
      // The listener may be connected to another server than the client, such as a replica.
      topology: isCluster ? 'cluster' : 'primary',
    };
    super(new AdaptedClient('GlideStore', access), others);
  }
}

/** Reads an undocumented field. If that is missing, GLIDE's default counts. */
function queueLimitOf(client: GlideClient): number {
  return Number(Object(client).config?.inflightRequestsLimit) || 1_000;
}

function checkListener(listener: object, client: object): void {
  checkClient('@valkey/valkey-glide', listener);
  if (listener !== client) return;
  throw new TypeError('listener of GlideStore must be another client than that of the store');
}

/**
 * Sends a command, and rejects only when the server cannot execute it any more. GLIDE itself rejects after its own
 * `requestTimeout`, by default 250 ms, though a busy server may still execute the command later.
 *
 * @param key a key of the command, which tells a cluster the node.
 */
async function send(client: GlideClient, words: string[], key = ''): Promise<unknown> {
  try {
    return await client.customCommand(words);
  } catch (error) {
    if (nameOf(error) === 'TimeoutError') await earlierCommandsSettled(client, key);
    throw error;
  }
}

/** Limits of the pauses between two probes, in milliseconds. */
const shortestPause = 100;
const longestPause = 5_000;

interface Probes {
  /** The probe that was queued last. The next probe waits for it. */
  last: Promise<unknown>;
  /** By key: the probes that have not begun. */
  readonly waiting: Map<string, Promise<boolean>>;
}
const probesOf = new WeakMap<GlideClient, Probes>();

/**
 * Resolves once the server cannot execute any earlier command of the client any more. It answers the commands of a
 * connection in order: so either a later command was answered, or the connection is gone.
 */
async function earlierCommandsSettled(client: GlideClient, key: string): Promise<void> {
  for (const ms of growingPauses(shortestPause, longestPause)) {
    if (await queueProbe(client, key)) return;
    await idlePause(ms);
  }
}

/**
 * Sends a probe once the client's earlier probes have ended: in an outage, more and more commands time out, and all
 * their probes at once would flood the client. A failed probe is not repeated here, since the next probe may be for
 * another server of a cluster.
 */
function queueProbe(client: GlideClient, key: string): Promise<boolean> {
  const probes = probesOf.get(client) ?? { last: Promise.resolve(), waiting: new Map() };
  probesOf.set(client, probes);
  const { last, waiting } = probes;
  const known = waiting.get(key);
  if (known) return known;
  const result = last.then(() => {
    waiting.delete(key);
    return probe(client, key);
  });
  waiting.set(key, result);
  probes.last = result;
  return result;
}

/** Sends a script that does nothing. Resolves to true if it was answered, or the connection is gone. */
async function probe(client: GlideClient, key: string): Promise<boolean> {
  try {
    await client.customCommand(['EVAL', 'return 1', '1', key]);
    return true;
  } catch (error) {
    return ['ConnectionError', 'ClosingError'].includes(nameOf(error));
  }
}

function nameOf(error: unknown): string {
  return String((error as Partial<Error> | undefined)?.name);
}
