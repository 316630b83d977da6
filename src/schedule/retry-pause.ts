/**
 * When the pause before a retry ends on this server. It counts from the failure, so that all servers agree, however
 * late they came. The fault may be that of one server, so they ask for the lock in this order:
 *
 * 1. servers that have followed the run, and have not failed
 * 2. servers that have failed in an earlier attempt
 * 3. servers that came after the last failure, one of which may be the server that failed, after a restart
 * 4. the server that has failed last
 *
 * A broken server can still take a retry from a healthy one: if it starts or restarts during the run, if it is much
 * nearer to the store, or if the connections die silently just before the retry.
 */
import { clock } from '../base/time/clock.js';
import { sleepUnlessAborted } from '../base/time/sleep.js';
import { throughBacklog } from './backlog.js';
import { type Plan, standbyInterval } from './plan.js';
import { ageOfLast, type RunRecords } from './records.js';
import { failureHandedOn, type KnownFailure } from './reload.js';
import { tolerance } from './witness.js';

/**
 * For how many milliseconds at most a server that has failed lets the others go first. This is longer than the pause
 * between two polls of a server that waits for the lock. In a group, `standbyInterval` is added.
 */
const longestHeadStart = 1_500;

export class RetryPause {
  /** The last failure of the run that this server knows of. */
  failure: KnownFailure | undefined;
  readonly #plan: Plan;
  readonly #records: RunRecords;
  readonly #followsSince = clock.monotonic();

  constructor(plan: Plan, records: RunRecords) {
    this.#plan = plan;
    this.#records = records;
  }

  /** Within how many milliseconds a server must get the lock, if its retry is to begin before the next run is due. */
  get timeToBegin(): number {
    return this.#records.slot.end - this.#plan.terms.ttl - clock.wall();
  }

  /**
   * Notes that an attempt has just failed here, and returns for how many milliseconds this server must pause.
   *
   * @param timeLeft for how long this server may still ask for the lock.
   */
  afterOwn(attempt: number, pause: number, timeLeft: number): number {
    const delay = Math.max(0, Math.min(this.#headStartAfter(pause), (timeLeft - pause) / 2));
    this.failure = { attempt, at: clock.monotonic() + delay, hasFailedHere: true };
    return pause + delay;
  }

  /** How many milliseconds are left of the pause after the attempt with this number. */
  async remaining(attempt: number, pause: number): Promise<number> {
    if (pause === 0) return 0;
    this.failure ??= this.#inherit(pause);
    if (this.failure?.attempt !== attempt) {
      // A short pause is not worth the request.
      const age = pause > tolerance ? await this.#ageInStore() : 0;
      const hasFailedHere = this.failure?.hasFailedHere ?? false;
      this.failure = { attempt, at: clock.monotonic() - age + this.#delayFor(age), hasFailedHere };
    }
    return Math.floor(this.failure.at + pause - clock.monotonic());
  }

  /**
   * Sleeps for `ms` milliseconds, unless the job is stopped or `signal` aborts. It asks after each ttl whether an
   * attempt has followed the one with this number, and then ends early, since the server of that attempt may die.
   */
  async sleep(attempt: number, ms: number, signal?: AbortSignal): Promise<void> {
    const { terms, shutdown } = this.#plan;
    if (ms <= terms.ttl + tolerance) return sleepUnlessAborted(ms, shutdown.stopping, signal);
    const over = new AbortController();
    // Ask in parallel with the sleep, so that a request that hangs does not delay the retry or the next run.
    void this.#untilBegun(attempt + 1, over.signal).then(() => over.abort());
    await sleepUnlessAborted(ms, shutdown.stopping, signal, over.signal);
    over.abort();
  }

  /** Asks once each ttl, until the attempt with this number has begun or `signal` aborts. Never rejects. */
  async #untilBegun(attempt: number, signal: AbortSignal): Promise<void> {
    const hasBegun = () => throughBacklog(this.#plan, () => this.#records.hasBegun(attempt));
    do await sleepUnlessAborted(this.#plan.terms.ttl, signal);
    while (!signal.aborted && !(await hasBegun().catch(() => false)));
  }

  /**
   * How many milliseconds this server adds to its pause, after a failure elsewhere that is `age` milliseconds old.
   * Servers that have failed before, or that came after the failure, add more, so that the others ask first.
   */
  #delayFor(age: number): number {
    const step = this.#headStart / 4;
    if (this.failure) return this.failure.hasFailedHere ? step : 0;
    // Servers that poll learn of their first failure one after the other, and keep that order.
    const offset = Math.min(age / 4, step);
    const hasFollowed = this.#followsSince < clock.monotonic() - age;
    return hasFollowed ? offset : Math.min(age, step + offset);
  }

  /**
   * The failure that the previous job handed on at a reload. If this server has failed, it gives the others their head
   * start again, since all servers may have reloaded after the pause had ended. A failure is handed on only if the old
   * job is stopped first, and the new one is scheduled on the same store object within a ttl.
   */
  #inherit(pause: number): KnownFailure | undefined {
    const failure = failureHandedOn(this.#plan, this.#records.slot.time);
    if (!failure?.hasFailedHere) return failure;
    const delay = Math.min(this.#headStartAfter(0), pause);
    return { ...failure, at: Math.max(failure.at, clock.monotonic() + delay - pause) };
  }

  /**
   * How many milliseconds ago the attempt failed, according to the store. 0 if the store fails or cannot tell, or if it
   * has missed this failure and gives the age of an earlier one.
   *
   * Memcached cannot tell, nor can a custom store without `retryAfter`. On these stores, a new process waits for the
   * whole pause, and the server that has failed may get two more attempts first.
   *
   * The store keeps only the job's last failure. So a process that starts may retry late if `job.run` has failed since,
   * and early if the record of this failure was written late or not at all.
   */
  async #ageInStore(): Promise<number> {
    const age = await ageOfLast(this.#plan, 'failure').catch(() => Infinity);
    // The margins allow for a store that rounds, and for a clock that is behind.
    const oldest = this.failure
      ? clock.monotonic() - this.failure.at - tolerance
      : clock.wall() - this.#records.slot.time + this.#plan.terms.ttl;
    return age <= oldest ? Math.max(0, age) : 0;
  }

  /**
   * The head start that the other servers get after `pause`. It is shortened if a retry would otherwise no longer fit
   * before the next run.
   */
  #headStartAfter(pause: number): number {
    const spare = this.timeToBegin - pause;
    return spare > 0 ? Math.min(this.#headStart, spare / 2) : this.#headStart;
  }

  get #headStart(): number {
    return Math.min(longestHeadStart, this.#plan.terms.ttl / 2) + standbyInterval(this.#plan);
  }
}
