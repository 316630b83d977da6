/** Opens the store, waits for the lock, and runs the command under it. `run.ts` decides how long to wait for each step. */
import { type Lease, type Leases, settled, subscribe } from '../index.js';
import type { ManagedStore } from '../open/managed-store.js';
import type { Settings } from './arguments.js';
import { type ExitStatus, exitCodes } from './exit-status.js';
import { CommandFailed } from './failure.js';
import { type Outcome, runUnderLocks } from './locks.js';
import type { Reporter } from './output/reporter.js';
import type { Signals } from './process/signals.js';
import { supervise } from './process/supervise.js';
import type { NamedStore } from './store.js';
import { StoreRetry } from './store-retry.js';
import { unlessAborted } from './unless-aborted.js';

/** What all steps of a run need. */
export interface RunContext {
  readonly settings: Settings;
  readonly signals: Signals;
  readonly reporter: Reporter;
}

export class LockedCommand {
  /** Undefined until the store is open. */
  store: ManagedStore | undefined;
  /** Undefined until dlock has the lock. */
  lease: Lease | Leases | undefined;
  hasSucceeded = false;
  /** Whether a request has failed since the command has succeeded. */
  hasMetOutage = false;
  /** Resolves to undefined if the command could not be started; stays pending if dlock never gets the lock. */
  readonly ended: Promise<ExitStatus | undefined>;
  /** Settles when dlock has given up on the lock, or has run the command and tried to release the lock. */
  readonly finished: Promise<Outcome>;
  /** Resolves once the lock is released, or was never taken. */
  readonly released: Promise<unknown>;
  readonly #named: NamedStore;
  readonly #context: RunContext;
  readonly #start = Promise.withResolvers<ExitStatus | undefined>();

  /** Begins at once. */
  constructor(named: NamedStore, context: RunContext) {
    this.#named = named;
    this.#context = context;
    this.ended = this.#start.promise;
    context.reporter.holdersOf = (name) => this.#holdersOf(name);
    this.finished = this.#openAndRun();
    // When `finished` settles, the library has already called `release`. A second call returns the result of the first.
    const release = this.finished.catch(() => {}).then(() => this.lease?.release());
    // The library repeats a failed release in the background.
    this.released = release.catch(() => this.settle());
  }

  /** Waits for the background requests of the library, for `wait` milliseconds at most. Returns whether they ended. */
  async settle(wait?: number): Promise<boolean> {
    return this.store !== undefined && settled(this.store, { wait });
  }

  async #holdersOf(name: string) {
    // The import fails if a deployment has removed the files of dlock since it started.
    const inspection = await import('./inspect/inspector.js').catch(() => undefined);
    const { store } = this;
    return store && inspection ? inspection.holdersOf(store, name) : [];
  }

  #openAndRun(): Promise<Outcome> {
    const { settings, signals, reporter } = this.#context;
    const onFailure = (error: unknown) => reporter.storeAway(error);
    const retry = new StoreRetry(settings.wait, signals.interruption, onFailure);
    const tryOnce = async (signal: AbortSignal) => {
      this.store ??= await unlessAborted(signal, this.#named.open());
      const waiting = { wait: retry.remaining, signal };
      return runUnderLocks(this.store, settings, waiting, (lease) => this.#run(lease));
    };
    return retry.run(tryOnce, () => this.lease !== undefined);
  }

  async #run(lease: Lease | Leases): Promise<void> {
    const { settings, signals, reporter } = this.#context;
    this.lease = lease;
    const running = supervise(lease, settings, signals, reporter);
    this.#start.resolve(running.catch(() => undefined));
    const status = await running;
    if (status !== exitCodes.success) throw new CommandFailed(status);
    this.hasSucceeded = true;
    subscribe('store-error', () => {
      this.hasMetOutage = true;
    });
  }
}
