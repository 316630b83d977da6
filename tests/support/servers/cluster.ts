/** Starts a Redis Cluster on this machine: three masters, each with a replica. */
import { execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import type { OwnServer } from '../servers.js';
import { provide } from './install.js';
import { redis } from './kinds.js';
import { ask } from './ports.js';
import { startProcess } from './processes.js';

export interface RedisCluster extends AsyncDisposable {
  readonly nodes: readonly OwnServer[];
  /** The URL of one node, from which a client learns the others. */
  readonly url: string;
  stop(): Promise<void>;
}

/** Needs redis-server on PATH, or unpacks it. Nodes in containers would not find each other. */
export async function startCluster(): Promise<RedisCluster> {
  await provide(redis);
  const nodes = await Promise.all([1, 2, 3, 4, 5, 6].map(startNode));
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.stop()));
  };
  try {
    const addresses = nodes.map(({ port }) => `127.0.0.1:${port}`);
    const create = ['--cluster', 'create', ...addresses, '--cluster-replicas', '1'];
    // Valkey has valkey-cli.
    const cli = redis.program.replace(/server$/, 'cli');
    await execa(cli, [...create, '--cluster-yes'], { stdin: 'ignore' });
    await eventually('the cluster serves', () => allServe(nodes), 60_000);
    await eventually('the nodes pass on messages', () => allAreLinked(nodes), 60_000);
  } catch (error) {
    await stop();
    throw error;
  }
  const url = `redis://127.0.0.1:${nodes[0]?.port}`;
  return { nodes, url, stop, [Symbol.asyncDispose]: stop };
}

/** Returns the node that serves a key. All other nodes redirect the request. */
export async function masterOf(nodes: readonly OwnServer[], key: string): Promise<OwnServer> {
  const answers = await Promise.all(nodes.map(({ port }) => ask(port, `EXISTS "${key}"`, 30_000)));
  const master = nodes.find((_, index) => answers[index]?.startsWith(':'));
  if (!master) throw new Error(`No node serves ${key}: ${answers}`);
  return master;
}

/** On a busy machine, a short timeout would replace a master for no reason. */
function startNode(): Promise<OwnServer> {
  return startProcess(redis, ['--cluster-enabled', 'yes', '--cluster-node-timeout', '60000']);
}

/** Whether each node knows all slots and all replicas, and each replica has the data of its master. */
async function allServe(nodes: readonly OwnServer[]): Promise<boolean> {
  const states = nodes.map(async ({ port }) => {
    const cluster = await ask(port, 'CLUSTER INFO');
    const known = await ask(port, 'CLUSTER NODES');
    const replication = await ask(port, 'INFO replication');
    return (
      /cluster_state:ok/.test(cluster ?? '') &&
      known?.match(/slave/g)?.length === 3 &&
      /role:master|link_status:up/.test(replication ?? '')
    );
  });
  return (await Promise.all(states)).every(Boolean);
}

/**
 * Whether each node knows which peer is behind each of its incoming links. Until then, Valkey drops a published message
 * and closes the link. The peer identifies itself when it reconnects, so a message from here shortens the wait.
 */
async function allAreLinked(nodes: readonly OwnServer[]): Promise<boolean> {
  const states = nodes.map(async ({ port }) => {
    await ask(port, 'PUBLISH links ""');
    const links = (await ask(port, 'CLUSTER LINKS')) ?? '';
    // Redis 6 lacks this command, and does not drop such messages.
    return /unknown subcommand/i.test(links) || links.match(/^from/gm)?.length === nodes.length - 1;
  });
  return (await Promise.all(states)).every(Boolean);
}
