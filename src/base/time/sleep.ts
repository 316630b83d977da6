/** A pause that can be cut short. */
import { onAbort } from '../abort.js';
import { clock, type TimerKind } from './clock.js';

export class Sleep {
  readonly #ending = Promise.withResolvers<void>();
  /** Resolves when the sleep is over. */
  readonly over = this.#ending.promise;
  readonly #kind: TimerKind | undefined;
  #timer: unknown;
  /** When the sleep ends, by the monotonic clock. */
  #endsAt = Infinity;

  /**
   * Lasts for `ms` milliseconds at most.
   *
   * @param kind whether the sleep keeps the process alive.
   */
  constructor(ms: number, kind?: TimerKind) {
    this.#kind = kind;
    this.endWithin(ms);
  }

  endWithin(ms: number): void {
    const endsAt = clock.monotonic() + ms;
    if (endsAt >= this.#endsAt) return;
    this.#endsAt = endsAt;
    clock.clearTimer(this.#timer);
    this.#timer = clock.setTimer(this.#ending.resolve, ms, this.#kind);
  }

  end(): void {
    // Otherwise `endWithin` could still set a timer, which would keep the process alive.
    this.#endsAt = -Infinity;
    clock.clearTimer(this.#timer);
    this.#ending.resolve();
  }
}

/** Sleeps for `ms` milliseconds, or until one of the signals aborts. */
export async function sleepUnlessAborted(
  ms: number,
  ...signals: (AbortSignal | undefined)[]
): Promise<void> {
  if (signals.some((signal) => signal?.aborted)) return;
  const sleep = new Sleep(ms);
  const listeners = signals.map((signal) => signal && onAbort(signal, () => sleep.end()));
  await sleep.over;
  for (const stopListening of listeners) stopListening?.();
}
