/** Checks that a call is not told "held" because a release of its own process has failed, or has overtaken its acquire. */
import { must } from './invariants.js';
import type { SimulatedProcess } from './process.js';
import type { Entry, Request } from './server.js';
import type { Servers } from './servers.js';
import type { TokenHistory } from './token-history.js';
import { type Call, label } from './tracked-lease.js';
import { grace } from './wire.js';
import type { World } from './world.js';

/** What was known when a call began. */
interface Start {
  /** The tokens of its process whose release had failed. */
  readonly failed: readonly string[];
  /** The tokens whose late grant its process had received, after it had sent a release for them. */
  readonly late: readonly string[];
  /** The length of the server's log. */
  readonly position: number;
}

interface Release {
  readonly isInFlight: boolean;
}

export class FailedReleases {
  readonly #world: World;
  readonly #servers: Servers;
  readonly #tokens: TokenHistory;
  readonly #failed = new Map<string, SimulatedProcess>();
  readonly #releases = new Map<string, readonly Release[]>();
  /** The late grants, each with the releases that were sent before it arrived. */
  readonly #late = new Map<string, { by: SimulatedProcess; earlier: readonly Release[] }>();
  readonly #starts = new WeakMap<Call, Start>();

  constructor(world: World, servers: Servers, tokens: TokenHistory) {
    this.#world = world;
    this.#servers = servers;
    this.#tokens = tokens;
  }

  sent({ operation, token }: Request, answer: Promise<unknown>): void {
    if (operation !== 'release') return;
    const release = { isInFlight: true };
    this.#releases.set(token, [...(this.#releases.get(token) ?? []), release]);
    const settle = () => Object.assign(release, { isInFlight: false });
    answer.then(settle, settle);
  }

  /** An acquire was granted after it had stalled. */
  grantedLate(process: SimulatedProcess, { token }: Request): void {
    const earlier = this.#releases.get(token);
    if (earlier) this.#late.set(token, { by: process, earlier });
  }

  failed(process: SimulatedProcess, { operation, token }: Request): void {
    if (operation === 'release') this.#failed.set(token, process);
  }

  /** @param isUnderWay whether an aborted attempt still awaits its answer, which docs/guarantees.md excepts. */
  began(call: Call, isUnderWay: (token: string) => boolean): void {
    const failed = [...this.#failed].flatMap(([token, by]) =>
      by === call.process && !isUnderWay(token) ? token : [],
    );
    // The call may share an earlier release that is still in flight, and that has overtaken the acquire.
    const late = [...this.#late].flatMap(([token, { by, earlier }]) =>
      by === call.process && !earlier.some(({ isInFlight }) => isInFlight) ? token : [],
    );
    this.#starts.set(call, { failed, late, position: this.#servers.at(0).log.length });
    if (failed.length > 0) this.#world.log('call after a failed release', call.process.name);
  }

  /** Leaves out the exceptions of "After an outage" in docs/guarantees.md: quorums, waits without `waitForStore`, and unnoticed late requests. */
  reportedHeld(call: Call, name: string): void {
    const { process, queue, waitForStore, what } = call;
    const isPlainWait = (queue !== undefined || what === 'acquireAll') && !waitForStore;
    if (this.#servers.isQuorum || isPlainWait) return;
    const { failed, late, position } = this.#starts.get(call) as Start;
    const log = this.#servers.at(0).log.filter((entry) => entry.name === name);
    const during = this.#servers.at(0).log.slice(position);
    const attempts = during.filter((entry) => entry.name === name && entry.operation === 'acquire');
    const last = attempts.findLast(({ token }) => this.#tokens.usersOf(token).has(process));
    if (!last) return;
    const before = log.slice(0, log.indexOf(last));
    /** @param from the index in `before` from which a release should have freed the lock. */
    const isCause = (token: string, from: number) => {
      const isKeptOut = (entry: Entry) =>
        entry.token !== token &&
        entry.holders.some(
          (each) => each.token === token && each.limit === 1 && !each.isReservation,
        );
      // The token got the lock, or got it again, after the server had carried out its release.
      const cameLate = before
        .slice(from)
        .some((entry) => entry.token === token && entry.operation === 'release');
      const isOurs = this.#tokens.handedOverAt(token) === undefined;
      // After its ttl, the process no longer releases the lock. Only the rounding of the store has kept it for longer.
      const { at = Infinity, ttl = 0 } = this.#servers.at(0).lastSuccess(token) ?? {};
      const isOver = at + ttl * grace <= last.at;
      return isOurs && !cameLate && !isOver && attempts.every(isKeptOut);
    };
    const details = (token: string) => `${what} was refused only by ${label(token, process)}`;
    for (const token of failed) {
      const invariant = 'a call is not refused because its own process failed to release';
      must(!isCause(token, 0), invariant, details(token));
    }
    for (const token of late) {
      const grant = before.findIndex((entry) => entry.token === token && isGrant(entry));
      const invariant =
        'a call is not refused because of a late grant that its process has received';
      must(!isCause(token, grant), invariant, details(token));
    }
  }
}

function isGrant({ answer }: Entry): boolean {
  return typeof answer === 'object' && answer.granted;
}
