/**
 * Finds a node of a cluster, or a sentinel, that answers. node-redis asks one after the other, and would wait forever
 * for one that is silent.
 */
import { clock } from '../../base/time/clock.js';
import { type Host, hostAndPort } from '../hosts.js';

/** What a node knows: all nodes of its cluster, or the other sentinels and their master. */
export interface Topology {
  readonly nodes: readonly Host[];
  /** The ids of these servers, which stay the same when they get other addresses. */
  readonly ids: readonly string[];
  readonly master?: string;
}

/** Sends commands to one node, in version 2 of the protocol, and resolves to their replies. */
export type Ask = (...commands: string[][]) => Promise<unknown[]>;

export async function readCluster(ask: Ask, asked: Host): Promise<Topology> {
  type Range = [from: number, to: number, ...nodes: [host: string, port: number, id: string][]];
  const [ranges] = (await ask(['CLUSTER', 'SLOTS'])) as [Range[]];
  const nodes = ranges.flatMap(([, , ...shard]) => shard);
  return {
    nodes: nodes.map(([host, port]) => ({ host: host || asked.host, port })),
    ids: nodes.map(([, , id]) => id),
  };
}

export async function readSentinel(ask: Ask, name: string): Promise<Topology> {
  const replies = await ask(['SENTINEL', 'MASTER', name], ['SENTINEL', 'SENTINELS', name]);
  const [master, others] = replies as [string[], string[][]];
  const field = (fields: string[], key: string) =>
    `${fields[fields.findIndex((each, index) => index % 2 === 0 && each === key) + 1]}`;
  const nodes = others.map((fields) => ({
    host: field(fields, 'ip'),
    port: Number(field(fields, 'port')),
  }));
  const ids = [master, ...others].map((fields) => field(fields, 'runid'));
  return { nodes, ids, master: field(master, 'ip') };
}

/** Remembers the nodes from one client to the next, since all nodes that the URL names may be down by then. */
export class KnownNodes {
  readonly #named: readonly Host[];
  readonly #grace: number;
  #learned: Topology = { nodes: [], ids: [] };

  /** @param timeout the store's time limit, in milliseconds. A silent node must cost only a part of it. */
  constructor(named: readonly Host[], timeout: number) {
    this.#named = named;
    this.#grace = Math.min(250, timeout / 5);
  }

  /** All known nodes, beginning with the nodes that the URL names. */
  get all(): Host[] {
    const hosts = new Map(this.#named.map((host) => [hostAndPort(host), host]));
    for (const host of this.#learned.nodes) {
      if (!hosts.has(hostAndPort(host))) hosts.set(hostAndPort(host), host);
    }
    return [...hosts.values()];
  }

  /** Resolves to the first node that answers, and what it knows. Never settles if a node is silent and none answers. */
  async find(read: (node: Host) => Promise<Topology>): Promise<{ node: Host } & Topology> {
    const { ids } = this.#learned;
    const found = await firstAnswer(this.all, this.#grace, async (node) => {
      const topology = await read(node);
      // An address that was learned may have passed to a node of another cluster, which knows nothing of our locks.
      const isOurs = this.#named.includes(node) || topology.ids.some((id) => ids.includes(id));
      if (!isOurs) {
        throw new Error(`${hostAndPort(node)} now belongs to another Redis`);
      }
      return { node, ...topology };
    });
    this.#learned = found;
    return found;
  }
}

/** Asks the next node as soon as one has failed, or has not answered within `grace` milliseconds. */
function firstAnswer<T>(
  nodes: readonly Host[],
  grace: number,
  ask: (node: Host) => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const unasked = [...nodes];
    const errors: unknown[] = [];
    let timer: unknown;
    const succeed = (answer: T) => {
      unasked.length = 0;
      resolve(answer);
    };
    const fail = (error: unknown) => {
      if (errors.push(error) === nodes.length) reject(new AggregateError(errors));
      askNext();
    };
    const askNext = () => {
      clock.clearTimer(timer);
      const node = unasked.shift();
      if (!node) return;
      timer = clock.setTimer(askNext, grace, 'idle');
      ask(node).then(succeed, fail);
    };
    askNext();
  });
}
