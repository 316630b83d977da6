/** The way from a process to all the servers of its store. */
import type { RunningStore } from '../../../support/every-store.js';
import { type Link, startProxy, type TcpProxy } from '../../../support/proxy/proxy.js';

/** One direction of a connection. */
interface Flow {
  readonly sender: 'client' | 'server';
  /** The port of the server. */
  readonly port: number;
  /** How many connections were opened before this one. */
  readonly index: number;
}

export class Network implements AsyncDisposable {
  /** By the port of their server. */
  readonly #proxies = new Map<number, TcpProxy>();
  /** Whether the servers tell their clients the ports of other servers, as sentinels and the nodes of a cluster do. */
  #areAnnounced = false;
  #connections = 0;
  /** Tells which bytes are held back. */
  #isFrozen: (flow: Flow) => boolean = () => false;
  readonly #heldBack: (() => void)[] = [];

  /** Resolves to the URL by which the process reaches the store. */
  async listen({ url, servers }: RunningStore): Promise<string> {
    // Otherwise MongoDB's client would find the server's own address.
    let proxied = url.replace(/replicaSet=\w+/, 'directConnection=true');
    this.#areAnnounced = /^redis\+(cluster|sentinel):/.test(url);
    for (const { port } of servers) {
      const proxy = await startProxy(port, (link) => this.#carry(link, port));
      this.#proxies.set(port, proxy);
      proxied = proxied.replace(`:${port}`, `:${proxy.port}`);
    }
    return proxied;
  }

  freeze(...senders: Flow['sender'][]): void {
    this.#isFrozen = ({ sender }) => senders.includes(sender);
  }

  freezeServer(frozen: number): void {
    this.#isFrozen = ({ port }) => port === frozen;
  }

  /** The present connections go on working. */
  freezeNewConnections(ports: readonly number[]): void {
    const present = this.#connections;
    this.#isFrozen = ({ port, index }) => index >= present && ports.includes(port);
  }

  all(action: 'cut' | 'refuse' | 'accept'): void {
    for (const proxy of this.#proxies.values()) proxy[action]();
  }

  heal(): void {
    this.#isFrozen = () => false;
    for (const write of this.#heldBack.splice(0)) write();
    this.all('accept');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.#proxies.values()) await proxy[Symbol.asyncDispose]();
  }

  #carry({ client, server, cut }: Link, port: number): void {
    const index = this.#connections++;
    for (const [sender, from, to] of [
      ['client', client, server],
      ['server', server, client],
    ] as const) {
      // The bytes of a connection that its client has given up are lost. If they arrived much later, they could take a
      // lock after its last release, which docs/guarantees.md allows.
      const pass = (step: () => void) =>
        this.#isFrozen({ sender, port, index })
          ? this.#heldBack.push(() => (client.closed ? cut() : step()))
          : step();
      const isRewritten = sender === 'server' && this.#areAnnounced;
      from.on('data', (bytes: Buffer) =>
        pass(() => to.write(isRewritten ? this.#withOwnPorts(bytes) : bytes)),
      );
      from.once('close', () => pass(() => to.end()));
    }
  }

  /** Replaces the ports of the servers with those of their proxies. All have five digits, so no length changes. */
  #withOwnPorts(reply: Buffer): Buffer {
    const own = (port: string) => `${this.#proxies.get(Number(port))?.port ?? port}`;
    return Buffer.from(reply.toString('latin1').replace(/\b\d{5}\b/g, own), 'latin1');
  }
}
