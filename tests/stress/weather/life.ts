/**
 * One life of an opened store: spells of bad weather, each followed by calm until the store has recovered. It checks
 * these invariants:
 *
 * - `safety`: the process does not crash, a rival never gets a lock that is held, and a free lock is never called held.
 * - `harm`: while the store has a connection that works, no request fails.
 * - `progress`: no lease is lost while the store has a connection that works, or could open one.
 * - `rest`: an idle store with a pool ends up with no connection, and every idle store follows an address that has moved.
 * - `appetite`: the store opens few connections in bad weather, does not grow at a stalled server, and opens almost none
 *   in calm weather.
 * - `recovery`: two timeouts after a spell, all requests succeed, and a waiting caller gets its lock.
 * - `end`: closed sockets can be collected. `close()` takes two timeouts at most, and the process ends within two more.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, type LockStore, tryAcquire } from 'dlock-js';
import type { Mutant } from '../../simulation/core.js';
import { randomFrom } from '../../simulation/world.js';
import { open } from '../../support/every-store.js';
import { Network, type NetworkWeather, networkWeathers } from './network.js';
import { isSheltered, isStalling, needsNewConnection, type Plan, type Spell } from './plan.js';
import { type Server, type ServerKind, type ServerWeather, serverKinds } from './servers.js';
import { Crash, Subject } from './subject.js';

export type Invariant = 'safety' | 'harm' | 'progress' | 'rest' | 'appetite' | 'recovery' | 'end';

export interface Violation {
  readonly invariant: Invariant;
  readonly seen: string;
}

/** For a busy machine, in milliseconds. */
const margin = 3_000;
const roundPause = 250;

const limits = {
  /** In bad weather: at its start, and then in each second. The aim is two, and a waiting caller has its own connection. */
  firstDials: 12,
  dialsPerSecond: 3.5,
  /** In eight calm rounds of one caller. */
  calmDials: 3,
  /** While requests hang: one connection for notifications, and three while old ones are cancelled or pinged. */
  growth: 4,
  /** In addition, while short leases try to get a connection that works. */
  forRenewals: 2,
  /**
   * The same with a connection for each request: up to 64 attempts and a few others. On etcd, as many may have just timed
   * out, and keep their connections for another second.
   */
  generousGrowth: 2 * 64 + 8,
  retainedSockets: 12,
};

/** Resolves to the violations. A life ends with the first spell that has any. */
export async function live(plan: Plan, mutant?: Mutant): Promise<Violation[]> {
  await using server: Server = await serverKinds[plan.store].start();
  const network = new Network(randomFrom(plan.seed));
  await using proxy = await network.listen(server.port, plan.delay);
  await using rival = await open(server.rivalUrl, { timeout: '30s' });
  using subject = await Subject.start(
    server.url.replace(`:${server.port}`, `:${proxy.port}`),
    plan,
    mutant,
  );
  return await new Life(plan, { server, network, rival, subject }).run();
}

interface Parties {
  readonly server: Server;
  readonly network: Network;
  /** A store with a direct connection. */
  readonly rival: LockStore;
  readonly subject: Subject;
}

class Life {
  readonly #plan: Plan;
  readonly #parties: Parties;
  readonly #violations: Violation[] = [];
  #when = 'at the start';

  constructor(plan: Plan, parties: Parties) {
    this.#plan = plan;
    this.#parties = parties;
  }

