/** Plays one script in a world of its own, and checks every invariant after each step. */
import { Caller } from './caller.js';
import { Checker } from './checker.js';
import { Connection } from './connection.js';
import type { compileCore } from './core.js';
import { must, Violation } from './invariants.js';
import { MemcachedRun } from './memcached/run.js';
import type { MemcachedScript } from './memcached/scenarios.js';
import { SimulatedProcess } from './process.js';
import { lapse } from './program.js';
import { FleetRun } from './schedule/run.js';
import type { FleetScript } from './schedule/script.js';
import type { Action, ProcessTraits, Restart, Script, Step } from './script.js';
import { lock, SimulatedServer } from './server.js';
import { Servers } from './servers.js';
import { Trace } from './trace.js';
import type { Fate } from './wire.js';
import { type Randomness, randomnessOf, World } from './world.js';

export type MakeCore = Awaited<ReturnType<typeof compileCore>>;
export type AnyScript = Script | MemcachedScript | FleetScript;

/** A run with more steps than this will never end. */
const endless = 100_000;

/** Rejects with the violation if an invariant is broken. Otherwise resolves to the kinds of events that happened. */
export async function play(
  makeCore: MakeCore,
  script: AnyScript,
  narrate?: (line: string) => void,
  trace = new Trace('plan' in script ? script.plan : undefined),
): Promise<ReadonlySet<string>> {
  const run = runOf(makeCore, script, new World(narrate, trace));
  const onRejection = (reason: unknown) =>
    run.fail(new Violation('no unhandled rejection', String(reason)));
  const onException = (error: unknown) =>
    run.fail(new Violation('no uncaught exception', String(error)));
  process.on('unhandledRejection', onRejection);
  process.on('uncaughtException', onException);
  try {
    return await run.play();
  } finally {
    process.off('unhandledRejection', onRejection);
    process.off('uncaughtException', onException);
  }
}

function runOf(makeCore: MakeCore, script: AnyScript, world: World) {
  if ('calls' in script) return new MemcachedRun(makeCore, script, world);
  if ('jobs' in script) return new FleetRun(makeCore, script, world);
  return new Run(makeCore, script, world);
}

/** The slot of a process in the script. After a kill, a new process takes it. */
interface Slot {
  readonly traits: ProcessTraits;
  readonly fates: Iterator<Fate>;
  process: SimulatedProcess;
  connection: Connection;
  caller: Caller;
}

class Run {
  readonly #world: World;
  readonly #servers: Servers;
  readonly #checker: Checker;
  readonly #slots: Slot[];
  readonly #script: Script;
  readonly #makeCore: MakeCore;
  readonly #randomness: Randomness;
  #failure: unknown;
  #processes = 0;
  #isOver = false;

  constructor(makeCore: MakeCore, script: Script, world: World) {
    this.#makeCore = makeCore;
    this.#script = script;
    this.#randomness = randomnessOf(script);
    this.#world = world;
    const { server, members = 1 } = script;
    const names = Array.from({ length: members }, (_, index) => `s${index}`);
    this.#servers = new Servers(
      names.map((name) => new SimulatedServer(name, this.#world, server)),
    );
    this.#checker = new Checker(this.#world, this.#servers, server.timeout);
    this.#slots = script.processes.map((traits) => {
      const fates = traits.fates.values();
      return { traits, fates, ...this.#start(traits, fates) };
    });
  }

  /** Makes the run fail with an error that no caller could receive. */
  fail(failure: unknown): void {
    this.#failure ??= failure;
  }

