/** What one server does from the moment a run is due: it runs the body, or stands by to take over. */
import { acquireInLine } from '../api/acquire.js';
import { isEcho } from '../api/lead.js';
import { doneMark, runOnce } from '../api/once.js';
import type { Run } from '../api/run.js';
import { onAbort } from '../base/abort.js';
import { Alarm } from '../base/alarm.js';
import { clock } from '../base/clock.js';
import { asyncDispose } from '../base/dispose.js';
import { LeaseLostError, reasonOf } from '../base/errors.js';
import { growingPauses } from '../base/pauses.js';
import type { HeldLease } from '../lease/lease.js';
import type { LockRequest } from '../lease/request.js';
import { dropListeners } from '../lease/signals.js';
import { sleepUnlessAborted } from '../waiting/sleep.js';
import type { Plan } from './plan.js';
import { missed, type RunOutcome, report, reportError } from './report.js';
import type { Slot } from './timetable.js';

/** A finished run is remembered for at least this many milliseconds, for servers whose clocks are behind. */
export const shortestRetain = 3_600_000;

interface Result {
  readonly outcome: RunOutcome;
  readonly error?: unknown;
}

export class Standby {
  /** The run. A later one replaces it if that becomes due before the body starts. */
  slot: Slot;
  /** When this server released the lock after a run that it has done and recorded. */
  soleHolderUntil = -Infinity;
  readonly #plan: Plan;
  readonly #stop: AbortSignal;

  constructor(plan: Plan, time: number, stop: AbortSignal) {
    this.#plan = plan;
    this.#stop = stop;
    this.slot = plan.timetable.slotAt(time);
  }