  async run(): Promise<Violation[]> {
    const { spells } = this.#plan;
    try {
      await this.#parties.subject.tell('hold', 'held');
      for (const [index, spell] of spells.entries()) {
        this.#when = `spell ${index + 1}, ${JSON.stringify(spell)}`;
        if (spell.lull === 'idle') await this.#idle();
        if (spell.lull === 'moved') await this.#move();
        await (index < spells.length - 1
          ? this.#outlast(spell, `awaited ${index}`)
          : this.#closeIn(spell));
        if (this.#violations.length > 0) break;
      }
    } catch (error) {
      if (!(error instanceof Crash)) throw error;
      this.#violate('safety', `the process has crashed: ${error.message}`);
    }
    return this.#violations;
  }

  async #idle(): Promise<void> {
    const { subject } = this.#parties;
    const { idleTime }: ServerKind = serverKinds[this.#plan.store];
    if (idleTime === undefined) return;
    await subject.tell('letGo');
    const deadline = performance.now() + idleTime + margin;
    while ((await this.#connections()) > 0 && performance.now() < deadline) await sleep(roundPause);
    const left = await this.#connections();
    if (left > 0) this.#violate('rest', `the idle store keeps ${left} connections`);
    await subject.tell('hold', 'held');
  }

  /** Moves the address to a new server, and back again. */
  async #move(): Promise<void> {
    const { network, server, subject } = this.#parties;
    await using successor: Server = await serverKinds[this.#plan.store].start();
    for (const { port, rivalUrl } of [successor, server]) {
      await subject.tell('letGo');
      network.target = port;
      await subject.tell('skipMinute');
      await subject.tell('hold', 'held');
      await using newcomer = await open(rivalUrl, { timeout: '30s' });
      await using lease = await tryAcquire(newcomer, 'held');
      if (lease) this.#violate('rest', 'the store has taken a lock at the former server');
    }
  }

  async #outlast(spell: Spell, awaited: string): Promise<void> {
    const { network, rival, subject } = this.#parties;
    const blocker = spell.hasWaiter ? await acquire(rival, awaited, { ttl: '10m' }) : undefined;
    let isServed = false;
    const served = blocker && subject.tell('waitFor', awaited);
    served?.then(() => (isServed = true)).catch(() => {});
    const rounds = await this.#endure(spell);
    await this.#change(spell, 'end');
    const [results] = await Promise.all([Promise.all(rounds), this.#recover()]);
    const errors = results.flat();
    if (isSheltered(spell) && errors.length > 0) {
      this.#violate('harm', `${errors.length} requests have failed: ${errors[0]}`);
    }
    if (isServed) this.#violate('safety', "a waiting caller got the rival's lock");
    await blocker?.release();
    if (served && !(await this.#endsInTime(served)))
      this.#violate('recovery', 'the waiting caller does not get the free lock');
    if ((await tryAcquire(rival, 'held')) && (await subject.tell('isHolding'))) {
      this.#violate('safety', 'the rival got the lock that the process holds');
    }
    if (this.#violations.length > 0) return;
    network.resetSilent();
    // MongoDB's driver repeats a login one second after its reset. Those connections still belong to the spell.
    await this.#recover(this.#plan.store === 'mongodb' ? 7 : 3);
    await subject.tell('settle');
    await this.#rest();
  }

  /** Begins the spell, and keeps up its load. Resolves to the rounds, some of which may still be pending. */
  async #endure(spell: Spell): Promise<Promise<string[]>[]> {
    const { network, subject } = this.#parties;
    if (spell.isAfterSilence) await subject.tell('skipMinute');
    else await subject.tell('takeShortLeases');
    const keepsLeases = !spell.isAfterSilence && (isSheltered(spell) || needsNewConnection(spell));
    const duration = Math.max(spell.duration, keepsLeases ? this.#plan.ttl : 0);
    const before = await this.#connections();
    const [start, dials] = [performance.now(), network.dials];
    await this.#change(spell, 'begin');
    const rounds: Promise<string[]>[] = [];
    const counts: number[] = [];
    for (const end = performance.now() + duration; performance.now() < end;) {
      rounds.push(this.#round(spell.callers));
      // On a busy machine, a single connection may not keep up with four rounds a second.
      await Promise.all([sleep(roundPause), isSheltered(spell) && rounds.at(-1)]);
      counts.push(await this.#connections());
    }
    const lost = await subject.tell('releaseShortLeases');
    if (keepsLeases && lost > 0) this.#violate('progress', `${lost} leases are lost`);
    const { isGenerous }: ServerKind = serverKinds[this.#plan.store];
    const growth =
      isGenerous && spell.weather !== 'stalled' ? limits.generousGrowth : limits.growth;
    // On MongoDB, renewals get further clients as well as further connections of the old one.
    const forRenewals = limits.forRenewals * (this.#plan.store === 'mongodb' ? 2 : 1);
    // The weather of a server takes a moment to begin, in which the pool may still grow.
    const allowed =
      Math.max(2, before, counts[0] ?? 0) + growth + (spell.isAfterSilence ? 0 : forRenewals);
    if (isStalling(spell) && Math.max(...counts) > allowed) {
      this.#violate(
        'appetite',
        `the connections have grown from ${before} to ${Math.max(...counts)}`,
      );
    }
    const [seconds, made] = [(performance.now() - start) / 1_000, network.dials - dials];
    // If connections work for a while, the store may open as many as its load needs.
    const canGrow = isStalling(spell) || spell.weather === 'flapping' || needsNewConnection(spell);
    // Each client of MongoDB that was created for a renewal tries once a second, until its time limit.
    const ofRenewals =
      this.#plan.store === 'mongodb'
        ? (limits.forRenewals * Math.min(duration, this.#plan.timeout)) / 1_000
        : 0;
    if (
      !canGrow &&
      made > before + limits.firstDials + ofRenewals + limits.dialsPerSecond * seconds
    ) {
      this.#violate('appetite', `${made} new connections in ${seconds.toFixed(1)} s`);
    }
    return rounds;
  }

  /** Makes rounds until `needed` in a row succeed. */
  async #recover(needed = 3): Promise<void> {
    const deadline = performance.now() + this.#twoTimeouts;
    for (let successes = 0; successes < needed; await sleep(roundPause)) {
      const isLate = performance.now() > deadline;
      const [error] = await this.#round(3);
      if (error && isLate) return this.#violate('recovery', error);
      successes = error ? 0 : successes + 1;
    }
  }

  async #rest(): Promise<void> {
    const { network } = this.#parties;
    const { dials } = network;
    for (let round = 0; round < 8; round++) {
      const [error] = await this.#round(1);
      if (error) return this.#violate('recovery', `in calm weather: ${error}`);
      await sleep(roundPause / 2);
    }
    const made = network.dials - dials;
    if (made > limits.calmDials)
      this.#violate('appetite', `${made} new connections in calm weather`);
  }

  async #closeIn(spell: Spell): Promise<void> {
    const { subject } = this.#parties;
    const retained = await subject.tell('countRetained');
    if (retained > limits.retainedSockets)
      this.#violate('end', `${retained} closed sockets cannot be collected`);
    await this.#endure(spell);
    if (!(await this.#endsInTime(subject.tell('close'))))
      this.#violate('end', 'close() does not end');
    else if (!(await this.#endsInTime(subject.letEnd())))
      this.#violate('end', 'the process does not end after close()');
    await this.#change(spell, 'end');
  }

  #round(callers: number): Promise<string[]> {
    const round = this.#parties.subject.tell('round', callers).then((errors) => {
      const untrue = errors.find((error) => /called held/.test(error));
      if (untrue) this.#violate('safety', untrue);
      return errors;
    });
    round.catch(() => {}); // the next order reports a crash, too
    return round;
  }

  async #change({ weather }: Spell, step: 'begin' | 'end'): Promise<void> {
    const { network, server } = this.#parties;
    if (!networkWeathers.includes(weather as NetworkWeather))
      return server.change(weather as ServerWeather, step);
    network.set(step === 'begin' ? (weather as NetworkWeather) : undefined);
  }

  /** As the network or the server counts them, whichever has more. */
  async #connections(): Promise<number> {
    const { network, server } = this.#parties;
    return Math.max(network.open, (await server.sessions?.()) ?? 0);
  }

  #violate(invariant: Invariant, seen: string): void {
    if (this.#violations.some((violation) => violation.invariant === invariant)) return;
    this.#violations.push({ invariant, seen: `${seen} (${this.#when})` });
  }

  get #twoTimeouts(): number {
    return 2 * this.#plan.timeout + margin;
  }

  /** Rejects if `result` does. */
  #endsInTime(result: Promise<unknown>): Promise<boolean> {
    const late = sleep(this.#twoTimeouts, false, { ref: false });
    return Promise.race([result.then(() => true), late]);
  }
}
