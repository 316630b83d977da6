/** Reports one run to the user: what the library does, from its events, and what the command does. */

import { lockNamed } from '../../base/arguments/names.js';
import { reasonOf } from '../../base/errors/errors.js';
import { type LeaseEvent, StoreError, subscribe } from '../../index.js';
import { withRemedy } from '../../open/advice.js';
import type { LockStatus } from '../../stores/shared/inspect.js';
import type { Settings } from '../arguments.js';
import { durationOf } from './duration.js';
import type { Level, Messages } from './messages.js';

export class Reporter {
  readonly #settings: Settings;
  readonly #messages: Messages;
  /** Updates the progress line while dlock waits for a lock. */
  #progress: NodeJS.Timeout | undefined;
  /** The name of the lock that dlock waits for. */
  #awaited: string | undefined;
  #isStoreAway = false;
  #hasEnded = false;
  /** The failures of the store that were reported since its last success. */
  readonly #reported = new Set<string>();
  #trouble: string | undefined;
  /** The lock that was refused last. */
  #refused: string;
  /** Resolves to the holders of a lock, if the store tells them. `runWithStore` sets this function. */
  holdersOf: (name: string) => Promise<LockStatus['holders']> = async () => [];

  constructor(settings: Settings, messages: Messages) {
    this.#settings = settings;
    this.#messages = messages;
    this.#refused = settings.name;
    const detail = ({ name, period }: LeaseEvent, text: string) =>
      messages.write('detail', `${lockNamed(name, period)}: ${text}`);
    subscribe('refused', ({ name, period }) => {
      this.#isStoreAway = false;
      this.#refused = name;
      if (period === undefined) this.#waitStarted(name);
    });
    subscribe('granted', (event) => {
      const { period, fence, ttl } = event;
      if (period === undefined) this.waitEnded();
      this.#isStoreAway = false;
      this.#trouble = undefined;
      this.#reported.clear();
      const withFence = fence === undefined ? '' : `, with fence ${fence}`;
      detail(event, `granted for ${durationOf(ttl)}${withFence}`);
    });
    subscribe('renewed', (event) => {
      this.#trouble = undefined;
      this.#reported.clear();
      detail(event, `renewed for ${durationOf(event.ttl)}`);
    });
    subscribe('released', (event) => {
      const { after, latency } = event;
      if (latency === undefined) return;
      detail(event, after > 0 ? `left to expire in ${durationOf(after)}` : 'released');
    });
    subscribe('store-error', ({ error }) => {
      this.#trouble = reasonOf(error.cause ?? error);
      if (settings.verbosity === 'verbose') this.storeFailed(error);
    });
  }

  /** Why the store failed last; undefined once it has granted or renewed a lease since. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Resolves to the holder of the lock that was refused last, in brackets after a space; empty if it is unknown. */
  async holder(): Promise<string> {
    const holders = this.#settings.verbosity === 'quiet' ? [] : await this.holdersOf(this.#refused);
    const owners = [...new Set(holders.flatMap(({ owner }) => owner ?? []))];
    const first = owners.slice(0, 3).join(', ') + (owners.length > 3 ? ', ...' : '');
    return first && ` (${first})`;
  }

  /** Writes a message about the lock `name`. */
  tell(level: Level, text: string, name = this.#settings.name): void {
    this.#messages.write(level, `${lockNamed(name)}: ${text}`);
  }

  /** Writes an error message that already names the lock. */
  write(text: string): void {
    this.#messages.write('error', text);
  }

  /** Reports a failure of the store, but not again while retries fail for the same reason. */
  storeFailed({ message }: Error): void {
    if (this.#reported.has(message)) return;
    this.#reported.add(message);
    this.write(withRemedy(message));
  }

  /** Reports that dlock waits for the store, once for each outage. */
  storeAway(error: unknown): void {
    this.waitEnded();
    const { cause } = error as StoreError;
    const reason = withRemedy(reasonOf(error instanceof StoreError ? (cause ?? error) : error));
    if (!this.#isStoreAway) this.tell('info', `waiting for the store, which is not up (${reason})`);
    this.#isStoreAway = true;
  }

  /** Erases the progress line. */
  waitEnded(): void {
    clearInterval(this.#progress);
    this.#awaited = undefined;
    this.#messages.progress();
  }

  /** Ends all progress: an answer of the store that arrives after the run must not show a new wait. */
  end(): void {
    this.#hasEnded = true;
    this.waitEnded();
  }

  #waitStarted(name: string): void {
    const { wait } = this.#settings;
    if (this.#hasEnded || this.#awaited === name || wait === 0) return;
    this.waitEnded();
    this.#awaited = name;
    const limit = wait === Infinity ? '' : ` of ${durationOf(wait)}`;
    this.tell('detail', 'another process holds it; waiting', name);
    const start = performance.now();
    let holder = '';
    const lookUp = async () => {
      const found = await this.holder();
      if (this.#awaited !== name) return;
      if (found && found !== holder) this.tell('detail', `another process holds it${found}`, name);
      holder = found;
    };
    let ticks = 0;
    const show = () => {
      if (ticks++ % 10 === 0 && this.#messages.showsWaiting) void lookUp();
      const seconds = Math.round((performance.now() - start) / 1_000);
      this.#messages.progress(
        `waiting for the holder of ${lockNamed(name)}${holder}: ${seconds} s${limit}`,
      );
    };
    show();
    this.#progress = setInterval(show, 1_000);
  }
}
