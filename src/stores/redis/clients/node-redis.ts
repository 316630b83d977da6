/** How the store sends scripts through node-redis. */
import type { Evaluate, RedisAccess, Topology } from './access.js';
import { type Capacity, clusterCapacity, poolCapacity, queueCapacity } from './capacity.js';
import { failoverOf } from './node-redis-failover.js';
import { afterHandshake, type ServerClient } from './node-redis-handshake.js';
import {
  bytesPerTurnOf,
  queueLimitOf,
  rememberOptions,
  showsOptions,
} from './node-redis-options.js';
import { openSubscriber, type RedisSubscriberClient } from './node-redis-subscriber.js';
import { onConnectionChanged, onConnectionLost, onMasterLost, onReady } from './reconnections.js';

/** The part of a node-redis client (4, 5 or 6) that the store needs. */
export interface RedisClient {
  /** The command EVAL; resolves to its reply. */
  eval(script: string, options: { keys: string[]; arguments: string[] }): Promise<unknown>;
  /** The command EVALSHA. */
  evalSha(digest: string, options: { keys: string[]; arguments: string[] }): Promise<unknown>;
  /** Never called. Together with `connect` it distinguishes clients of node-redis from all others. */
  readonly EVAL: unknown;
  /** Never called: the client belongs to the caller. */
  connect(): Promise<unknown>;
  /** Absent in pools: waiting processes then poll instead of being woken. */
  duplicate?(overrides?: object): RedisSubscriberClient;
  /** False while the client is not connected and queues its commands; absent in pools. */
  readonly isReady?: boolean;
  /** Returns the same client with other options for its commands; since node-redis 5. */
  withCommandOptions?(options: { timeout: number }): Pick<RedisClient, 'eval' | 'evalSha'>;
  /** Never called: the store recognises a cluster by this method. */
  getMasters?(): unknown;
  /** Never called: the store recognises a client of Sentinel by this method. */
  getSentinelNode?(): unknown;
}

/** What the store also needs from a cluster. */
interface Cluster extends RedisClient {
  sendCommand(firstKey: string | undefined, isReadOnly: boolean, words: string[]): Promise<unknown>;
}

export function accessToNodeRedis(client: RedisClient): RedisAccess {
  const failover = failoverOf(client);
  const isConnected = () => (failover.substitute ?? client).isReady;
  return {
    client,
    ...evaluatorsOf(client),
    info: () => sendInfo(client),
    openSubscriber: (events) => openSubscriber(client, events),
    onBreak: (callback) => onBreak(client, callback),
    isConnected,
    reconnect: async () => hasOneServer(client) && failover.reconnect(),
    ...(client.getSentinelNode && { watchForResend: () => watchForResend(client) }),
    capacity: capacityOf(client, isConnected),
    // Each connection of a pool carries one command at a time.
    ...(!isPool(client) && { bytesPerTurn: () => bytesPerTurnOf(client) }),
    topology: topologyOf(client),
  };
}

async function sendInfo(client: RedisClient): Promise<unknown> {
  if (client.getMasters) return (client as Cluster).sendCommand(undefined, false, ['INFO']);
  return Object(failoverOf(client).substitute ?? client).info();
}

/** A cluster or a pool does not tell when it has reconnected, but only when it has lost a connection. */
function onBreak(client: RedisClient, callback: () => void): () => void {
  if (client.getMasters || isPool(client)) return onConnectionLost(client, callback);
  const onOwnEvent = client.getSentinelNode ? onMasterLost : onReady;
  const stops = [onOwnEvent(client, callback), onConnectionChanged(failoverOf(client), callback)];
  return () => {
    for (const stop of stops) stop();
  };
}

function capacityOf(client: RedisClient, isConnected: RedisAccess['isConnected']): Capacity {
  if (isPool(client)) return poolCapacity;
  const limit = () => queueLimitOf(client);
  const isReady = () => isConnected() !== false && (hasOneServer(client) || showsOptions(client));
  return client.getMasters ? clusterCapacity(limit, isReady) : queueCapacity(limit, isReady);
}

function topologyOf(client: RedisClient): Topology {
  if (client.getMasters) return 'cluster';
  if (client.getSentinelNode) return 'primary';
  return isPool(client) ? 'pool' : 'server';
}

function hasOneServer(client: RedisClient): boolean {
  return !client.getMasters && !client.getSentinelNode;
}

