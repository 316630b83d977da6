/** Starts etcd on this machine: one node or three, which keep their data over a restart. */
import { once } from 'node:events';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { eventually } from '../../../src/testing/fixture.js';
import type { OwnServer } from '../servers.js';
import { provide } from './install.js';
import { etcd, type ServerKind } from './kinds.js';
import { onFreePort } from './ports.js';
import { startProcess } from './processes.js';
import { selfSigned } from './tls.js';

export interface EtcdCluster extends AsyncDisposable {
  readonly nodes: readonly OwnServer[];
  /** The URLs of all nodes, in the same order. */
  readonly endpoints: readonly string[];
  /** The node that leads now, and answers within a second. Rejects if there is none for a while. */
  leader(): Promise<OwnServer>;
  stop(): Promise<void>;
}

/** Needs etcd on PATH, or unpacks it. Nodes in containers would not find each other. */
export async function startEtcdCluster(): Promise<EtcdCluster> {
  await provide(etcd);
  const names = ['one', 'two', 'three'];
  return onPorts(names.length, async (ports) => {
    const peers = names.map((name, index) => `${name}=http://127.0.0.1:${ports[index]}`).join();
    const starting = names.map((name, index) => {
      const peer = `http://127.0.0.1:${ports[index]}`;
      const own = [
        '--name',
        name,
        '--listen-peer-urls',
        peer,
        '--initial-advertise-peer-urls',
        peer,
      ];
      // Fewer elections on a busy machine. A longer timeout would raise the shortest ttl of etcd.
      const timing = '--heartbeat-interval 250 --election-timeout 1250 --pre-vote'.split(' ');
      return startProcess(etcd, [...own, ...timing, '--initial-cluster', peers]);
    });
    const started = await Promise.allSettled(starting);
    const nodes = started.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
    const stop = async () => void (await Promise.all(nodes.map((node) => node.stop())));
    const failed = started.find((each) => each.status === 'rejected');
    if (failed) {
      await stop();
      throw failed.reason;
    }
    return {
      nodes,
      endpoints: nodes.map(({ port }) => `http://127.0.0.1:${port}`),
      leader: () => leaderOf(nodes),
      stop,
      [Symbol.asyncDispose]: stop,
    };
  });
}

/** Finds several free ports. */
function onPorts<T>(count: number, start: (ports: number[]) => Promise<T>): Promise<T> {
  const add = (ports: number[]): Promise<T> =>
    ports.length === count
      ? start(ports)
      : onFreePort((port) => add(ports.includes(port) ? ports : [...ports, port]));
  return add([]);
}

async function leaderOf(nodes: readonly OwnServer[]): Promise<OwnServer> {
  let leader: OwnServer | undefined;
  await eventually('somebody leads', async () => {
    const answers = await Promise.all(nodes.map(({ port }) => leads(port)));
    leader = nodes[answers.indexOf(true)];
    return leader !== undefined;
  });
  return leader as OwnServer;
}

/** Whether this node claims to lead. False if it does not answer within a second. */
async function leads(port: number): Promise<boolean> {
  try {
    const options = { method: 'POST', body: '{}', signal: AbortSignal.timeout(1_000) };
    const answer = await fetch(`http://127.0.0.1:${port}/v3/maintenance/status`, options);
    const { header, leader } = (await answer.json()) as EtcdStatus;
    return header?.member_id === leader;
  } catch {
    return false; // dead, frozen or cut off
  }
}

interface EtcdStatus {
  readonly header?: { readonly member_id?: string };
  readonly leader?: string;
}

/** An etcd that accepts only TLS. Needs etcd and openssl on PATH, or unpacks them. */
export async function startTlsEtcd(): Promise<OwnServer & { url: string; certificate: string }> {
  await provide(etcd);
  const identity = await selfSigned();
  const { certificate, files } = identity;
  const tls = ['--cert-file', files.certificate, '--key-file', files.key];
  const secured: ServerKind = {
    ...etcd,
    arguments: (host, port, folder) =>
      etcd
        .arguments(host, port, folder)
        .map((word) => word.replace(`http://${host}:${port}`, `https://${host}:${port}`)),
    isUp: (port) => isHealthy(port, certificate),
  };
  const server = await startProcess(secured, tls);
  const stop = async () => {
    await server.stop();
    identity.remove();
  };
  const url = `https://localhost:${server.port}`;
  return { ...server, url, certificate, stop, [Symbol.asyncDispose]: stop };
}

async function isHealthy(port: number, ca: string): Promise<boolean> {
  try {
    const options = { ca, signal: AbortSignal.timeout(1_000) };
    const [answer] = await once(get(`https://localhost:${port}/health`, options), 'response');
    return (await text(answer)).includes('"true"');
  } catch {
    return false; // refused, or not up yet
  }
}
