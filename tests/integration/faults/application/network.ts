/** The way from a process to all the servers of its store. */
import type { RunningStore } from '../../../support/every-store.js';
import { type Link, startProxy, type TcpProxy } from '../../../support/proxy/proxy.js';

export class Network implements AsyncDisposable {
  readonly #proxies: TcpProxy[] = [];
  /** The sides whose bytes are held back, and those bytes. */
  #frozen: readonly ('client' | 'server')[] = [];
  readonly #heldBack: (() => void)[] = [];

  /** Resolves to the URL by which the process reaches the store. */
  async listen({ url, servers }: RunningStore): Promise<string> {
    // Otherwise MongoDB's client would find the server's own address.
    let proxied = url.replace(/replicaSet=\w+/, 'directConnection=true');
    for (const { port } of servers) {
      const proxy = await startProxy(port, (link) => this.#carry(link));
      this.#proxies.push(proxy);
      proxied = proxied.replace(`:${port}`, `:${proxy.port}`);
    }
    return proxied;
  }

  freeze(...senders: ('client' | 'server')[]): void {
    this.#frozen = senders;
  }

  all(action: 'cut' | 'refuse' | 'accept'): void {
    for (const proxy of this.#proxies) proxy[action]();
  }

  heal(): void {
    this.#frozen = [];
    for (const write of this.#heldBack.splice(0)) write();
    this.all('accept');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.#proxies) await proxy[Symbol.asyncDispose]();
  }

  #carry({ client, server, cut }: Link): void {
    for (const [side, from, to] of [
      ['client', client, server],
      ['server', server, client],
    ] as const) {
      // The bytes of a connection that its client has given up are lost. If they arrived much later, they could take a
      // lock after its last release, which docs/guarantees.md allows.
      const pass = (step: () => void) =>
        this.#frozen.includes(side)
          ? this.#heldBack.push(() => (client.closed ? cut() : step()))
          : step();
      from.on('data', (bytes: Buffer) => pass(() => to.write(bytes)));
      from.once('close', () => pass(() => to.end()));
    }
  }
}