  async play(): Promise<ReadonlySet<string>> {
    let time = 0;
    let tick: Step[] = [];
    for (const step of this.#script.steps) {
      time += step.after;
      if (step.isInSameTick) tick.push(step);
      else {
        const steps = [step];
        tick = steps;
        this.#world.at(time, () => {
          for (const each of steps) this.#perform(each);
        });
      }
    }
    this.#world.at(time, () => this.#heal());
    for (let steps = 0; this.#world.busy; steps++) {
      await this.#world.advance();
      if (this.#failure) throw this.#failure;
      this.#checker.check();
      for (const { process, connection } of this.#slots) {
        if (process.idle && connection.idle) this.#checker.checkAtRest(process);
      }
      if (steps < endless) continue;
      this.#checker.checkSettled();
      must(false, 'nothing leaks', 'it does not come to rest');
    }
    const processes = this.#slots.map(({ process }) => process);
    this.#checker.finish(
      processes,
      this.#slots.map(({ connection }) => connection),
    );
    return this.#world.occurred;
  }

  #start(
    traits: ProcessTraits,
    fates: Iterator<Fate>,
  ): Pick<Slot, 'process' | 'connection' | 'caller'> {
    const copy = this.#makeCore({ ...this.#randomness, warn: () => {} });
    const process = new SimulatedProcess(`p${this.#processes++}`, this.#world, traits.rate, copy);
    const { timeout, wakes } = this.#script.server;
    const connection = new Connection(this.#world, process, this.#servers, fates, this.#checker, {
      timeout,
      wakes,
      ordered: traits.ordered,
      throws: traits.throws ?? false,
      maxAttemptsInFlight: traits.maxAttemptsInFlight,
      sharesRefusals: traits.sharesRefusals ?? false,
      pipelines: traits.pipelines === true && !this.#servers.isQuorum,
    });
    if (this.#isOver) connection.heal();
    const fail = (error: unknown) => this.fail(error);
    const caller = new Caller(process, connection, this.#world, this.#servers, this.#checker, fail);
    return { process, connection, caller };
  }

  /** The script is over: stops all faults, so that every pending call can end. */
  #heal(): void {
    this.#isOver = true;
    for (const { connection } of this.#slots) connection.heal();
  }

  #perform({ process: index, action }: Step): void {
    const slot = this.#slot(index);
    this.#world.log(action.do, slot.process.name, () => JSON.stringify(action));
    if (!this.#applyFault(slot, action)) this.#call(slot, action);
  }

  #slot(index: number): Slot {
    return this.#slots[index % this.#slots.length] as Slot;
  }

  /** Applies a fault to a process or to the servers. False if the action is a call to the library instead. */
  #applyFault(slot: Slot, action: Action): boolean {
    const { process, connection, traits } = slot;
    switch (action.do) {
      case 'stall':
        this.#checker.fairness.disturbed(process, action.ms);
        process.stall(action.ms, action.first);
        return true;
      case 'sleep':
        this.#checker.fairness.disturbed(process, action.ms);
        if (traits.sleeps) process.sleep(action.ms, action.first);
        return true;
      case 'set clock':
        process.setWall(traits.sleeps ? Math.abs(action.ms) : action.ms);
        return true;
      case 'cut':
        this.#checker.fairness.disturbed(process);
        connection.cut(action.share, action.member);
        return true;
      case 'freeze':
        this.#disturbAll(action.ms);
        this.#servers.at(action.member ?? 0).freeze(action.ms);
        return true;
      case 'restart':
        this.#restart(action);
        return true;
      case 'evict':
        this.#disturbAll();
        if (this.#servers.at(0).evict(action.name ?? lock, action.ttl))
          this.#world.log('key evicted', 'store');
        return true;
      case 'occupy':
        this.#disturbAll(action.ms);
        this.#servers.at(action.member).occupy(lock, action.ms);
        return true;
      case 'kill':
        process.kill();
        connection.abandon();
        this.#checker.killed(process);
        Object.assign(slot, this.#start(traits, slot.fates));
        return true;
      default:
        return false;
    }
  }

  /** Tells the checker of a fault that affects all processes. */
  #disturbAll(ms?: number): void {
    for (const { process } of this.#slots) this.#checker.fairness.disturbed(process, ms);
  }

  /** A server that loses its data stays away until no lease depends on its vote any more. */
  #restart({ member, ms, memory }: Restart): void {
    const server = this.#servers.at(member);
    server.restart(memory === 'empty' ? Math.max(ms, longestLife(this.#script)) : ms, memory);
    for (const { connection } of this.#slots) connection.cut(0, member);
    this.#world.log(`restarted, memory ${memory}`, server.name);
  }

  #call({ caller, process }: Slot, action: Action): void {
    process.do('calls', () => {
      const called = caller.call(action, (index) => this.#slot(index).caller);
      called.catch((error) => this.fail(error));
    });
  }
}

/** The longest time for which a server may have granted a lease, except the record of a finished period. */
function longestLife({ steps, server }: Script): number {
  const lives = steps.map(({ action }) => ('ttl' in action && action.ttl) || lapse);
  return Math.ceil(Math.max(...lives) / server.step) * server.step;
}