type Evaluators = Pick<RedisAccess, 'evaluate' | 'evaluateDigest'>;

/**
 * node-redis limits how long a command may wait in the client before it is sent (`commandOptions.timeout`, 5 s since
 * version 6). That costs an AbortSignal for each command.
 *
 * While connected, the client sends each command at once, and the store has a time limit of its own: so the client's
 * limit is turned off. While disconnected, the limit stays on, or the client would send stale commands much later.
 */
function evaluatorsOf(client: RedisClient): Evaluators {
  if (client.getMasters && !client.withCommandOptions) return cluster4Evaluators(client as Cluster);
  const unlimited = client.withCommandOptions?.({ timeout: 0 }) ?? client;
  const failover = failoverOf(client);
  const by =
    (command: 'eval' | 'evalSha'): Evaluate =>
    (script, keys, args) => {
      const send: Send = (sender) => sender[command](script, { keys, arguments: args });
      if (failover.substitute) return send(failover.substitute);
      const direct = () => send(client.isReady ? unlimited : client);
      // A cluster of Redis has only database 0. The further databases that Valkey 9 allows are not guarded.
      if (client.getMasters) return direct();
      if (client.getSentinelNode) return throughSentinel(client as Sentinel, keys, direct);
      if (isPool(client)) return throughPool(client, keys, send);
      return afterHandshake(client, keys, direct);
    };
  return { evaluate: by('eval'), evaluateDigest: by('evalSha') };
}

type Send = (sender: Pick<RedisClient, 'eval' | 'evalSha'>) => Promise<unknown>;

interface Pool extends RedisClient {
  /** Lends one of its clients to `use`. Each command of the pool calls this. */
  execute(use: (client: ServerClient) => Promise<unknown>): Promise<unknown>;
}

function isPool(client: RedisClient): client is Pool {
  return Boolean(Object(client).execute);
}

/** Sends by the pool's own command, since its clients do not know its `keyPrefix`. */
function throughPool(pool: Pool, keys: string[], send: Send): Promise<unknown> {
  const execute = (use: (client: ServerClient) => Promise<unknown>) =>
    pool.execute((client) => afterHandshake(client, keys, () => use(client)));
  return send(Object.create(pool, { execute: { value: execute } }));
}

interface Sentinel extends RedisClient {
  /**
   * Undocumented. Lends the client of the master to `use`. Commands that begin before `use` has ended get the same
   * client. If `use` fails, the sentinel calls it again.
   */
  _execute?<T>(isReadOnly: false, use: (master: ServerClient) => Promise<T>): Promise<T>;
}

/** How often each sentinel has lost its connection to the master during a request, which it then sends again. */
const losses = new WeakMap<Sentinel, number>();

function watchForResend(sentinel: Sentinel): () => boolean {
  const before = losses.get(sentinel);
  return () => losses.get(sentinel) !== before;
}

/**
 * Calls `send` once the client of the master has finished its handshake. `send` uses the sentinel's own command, which
 * repeats a failed request. `_execute` would repeat it as well, so its callback must not reject.
 */
async function throughSentinel(
  sentinel: Sentinel,
  keys: string[],
  send: () => Promise<unknown>,
): Promise<unknown> {
  if (!sentinel._execute) return send();
  const [result] = await sentinel._execute(false, (master) => {
    rememberOptions(sentinel, master);
    // A sentinel of node-redis 5 emits no event if its master restarts.
    onReady(master, failoverOf(sentinel).connected);
    // The sentinel either reconnects this client, or replaces it.
    const countLoss = () => losses.set(sentinel, (losses.get(sentinel) ?? 0) + 1);
    const stopListening = onReady(master, countLoss);
    return Promise.allSettled([afterHandshake(master, keys, send)]).finally(() => {
      stopListening();
      if (!master.isReady) countLoss();
    });
  });
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

/**
 * A cluster of node-redis 4 does not read the key of an EVAL. It sends the command to a random node, follows a few
 * redirections, and may give up before it finds the right node (issue 2811 of node-redis). `sendCommand` takes the key
 * explicitly.
 */
function cluster4Evaluators(client: Cluster): Evaluators {
  const by =
    (command: string): Evaluate =>
    (script, keys, args) =>
      client.sendCommand(keys[0], false, [command, script, `${keys.length}`, ...keys, ...args]);
  return { evaluate: by('EVAL'), evaluateDigest: by('EVALSHA') };
}
