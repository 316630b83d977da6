/**
 * Plays a script with a fleet of servers that call `schedule`. When the faults are over, the fleet goes on until every
 * report is due. Then the history is judged, and all processes must stop.
 */
import type { CoreCopy, Environment } from '../core.js';
import { must } from '../invariants.js';
import { SimulatedServer } from '../server.js';
import { Servers } from '../servers.js';
import { longestDelay } from '../trace.js';
import { randomnessOf, type World } from '../world.js';
import { type Fault, History, hasReported, hasSucceeded, type Run } from './history.js';
import { Member, type Surroundings } from './member.js';
import { type Action, type Body, type FleetScript, firstDue } from './script.js';
import { judge } from './verdict.js';

export class FleetRun {
  readonly #script: FleetScript;
  readonly #world: World;
  readonly #history: History;
  readonly #startProcess: (server: number) => void;
  readonly #bodies: Iterator<Body, undefined>;
  /** When the last fault and the last body of the script end, as far as known. */
  #calmAt = firstDue;
  /** For each store of a quorum that has failed alone. */
  readonly #failedUntil = new Map<SimulatedServer, number>();
  #isOver = false;
  #failure: unknown;

  constructor(makeCore: (environment: Environment) => CoreCopy, script: FleetScript, world: World) {
    const randomness = randomnessOf(script);
    this.#script = script;
    this.#world = world;
    const names = script.isQuorum ? ['s0', 's1', 's2'] : ['store'];
    const stores = new Servers(names.map((name) => new SimulatedServer(name, world, script.store)));
    this.#history = new History(script, world, stores);
    this.#bodies = script.bodies.values();
    const around: Surroundings = {
      history: this.#history,
      random: randomness.jitter,
      nextBody: (member, run) => this.#nextBody(member, run),
      fail: (violation) => this.fail(violation),
    };
    this.#startProcess = (server) =>
      new Member(server, makeCore({ ...randomness, warn() {} }), around);
  }

  fail(failure: unknown): void {
    this.#failure ??= failure;
  }

  async play(): Promise<ReadonlySet<string>> {
    const { clocks, steps, timetable, options } = this.#script;
    for (const server of clocks.keys()) this.#startProcess(server);
    this.#noteFaultsOfPlan();
    let time = 0;
    for (const { after, server, action } of steps) {
      time += after;
      this.#plan(time, () => this.#perform(action, this.#serving(server % clocks.length)));
    }
    const lastReport = () =>
      this.#calmAt + timetable.interval + 4 * options.ttl + this.#history.skew;
    while (this.#world.now < lastReport() && !this.#isAtRest()) await this.#pass(1_000);
    judge(this.#history, this.#calmAt);
    await this.#stopAll();
    return this.#world.occurred;
  }

  /** The search does not judge how soon a run ends. Each fault of its plan is over within `longestDelay`. */
  #noteFaultsOfPlan(): void {
    const { plan } = this.#script;
    if (plan && Object.keys(plan.fates).length > 0) this.#note('freeze', firstDue + longestDelay);
  }

  /** Without `maxHold`, `stop` waits for a body that hangs. */
  async #stopAll(): Promise<void> {
    const { members, running } = this.#history;
    this.#isOver = true;
    for (const member of members) member.stop(0);
    const { ttl, maxHold } = this.#script.options;
    await this.#pass((maxHold ?? 0) + 3 * ttl);
    for (const member of members) {
      const hangs = maxHold === undefined && [...running].some((body) => body.member === member);
      must(!member.process.alive || hangs, 'every call settles', `stop of ${member.process.name}`);
    }
  }

  async #pass(ms: number): Promise<void> {
    const { at } = this.#world.in(ms, () => {});
    while (this.#world.now < at) {
      await this.#world.advance();
      if (this.#failure) throw this.#failure;
    }
  }