  /**
   * Stands by until the run needs this server no longer, and reports the outcome. Never rejects.
   *
   * @param punctualUntil if the first attempt is granted by this time, the body starts without a pause.
   */
  async attend(punctualUntil: number): Promise<void> {
    this.#skipToLatest();
    const { outcome, error } = await this.#standBy(punctualUntil);
    report(this.#plan, this.slot, outcome, error);
  }

  async #standBy(punctualUntil: number): Promise<Result> {
    const waitEnd = clock.monotonic() + this.#plan.terms.wait;
    const left = () => Math.min(waitEnd - clock.monotonic(), this.slot.end - clock.wall());
    const pauses = this.#pauses();
    for (let wait = 0; ; ) {
      let trouble: unknown;
      try {
        const result = await this.#attempt(wait, wait === 0 ? punctualUntil : -Infinity);
        if (result.outcome === 'lost') report(this.#plan, this.slot, 'lost', result.error);
        else if (result.outcome !== 'held') return result;
        trouble = result.error;
      } catch (error) {
        trouble = error;
      }
      if (trouble) await sleepUnlessAborted(Math.min(pauses.next().value, left() + 1), this.#stop);
      if (this.#stop.aborted) return { outcome: 'stopped' };
      wait = Math.ceil(left());
      if (wait <= 0) return this.#giveUp(trouble);
    }
  }

  async #giveUp(trouble: unknown): Promise<Result> {
    if (!trouble) {
      if (await this.#isDone().catch(() => false)) return { outcome: 'done' };
      if (clock.wall() < this.slot.end) return { outcome: 'held' };
    }
    const why = trouble ? reasonOf(trouble) : 'the lock was still held when the next run was due';
    return { outcome: 'missed', error: missed(this.#plan, this.slot, why, trouble) };
  }

  /** Rejects only if the body has not started. */
  async #attempt(wait: number, punctualUntil: number): Promise<Result> {
    // A signal of its own: on Node.js 20, a long-lived one grows with each signal that is derived from it.
    const recall = new AbortController();
    const terms = { ...this.#plan.terms, wait, maxHold: Infinity, signal: this.#stop };
    const lease = await acquireInLine(this.#plan, { ...terms, recall: recall.signal });
    if (!lease) return { outcome: 'held' };
    const stopListening = onAbort(this.#stop, () => recall.abort(this.#stop.reason));
    try {
      if (clock.wall() > punctualUntil) {
        this.#skipToLatest();
        if (await this.#isDone()) return { outcome: 'done' };
        // The store may have forgotten an earlier holder. Within a ttl, that holder's signal aborts, or it records its
        // run: the lock of the period is left free for that.
        await sleepUnlessAborted(terms.ttl, this.#stop, lease.lost);
        this.#stop.throwIfAborted();
        await lease.extend();
      }
      // Under the same lease. With a new lease and a new pause, a job that is due more often than the ttl would starve.
      this.#skipToLatest();
      return await this.#run(lease);
    } finally {
      stopListening();
      dropListeners(lease.signal);
      await lease[asyncDispose]();
    }
  }

  async #run(lease: HeldLease): Promise<Result> {
    const { body, terms, name } = this.#plan;
    const { time, period } = this.slot;
    const progress = { started: false, succeeded: false, recordsItself: false };
    const work = async (_: unknown, run: Run) => {
      this.#stop.throwIfAborted();
      const recordIn: Run['recordIn'] = (query) => {
        progress.recordsItself = true;
        return run.recordIn(query);
      };
      progress.started = true;
      await body(lease, { time: new Date(time), period, recordIn });
      if (progress.recordsItself) return;
      // A body that has read its signal may have returned early because of it.
      if (lease.isWatched || !lease.held) lease.signal.throwIfAborted();
      progress.succeeded = true;
    };
    const overrun = this.#watchForOverrun();
    try {
      const result = await runOnce(lease, this.#mark(), work, { ...terms, signal: this.#stop });
      if (result.ran) {
        this.soleHolderUntil = clock.wall();
        return { outcome: 'ran' };
      }
      if (result.reason === 'done') return { outcome: 'done' };
      throw new Error('another process still holds the period');
    } catch (error) {
      if (!progress.started) throw error;
      if (progress.succeeded)
        return { outcome: 'ran', error: (await this.#record()) ? undefined : error };
      const isInterrupted = lease.signal.aborted && isEcho(error, lease);
      if (this.#stop.aborted && isInterrupted) return { outcome: 'stopped' };
      const loss = lease.lost.reason ?? error;
      // A body that exceeded `maxHold` would probably do so again.
      const isLost =
        loss instanceof LeaseLostError && loss.lock === name && loss.reason !== 'max-hold';
      return { outcome: isLost ? 'lost' : 'failed', error: isInterrupted ? loss : error };
    } finally {
      overrun.cancel();
    }
  }

  /** Reports a body that has cost a whole run. If it hangs, no outcome ever will. */
  #watchForOverrun(): Alarm {
    const plan = this.#plan;
    const next = plan.timetable.slotAt(this.slot.end);
    const why = `the run of ${this.slot.period} has not ended`;
    const alarm = new Alarm(
      () => reportError(plan, missed(plan, next, why), next.period),
      'awaited',
    );
    alarm.setIn(next.end - clock.wall());
    return alarm;
  }

  /** Records a run that succeeded, without the lock. Tries until the next run is due, or the job is stopped. */
  async #record(): Promise<boolean> {
    const mark = this.#mark();
    for (const pauses = this.#pauses(); ; ) {
      // A failure is published as an event.
      const answer = await mark.acquire().catch(() => undefined);
      if (answer?.granted) return true;
      const left = this.slot.end - clock.wall();
      if (left <= 0 || this.#stop.aborted) return false;
      await sleepUnlessAborted(Math.min(pauses.next().value, left), this.#stop);
    }
  }

  #skipToLatest(): void {
    const { slot } = this;
    if (clock.wall() < slot.end) return;
    const { timetable } = this.#plan;
    this.slot = timetable.slotAt(Math.max(slot.end, timetable.latest()));
    const why = `it skips to the latest due run, ${this.slot.period}`;
    report(this.#plan, slot, 'missed', missed(this.#plan, slot, why));
  }

  /** Stores have no read, so this extends the mark, which only succeeds if it exists. */
  #isDone(): Promise<boolean> {
    const mark = this.#mark();
    return mark.extend(mark.ttl, mark.timeout, this.#stop);
  }

  #mark(): LockRequest {
    const { store, terms } = this.#plan;
    const { time, end, period } = this.slot;
    const retain = Math.max(2 * (end - time), shortestRetain);
    return doneMark(this.#plan, period, Math.min(retain, store.maxTtl ?? Infinity), terms.timeout);
  }

  /** Shorter than the pause before a takeover, so that a late record arrives before the body starts elsewhere. */
  #pauses(): Generator<number, never> {
    return growingPauses(1_000, Math.max(100, this.#plan.terms.ttl / 3));
  }
}
