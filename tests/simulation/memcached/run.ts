/**
 * Plays a script with the real MemcacheStore. Memcached cannot run scripts, so each operation of its queue takes several
 * commands, and those of other processes come in between.
 */
import type { Lease, LockStore } from '../../../src/index.js';
import type { CoreCopy, Environment } from '../core.js';
import { must } from '../invariants.js';
import { SimulatedProcess } from '../process.js';
import { randomFrom, type World } from '../world.js';
import type { Call, MemcachedScript } from './scenarios.js';
import { SimulatedMemcached } from './server.js';

const ttl = 1_000;
/** How long dead processes can block the lock, however many they are: for one lease, and then for one reservation. */
const longestBlock = ttl + 2_000 + 2_000 + 500;

interface Client {
  readonly process: SimulatedProcess;
  readonly store: LockStore;
}

export class MemcachedRun {
  readonly #script: MemcachedScript;
  readonly #world: World;
  readonly #server: SimulatedMemcached;
  readonly #start: (name: string) => Client;
  readonly #leases = new Map<Lease, SimulatedProcess>();
  /** For each waiting caller, what it does when another one releases the lock. */
  readonly #waiting = new Map<() => void, SimulatedProcess>();
  /** Whether a process has died, or has left its lease to expire. */
  #isAbandoned = false;
  #failure: unknown;

  constructor(
    makeCore: (environment: Environment) => CoreCopy,
    script: MemcachedScript,
    world: World,
  ) {
    const random = randomFrom(script.seed);
    this.#script = script;
    this.#world = world;
    this.#server = new SimulatedMemcached(this.#world, script.tick);
    this.#start = (name) => {
      const process = new SimulatedProcess(name, this.#world, 1, makeCore({ random, warn() {} }));
      const client = this.#server.connect(process, () => random() * script.latency);
      return { process, store: new process.core.MemcacheStore(client, { ttl }) };
    };
  }

  fail(failure: unknown): void {
    this.#failure ??= failure;
  }

  async play(): Promise<ReadonlySet<string>> {
    const clients: Client[] = [];
    let time = 0;
    for (const call of this.#script.calls) {
      const client = clients[call.process] ?? this.#start(`p${call.process}`);
      clients[call.process] = client;
      time += call.after;
      client.process.later(time, () => this.#call(client, call).catch((error) => this.fail(error)));
    }
    await this.#pass(time + 1);
    const isAlive = ({ alive }: SimulatedProcess) => alive;
    while ([...this.#waiting.values(), ...this.#leases.values()].some(isAlive)) {
      must(this.#world.now < 60_000, 'every call settles', 'a caller still waits');
      await this.#pass(100);
    }
    await this.#probe();
    return this.#world.occurred;
  }

  async #call({ process, store }: Client, call: Call): Promise<void> {
    const { wait, hold, fate, lag } = call;
    const controller = new AbortController();
    const { signal } = controller;
    const meetFate = () => {
      this.#world.log(fate, process.name);
      if (fate === 'gives up') controller.abort();
      if (fate !== 'dies') return;
      this.#isAbandoned = true;
      process.kill();
    };
    let releases = 0;
    const onRelease = () => {
      if (++releases !== call.release) return;
      if (lag === 0) meetFate();
      else process.later(lag, meetFate);
    };
    this.#waiting.set(onRelease, process);
    const renew = hold < Infinity;
    const lease = await process.core
      .acquire(store, 'lock', { wait, signal, renew })
      .catch((error) => {
        if (error !== signal.reason && !(error instanceof process.core.AcquireTimeoutError))
          throw error;
      });
    this.#waiting.delete(onRelease);
    if (!lease) return;
    this.#leases.set(lease, process);
    await new Promise<void>((resolve) => process.later(Math.min(hold, ttl), resolve));
    this.#leases.delete(lease);
    this.#isAbandoned ||= !renew;
    if (!renew) return;
    const released = lease.release();
    for (const notify of this.#waiting.keys()) notify();
    must(await released, 'release reports whether the lease was still held', process.name);
  }

  /** No live process holds the lock or waits for it any more. A new one now uses it again and again, without waiting. */
  async #probe(): Promise<void> {
    const { process, store } = this.#start('probe');
    await this.#pass(300);
    const freeAt = this.#world.now + (this.#isAbandoned ? longestBlock : 0);
    while (this.#world.now < freeAt + 1_000) {
      const mayBeRefused = this.#world.now < freeAt;
      const trying = process.core.locked(store, 'lock', () => {});
      await this.#pass(250);
      must(
        (await trying).ran || mayBeRefused,
        'a lock without a holder or a live waiter can soon be taken',
        `refused at ${this.#world.now}`,
      );
    }
  }

  /** Lets time pass, and checks the leases after each step. */
  async #pass(ms: number): Promise<void> {
    const { at } = this.#world.in(ms, () => {});
    while (this.#world.now < at) {
      await this.#world.advance();
      if (this.#failure) throw this.#failure;
      const holder = this.#server.item('dlock:lock')?.value;
      for (const [{ held, token }, { name }] of this.#leases) {
        must(!held || token === holder, 'the store keeps a lease until its deadline', name);
      }
    }
  }
}