  /** Whether the faults are over, and every process knows of every run that it has succeeded. */
  #isAtRest(): boolean {
    const history = this.#history;
    const knows = (member: Member, run: Run) =>
      !member.isServing ||
      member.latest.startWall >= run.wall ||
      hasReported(run, member, 'ran') ||
      hasReported(run, member, 'done');
    const isOver = (run: Run) =>
      hasSucceeded(run) && history.members.every((member) => knows(member, run));
    const { now } = this.#world;
    return now > this.#calmAt + 3 * this.#script.options.ttl && history.dueUntil(now).every(isOver);
  }

  #nextBody(member: Member, run: Run): Body {
    const body = this.#isOver ? undefined : this.#withFlaw(this.#bodies.next().value, member, run);
    if (!body) return { ms: this.#script.usualBody, end: 'returns', onAbort: 'throws' };
    const { ms, fault } = body;
    if (body.end === 'blocks') this.#perform({ do: 'stall', ms }, member);
    if (fault) this.#plan(Math.max(0, ms - fault.early), () => this.#perform(fault.action, member));
    this.#plan(Math.max(ms, this.#script.options.maxHold ?? 0));
    return body;
  }

  #withFlaw(body: Body | undefined, { server }: Member, { due }: Run): Body | undefined {
    const { flaw, usualBody: ms } = this.#script;
    if (!flaw || due !== firstDue || (flaw === 'broken server' && server > 0)) return body;
    const failing: Body = { ms, onAbort: 'throws', ...body, end: 'throws' };
    if (flaw !== 'stops its process') return failing;
    return { ...failing, fault: { early: failing.ms, action: { do: 'stop', ms: 100, wait: 0 } } };
  }

  /** The fleet is not calm before this has happened. */
  #plan(ms: number, run = () => {}): void {
    this.#calmAt = Math.max(this.#calmAt, this.#world.in(ms, run).at);
  }

  #serving(server: number): Member | undefined {
    return this.#history.members.find((member) => member.server === server && member.isServing);
  }

  /** @param member undefined while its server is down. */
  #perform(action: Action, member: Member | undefined): void {
    if ('store' in action) {
      this.#failOne(action);
      return;
    }
    const { ms } = action;
    const isOfFleet = ['deploy', 'reload', 'join', 'restart', 'freeze'].includes(action.do);
    if (!isOfFleet && !member?.isServing) return;
    const affected = isOfFleet ? undefined : member;
    this.#world.log(action.do, affected?.process.name ?? 'all', () => JSON.stringify(action));
    this.#note(
      action.do === 'lose machine' ? 'kill' : action.do,
      action.do === 'set clock' ? 0 : ms,
      affected,
    );
    if (affected) this.#afflict(affected, action);
    else if (action.do === 'freeze') for (const store of this.#history.stores.all) store.freeze(ms);
    else if (action.do === 'restart') this.#restart(action);
    else if (action.do === 'join') this.#startProcess(this.#history.members.length);
    else if (action.do === 'reload') {
      for (const each of this.#history.members) each.reload(action.wait);
      this.#plan(action.wait);
    } else if (action.do === 'deploy') {
      for (const server of this.#script.clocks.keys()) {
        const stop = { do: 'stop', ms: 100, wait: action.wait } as const;
        this.#plan(server * ms, () => this.#perform(stop, this.#serving(server)));
      }
    }
  }

  /** The network of a process reads its partitions and lost replies from the history. */
  #afflict(member: Member, action: Action): void {
    const { ms } = action;
    if (action.do === 'stall') member.process.stall(ms, ms % 2 === 0 ? 'timers' : 'replies');
    if (action.do === 'set clock') {
      member.process.setWall(ms);
      member.clockSteps += Math.abs(ms);
    }
    if ('by' in action) {
      member.network.begin(action);
      this.#plan(ms + action.by + 2 * this.#script.store.timeout);
    }
    if (action.do === 'run now') member.runByHand('now');
    if (action.do === 'run latest') member.runByHand('latest');
    if (action.do === 'kill' || action.do === 'lose machine') member.exit();
    if (action.do === 'stop') {
      member.stop(action.wait);
      // As an orchestrator does when the grace period is over.
      this.#plan(action.wait + 2 * this.#script.options.ttl, () => member.exit());
    }
    if (action.do === 'kill' || action.do === 'stop')
      this.#plan(ms, () => this.#startProcess(member.server));
  }

  #restart({ ms, memory }: Extract<Action, { do: 'restart' }>): void {
    for (const store of this.#history.stores.all) store.restart(ms, memory);
    if (ms > 0) for (const { connection } of this.#history.members) connection.cut(0);
    if (memory === 'kept') return;
    this.#world.log('data loss', 'store');
    // The store is empty once all its outages are over.
    const ends = this.#history.faultsIn(['restart'], this.#world.now).map(({ to }) => to);
    this.#note('data loss', Math.max(...ends) - this.#world.now);
  }

  /** The quorum must go on as if nothing had happened, unless a majority has failed. */
  #failOne({ do: what, ms, store: index }: Extract<Action, { store: number }>): void {
    const { stores, members } = this.#history;
    const store = stores.at(index);
    this.#world.log(what, store.name, () => `${ms}`);
    if (what === 'freeze one') store.freeze(ms);
    else {
      store.restart(ms, 'kept');
      for (const { connection } of members) connection.cut(0, index);
    }
    this.#plan(ms);
    const { now } = this.#world;
    this.#failedUntil.set(store, Math.max(now + ms, this.#failedUntil.get(store) ?? 0));
    const outage = stores.majorityTime((each) => this.#failedUntil.get(each) ?? 0) - now;
    if (outage > 0) this.#note('freeze', outage);
  }

  #note(kind: Fault['kind'], ms: number, member?: Member): void {
    const { now } = this.#world;
    if (kind !== 'repeat requests')
      this.#history.faults.push({ kind, from: now, to: now + ms, member });
    this.#plan(ms);
  }
}
