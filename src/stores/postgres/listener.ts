/**
 * Wakes waiting processes by notifications of PostgreSQL. Each store has one connection for all its locks, open while
 * somebody watches any of them. It listens to two channels: the mailbox of this store, and the channel of the table for
 * news to all stores.
 */
import { clock, idlePause } from '../../base/time/clock.js';
import { growingPauses } from '../../base/time/pauses.js';
import { type Wake, Watchers } from '../shared/watchers.js';
import { type ListenerConfig, Session } from './session.js';

/**
 * The pauses before opening a connection again, in milliseconds, while none has worked yet. They grow long, since a
 * pooler may be in the way, and then every connection fails.
 */
const pausesBeforeSuccess = () => growingPauses(1_000, 60_000);
/** Once a connection has worked, the pauses stay short: the next will work as soon as the server is back. */
const pausesAfterSuccess = () => growingPauses(1_000, 5_000);

export class PostgresListener {
  readonly #config: ListenerConfig;
  /** The callers that wait for notifications, by the key of the lock. */
  readonly #watchers = new Watchers();
  /** The locks that are reserved for a token of this store. */
  readonly #reserved = new Set<string>();
  #session: Session | undefined;
  #pauses = pausesBeforeSuccess();
  /** Why the last connection failed. */
  #failure: unknown;
  /** The earliest time for the next connection, by the monotonic clock. */
  #openAt = -Infinity;

  constructor(config: ListenerConfig) {
    this.#config = config;
  }

  /** Resolves once notifications are known to arrive. */
  watch(lock: string, wake: Wake): Promise<AsyncDisposable> {
    const listen = () => this.#listen();
    return this.#watchers.watch(lock, wake, listen, () => this.#leave(lock));
  }

  /** The channel on which this store is notified; undefined while notifications are not known to arrive. */
  get mailbox(): string | undefined {
    return this.#session?.isVerified ? this.#config.channels[0] : undefined;
  }

  /** Whether the lock was reserved for a token of this store. Forgets the reservation. */
  takeReservation(lock: string): boolean {
    return this.#reserved.delete(lock);
  }

  async #listen(): Promise<void> {
    if (!this.#session && clock.monotonic() < this.#openAt) throw this.#failure;
    this.#session ??= this.#open();
    await this.#session.verified;
  }

  #open(): Session {
    const openedAt = clock.monotonic();
    const fail = (failure: unknown, openAt: number) => {
      if (this.#session !== session) return;
      this.#session = undefined;
      this.#failure = failure;
      this.#openAt = openAt;
    };
    const session = new Session(this.#config, {
      heard: (payload) => this.#receive(payload),
      resumed: () => this.#watchers.wakeAll(),
      lost: () => {
        fail(new Error('the connection for notifications was lost'), openedAt + 1_000);
        void this.#openAgain();
      },
    });
    session.verified.then(
      () => {
        this.#pauses = pausesAfterSuccess();
      },
      (error) => fail(error, clock.monotonic() + this.#pauses.next().value),
    );
    return session;
  }

  /**
   * Reconnects until that succeeds, or no lock is watched any more. Wakes all watchers after each try, since they may
   * have missed notifications.
   */
  async #openAgain(): Promise<void> {
    for (;;) {
      await idlePause(this.#openAt - clock.monotonic());
      if (this.#watchers.isEmpty) return;
      try {
        await this.#listen();
        return this.#watchers.wakeAll();
      } catch {
        this.#watchers.wakeAll();
      }
    }
  }

  /**
   * @param payload after how many milliseconds to ask, and the key of the lock. 0: the lock is reserved for a token of
   * this store; -1: the lock is free for all.
   */
  #receive(payload: string): void {
    const [ms = '', lock = ''] = payload.split(' ');
    if (ms === '0' && this.#watchers.has(lock)) this.#reserved.add(lock);
    this.#watchers.wake(lock, Number(ms) > 0 ? { after: Number(ms) } : {});
  }

  /** Called when nobody watches the lock any more. If nobody watches any other lock either, closes the connection. */
  #leave(lock: string): void {
    this.#reserved.delete(lock);
    if (!this.#watchers.isEmpty) return;
    this.#session?.end();
    this.#session = undefined;
  }
}
