/** A store while it is being checked. */
import { onAbort } from '../base/abort.js';
import { defaults } from '../base/arguments/defaults.js';
import { trialName } from '../base/arguments/names.js';
import { refusedLoginFirst } from '../base/errors/connection-errors.js';
import { type Operation, reasonOf, StoreError } from '../base/errors/errors.js';
import { withoutSecrets } from '../base/errors/hidden-secrets.js';
import { TimeLimit, within } from '../base/time/time-limit.js';
import { noAnswer } from '../claim/store-errors.js';
import type { LockStore } from '../store.js';
import { type Duplicate, type ServerAccess, serverOf } from '../stores/shared/server-access.js';

export function outage(error: unknown, operation: Operation = 'acquire'): StoreError {
  const cause = withoutSecrets(error);
  const message = `The store could not be checked: ${refusedLoginFirst(reasonOf(cause))}`;
  return new StoreError(message, { cause, lock: trialName, operation });
}

/** What the subjects of one check share. */
export interface Check {
  /** Aborts if no caller waits for the report any more. */
  readonly signal: AbortSignal;
  /** The names of earlier trial locks that are free again. Each new name leaves a row in a table for a day. */
  readonly spareNames: string[];
}

export class Subject {
  readonly check: Check;
  /** The store that gets the requests for the trial lock. */
  readonly store: LockStore;
  /** The store's times, in milliseconds. */
  readonly ttl: number;
  readonly timeout: number;
  /** Present if the store is from `openStore`, so that its client is Dlock's own. */
  readonly opened: ServerAccess<'opened'> | undefined;
  /** Whether `store` is a duplicate that the check has closed. */
  isClosed = false;
  readonly #duplicate: Duplicate | undefined;

  /**
   * If a store from `openStore` has not connected yet, a duplicate takes its place. The store itself would create its
   * table or index, and its client would keep the process alive. A Proxy around it still gets the trial.
   */
  static async of(check: Check, store: LockStore): Promise<Subject> {
    const opened = openedOf(store);
    const duplicate = opened?.isUnused ? await opened.duplicate().catch(throwOutage) : undefined;
    const tried = duplicate && store === opened?.store ? duplicate : store;
    return new Subject(check, tried, duplicate, opened);
  }

  /** @param duplicate the store that the check has created for this subject, and has to close. */
  constructor(check: Check, store: LockStore, duplicate?: Duplicate, opened = openedOf(store)) {
    this.check = check;
    this.store = store;
    this.ttl = store.ttl ?? defaults.ttl;
    this.timeout = store.timeout ?? defaults.timeout;
    this.opened = opened;
    this.#duplicate = duplicate;
  }

  /** For how many milliseconds the check waits for one answer. Its request may have to wait for a login first. */
  get timeLimit(): number {
    return 2 * this.timeout;
  }

  /** For a store from `openStore`: the one whose connection the check reads, without any Proxy around it. */
  get unwrapped(): LockStore | undefined {
    return this.opened && (this.#duplicate ?? this.opened.store);
  }

  /** Resolves to undefined for a custom store, and for one in memory. @throws StoreError. */
  async connect(): Promise<ServerAccess | undefined> {
    this.check.signal.throwIfAborted();
    const store = this.#duplicate ?? this.store;
    const connecting = openedOf(store)?.connect().catch(throwOutage);
    const server = serverOf(connecting ? await this.answer(connecting) : store);
    // Otherwise each duplicate would delete old rows, as a new store does at its first release.
    if (this.#duplicate && server && 'sweep' in server) server.sweep.disable();
    return server;
  }

  /** Settles as `request` does, but rejects with a StoreError if that takes too long, or the check is stopped. */
  answer<T>(request: Promise<T>, operation?: Operation, ms = this.timeLimit): Promise<T> {
    const { signal } = this.check;
    return new Promise((resolve, reject) => {
      const end = () => {
        limit.end();
        stopListening();
      };
      const fail = (cause: unknown) => {
        end();
        reject(outage(cause, operation));
      };
      const limit = new TimeLimit(ms, () => fail(noAnswer(this.store, ms)));
      const stopListening = onAbort(signal, () => fail(signal.reason));
      request.finally(end).then(resolve, reject);
      if (signal.aborted) fail(signal.reason);
    });
  }

  /** Closes the duplicate, if there is one. Never rejects. */
  async close(): Promise<void> {
    this.isClosed = this.store === this.#duplicate;
    const closed = (async () => this.#duplicate?.close())();
    await within(this.timeout, 'not closed', closed).catch(() => {});
  }
}

function openedOf(store: LockStore): ServerAccess<'opened'> | undefined {
  const server = serverOf(store);
  return server?.kind === 'opened' ? server : undefined;
}

function throwOutage(error: unknown): never {
  throw outage(error);
}
