/** Checks that no lock stays taken on a server after its holder has released or lost it. */
import type { Holder } from './holders.js';
import { must } from './invariants.js';
import { intruder, type Request, type SimulatedServer } from './server.js';
import type { Servers } from './servers.js';
import type { TokenHistory } from './token-history.js';
import type { TrackedLease } from './tracked-lease.js';
import { grace } from './wire.js';
import type { World } from './world.js';

export class Orphans {
  readonly #world: World;
  readonly #servers: Servers;
  readonly #tokens: TokenHistory;
  readonly #leases: ReadonlySet<TrackedLease>;
  /** Tokens whose lock may stay taken until it expires. */
  readonly #excused = new Set<string>();

  constructor(
    world: World,
    servers: Servers,
    tokens: TokenHistory,
    leases: ReadonlySet<TrackedLease>,
  ) {
    this.#world = world;
    this.#servers = servers;
    this.#tokens = tokens;
    this.#leases = leases;
  }

  /** From now on, the lock may stay taken until it expires. */
  excuse(token: string): void {
    this.#excused.add(token);
  }

  /** A process holds the lock again, and must release it. */
  granted(token: string): void {
    this.#excused.delete(token);
  }

  /** @param concerns the tokens that nobody uses any more. */
  check(concerns: (token: string) => boolean): void {
    for (const server of this.#servers.all) {
      for (const [name, holders] of server.holders) {
        for (const holder of holders.living(this.#world.now)) {
          if (concerns(holder.token)) this.#checkHolder(server, name, holder);
        }
      }
    }
  }

  #checkHolder(server: SimulatedServer, name: string, { token, end }: Holder): void {
    if (token === intruder || token === 'done') return;
    const last = server.lastSuccess(token);
    const isExcused =
      this.#excused.has(token) ||
      [...this.#tokens.usersOf(token)].some(({ alive }) => !alive) ||
      // Only the rounding of the store has kept it for longer.
      (last !== undefined && last.at + last.ttl * grace <= this.#world.now) ||
      // The server was frozen for longer than the ttl. When it granted the lock, nobody repeated the release any more.
      (last !== undefined && last.at - last.received >= last.ttl) ||
      server.hadStray(token) ||
      this.#isOnlyReserved(server, token) ||
      this.#wasExtendedLate(server, token) ||
      this.#staysAsAsked(name, token) ||
      this.#cameAfterHandover(server, token) ||
      this.#missedHandover(server, token) ||
      this.#cameAfterExpiry(server, token);
    const left = Math.round(end - this.#world.now);
    const details = `${name} is held by ${token.slice(0, 4)} for another ${left} ms`;
    must(isExcused, 'no lock stays taken without a holder', `${details} at ${server.name}`);
  }

  /**
   * Whether the lock was never granted to the token, but is reserved for its place in the queue, and no release could
   * remove that place within the `patience` of its process. It costs the others a second.
   */
  #isOnlyReserved(server: SimulatedServer, token: string): boolean {
    const asked = server.log.findLast(
      (entry) => entry.token === token && entry.operation === 'acquire',
    );
    if (!asked?.patience || server.lastSuccess(token, 'acquire')) return false;
    return asked.at + asked.patience * grace <= this.#world.now;
  }

  /**
   * Whether an extension reached the server after its `timeout`. The process repeats a failed release only for as long
   * as a punctual extension could keep the lock. It costs the others one ttl: see "Not promised" in docs/guarantees.md.
   */
  #wasExtendedLate(server: SimulatedServer, token: string): boolean {
    const { received = 0, timesOutAt = Infinity } = server.lastSuccess(token) ?? {};
    return received > timesOutAt;
  }

  /**
   * Whether the lock stays taken only for as long as its last holder asked for. A minority of a quorum may have missed
   * that request, and keep the lock until the lease would have expired.
   */
  #staysAsAsked(name: string, token: string): boolean {
    const leases = [...this.#leases].filter(({ lease }) => lease.token === token);
    const lapse = Math.max(...leases.map(({ lapse }) => lapse));
    const overstays = (server: SimulatedServer) => {
      const end = server.holder(name, token)?.end ?? -Infinity;
      const since = server.lastSuccess(token)?.at ?? 0;
      // The core rounds up as well.
      return end - since >= lapse + 1 + server.traits.step;
    };
    return lapse > 0 && !this.#servers.majority(overstays);
  }

  /**
   * Whether a failed acquire reached the server after its lease was handed over and released, with or without an
   * extension behind it. Neither process can know that the other one has finished. It costs the others one ttl.
   */
  #cameAfterHandover(server: SimulatedServer, token: string): boolean {
    const came = server.lastSuccess(token, 'acquire');
    const isReleased = (entry: Request & { readonly at: number }) =>
      entry.token === token && entry.operation === 'release' && entry.at <= (came?.at ?? 0);
    const isHandedOver = this.#tokens.handedOverAt(token) !== undefined;
    return isHandedOver && this.#servers.all.some(({ log }) => log.some(isReleased));
  }

  /**
   * Whether a member of a quorum has received nothing about a lease since it was handed over. The process that releases
   * the lease knows only the ttl of its own requests, and repeats the release for no longer than that.
   */
  #missedHandover(server: SimulatedServer, token: string): boolean {
    const { at = Infinity } = server.lastSuccess(token) ?? {};
    return this.#servers.isQuorum && at <= (this.#tokens.handedOverAt(token) ?? -Infinity);
  }

  /**
   * Whether an acquire reached a member of a quorum after its lease had been left to expire, and had expired. The
   * member cannot rule out that the lease was handed over, and a release would then take a vote from the next holder.
   * It costs the others one ttl.
   */
  #cameAfterExpiry(server: SimulatedServer, token: string): boolean {
    const isLeft = ({ lease, lapse }: TrackedLease) => lease.token === token && lapse > 0;
    const cameLast = server.lastSuccess(token)?.operation === 'acquire';
    return this.#servers.isQuorum && cameLast && [...this.#leases].some(isLeft);
  }
}
