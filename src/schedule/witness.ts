/**
 * Shows that a store has kept its locks since a due time. A job that gets its lock late usually pauses for one ttl,
 * since the store may have forgotten an earlier holder. With thousands of jobs, most get their locks late. They need no
 * pause if two things hold:
 *
 * - The store has answered in every second since the due time, so no node has failed over.
 * - It still has the witness, a record from before the due time, so it has not restarted empty between two answers.
 *
 * So if a task of the backlog fails or is slow, the remaining jobs pause. The witness cannot notice these losses:
 *
 * - The store loses only some keys, as through eviction, or when another node of a cluster restarts empty.
 * - The store fails over or restarts within a second, to data that has the record but lacks newer locks.
 * - The store loses its data before the record is written, or before a grant in the first second.
 */
import { randomUUID } from 'node:crypto';
import { recordLock } from '../base/arguments/names.js';
import { clock } from '../base/time/clock.js';
import { StoreRecord } from '../claim/record.js';
import type { Plan } from './plan.js';

/** A store that answers within this many milliseconds has had no time for a failover. */
export const tolerance = 1_000;

const recordLife = 3_600_000;

/** Tracks until when a store may have lost locks unnoticed. All times are by the wall clock, as due times are. */
export class Witness {
  #record: StoreRecord | undefined;
  /** Until when the store may have lost data unnoticed. */
  #doubtUntil = -Infinity;
  #lastTaskAt = -Infinity;
  #renewal = Promise.resolve();
  #nextRenewal: Promise<void> | undefined;

  /** Notes that a task of the backlog has ended, and whether the store answered in time. */
  noteTask(isInTime: boolean): void {
    const time = clock.wall();
    if (!isInTime) this.#doubt(time);
    // After an idle time or a suspension, only the last second is accounted for.
    else if (time - this.#lastTaskAt > tolerance) this.#doubt(time - tolerance);
    this.#lastTaskAt = time;
  }

  /** Whether a lock that has just been granted needs no pause, if it was free at `time`. */
  async vouchesFor(plan: Plan, time: number): Promise<boolean> {
    if (clock.wall() <= time + tolerance) return true;
    if (!this.#record || this.#doubtUntil >= time) return false;
    await this.renew(plan);
    return this.#doubtUntil < time;
  }

  /**
   * Extends the witness record, or writes a new one if it is gone. Never rejects. Callers share a request, but only one
   * that is sent after their call.
   */
  renew(plan: Plan): Promise<void> {
    this.#nextRenewal ??= this.#renewal.then(() => {
      this.#nextRenewal = undefined;
      this.#renewal = this.#extendOrReplace(plan);
      return this.#renewal;
    });
    return this.#nextRenewal;
  }

  async #extendOrReplace({ store, session, name, terms: { timeout } }: Plan): Promise<void> {
    const ttl = Math.min(recordLife, store.maxTtl ?? Infinity);
    try {
      if (await this.#record?.extend(ttl)) return;
      this.#record = undefined;
      const lock = { session, name: recordLock(name, 'backlog', randomUUID()) };
      const record = new StoreRecord(lock, ttl, timeout);
      await record.write();
      this.#record = record;
    } catch {
      // The request has published its failure as the event `store-error`.
    }
    this.#doubt(clock.wall());
  }

  #doubt(until: number): void {
    // The clock may have been far ahead, and corrected since.
    this.#doubtUntil = Math.min(Math.max(this.#doubtUntil, until), clock.wall());
  }
}
