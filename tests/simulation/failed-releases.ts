/** Checks that a call is not told "held" because a release of its own process has failed. */
import { must } from './invariants.js';
import type { SimulatedProcess } from './process.js';
import type { Entry, Request } from './server.js';
import type { Servers } from './servers.js';
import type { TokenHistory } from './token-history.js';
import { type Call, label } from './tracked-lease.js';
import type { World } from './world.js';

/** What was known when a call began. */
interface Start {
  /** The tokens of its process whose release had failed. */
  readonly tokens: readonly string[];
  /** The length of the server's log. */
  readonly position: number;
}

export class FailedReleases {
  readonly #world: World;
  readonly #servers: Servers;
  readonly #tokens: TokenHistory;
  readonly #failed = new Map<string, SimulatedProcess>();
  readonly #starts = new WeakMap<Call, Start>();

  constructor(world: World, servers: Servers, tokens: TokenHistory) {
    this.#world = world;
    this.#servers = servers;
    this.#tokens = tokens;
  }

  failed(process: SimulatedProcess, { operation, token }: Request): void {
    if (operation === 'release') this.#failed.set(token, process);
  }

  /** @param isUnderWay whether an aborted attempt still awaits its answer, which docs/guarantees.md excepts. */
  began(call: Call, isUnderWay: (token: string) => boolean): void {
    const tokens = [...this.#failed].flatMap(([token, by]) =>
      by === call.process && !isUnderWay(token) ? token : [],
    );
    this.#starts.set(call, { tokens, position: this.#servers.at(0).log.length });
    if (tokens.length > 0) this.#world.log('call after a failed release', call.process.name);
  }

  /** Leaves out quorums, waits without `waitForStore` and late requests, for which docs/guarantees.md has exceptions. */
  reportedHeld(call: Call, name: string): void {
    const { process, queue, waitForStore, what } = call;
    const isPlainWait = (queue !== undefined || what === 'acquireAll') && !waitForStore;
    if (this.#servers.isQuorum || isPlainWait) return;
    const { tokens, position } = this.#starts.get(call) as Start;
    const log = this.#servers.at(0).log.filter((entry) => entry.name === name);
    const during = this.#servers.at(0).log.slice(position);
    const attempts = during.filter((entry) => entry.name === name && entry.operation === 'acquire');
    const last = attempts.findLast(({ token }) => this.#tokens.usersOf(token).has(process));
    if (!last) return;
    for (const token of tokens) {
      const isKeptOut = (entry: Entry) =>
        entry.token !== token &&
        entry.holders.some(
          (each) => each.token === token && each.limit === 1 && !each.isReservation,
        );
      // The token got the lock, or got it again, after the server had carried out its release.
      const cameLate = log
        .slice(0, log.indexOf(last))
        .some((entry) => entry.token === token && entry.operation === 'release');
      const isOurs = this.#tokens.handedOverAt(token) === undefined;
      must(
        !(isOurs && !cameLate && attempts.every(isKeptOut)),
        'a call is not refused because its own process failed to release',
        `${what} was refused only by ${label(token, process)}`,
      );
    }
  }
}
