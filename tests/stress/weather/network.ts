/** The network between one store and its server: a proxy that counts connections, and has bad weather. */
import { type Link, startProxy } from '../../support/proxy/proxy.js';

/**
 * What happens to new connections:
 * - `refused`: they are reset at once.
 * - `ignored`: they are accepted, and never answered.
 *
 * What happens to all connections:
 * - `down`: they are cut, and new ones refused.
 * - `flapping`: they are cut after a few answers.
 * - `stalled`: their answers are held back.
 * - `slow`: the same, but logins and pings are answered.
 *
 * What happens to the open connections:
 * - `forgotten`: they are never answered again, as behind a router that has forgotten them. New ones work.
 * - `hung login`: they are cut. The next one is never answered, and later ones work.
 * - `failover`: they are forgotten, and the next one is never answered either.
 */
export const networkWeathers = [
  'refused',
  'ignored',
  'down',
  'flapping',
  'stalled',
  'slow',
  'forgotten',
  'hung login',
  'failover',
] as const;
export type NetworkWeather = (typeof networkWeathers)[number];

interface Connection extends Link {
  isSilent: boolean;
  /** Whether its last request named a lock. */
  isAboutLock: boolean;
  readonly heldBack: Buffer[];
}

export class Network {
  /** How many connections the store has opened. */
  dials = 0;
  /** The port of the server to which new connections lead. */
  target = NaN;
  readonly #connections = new Set<Connection>();
  readonly #random: () => number;
  #weather: NetworkWeather | undefined;
  #ignoresNext = false;

  constructor(random: () => number) {
    this.#random = random;
  }

  /** @param delay is added to each round trip, in milliseconds. */
  listen(target: number, delay: number) {
    this.target = target;
    return startProxy(
      () => this.target,
      (link) => this.#accept(link, delay),
    );
  }

  /** How many connections are open, apart from those that will never be answered. */
  get open(): number {
    return [...this.#connections].filter(({ isSilent }) => !isSilent).length;
  }

  set(weather: NetworkWeather | undefined): void {
    this.#weather = weather;
    this.#ignoresNext = weather === 'hung login' || weather === 'failover';
    for (const connection of this.#connections) {
      if (weather === 'down' || weather === 'hung login') connection.cut();
      if (weather === 'forgotten' || weather === 'failover') connection.isSilent = true;
      for (const bytes of connection.heldBack.splice(0)) connection.client.write(bytes);
    }
  }

  /** Resets the connections that will never be answered, as the system does in the end. */
  resetSilent(): void {
    for (const { isSilent, cut } of this.#connections) if (isSilent) cut();
  }

  #accept(link: Link, delay: number): void {
    const { client, server, cut } = link;
    this.dials++;
    if (this.#weather === 'refused' || this.#weather === 'down') {
      client.resetAndDestroy();
      server.destroy();
      return;
    }
    const connection: Connection = {
      ...link,
      isSilent: this.#weather === 'ignored' || this.#ignoresNext,
      isAboutLock: false,
      heldBack: [],
    };
    this.#ignoresNext = false;
    this.#connections.add(connection);
    const later = (step: () => void) => (delay > 0 ? setTimeout(step, delay) : step());
    client.on('data', (bytes: Buffer) => {
      connection.isAboutLock = /dlock_|dlock:|POST \/v3\/(kv|lease)|"name":\{"S":"(?!ping)/.test(
        bytes.toString('latin1'),
      );
      if (!connection.isSilent) server.write(bytes);
    });
    client.once('close', () => {
      this.#connections.delete(connection);
      server.end();
    });
    server.on('data', (bytes: Buffer) => later(() => this.#answer(connection, bytes)));
    server.once('close', () => later(() => connection.isSilent || client.end(cut)));
  }

  #answer(connection: Connection, bytes: Buffer): void {
    const weather = this.#weather;
    const { client, heldBack, isSilent, isAboutLock } = connection;
    if (isSilent) return;
    if (heldBack.length > 0 || weather === 'stalled' || (weather === 'slow' && isAboutLock))
      heldBack.push(bytes);
    else if (weather === 'flapping' && this.#random() < 0.25) client.end(bytes, connection.cut);
    else client.write(bytes);
  }
}
