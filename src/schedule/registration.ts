/**
 * A process that starts finds that the latest run has never begun. Either all servers were down at its due time, and it
 * must be caught up, or the job did not exist yet, and it must not. Only the store can tell which.
 *
 * So the first process that schedules a job registers it, with two markers in this order:
 *
 * 1. `before start`, for the latest due run: the job did not exist when that was due.
 * 2. `scheduled with`, for the timetable: the job exists from now on.
 *
 * A later process that finds the second marker therefore also finds the first, for as long as that run matters.
 *
 * Not handled: if the store loses only the first marker, a later process takes that run for a missed one.
 */
import { clock } from '../base/time/clock.js';
import { throughBacklog } from './backlog.js';
import { historyLife, scheduledRecord } from './format.js';
import type { Plan } from './plan.js';
import { exists, hasSucceeded, type RunRecords, recordOf } from './records.js';

export class Registration {
  readonly #plan: Plan;
  readonly #previous: RunRecords;
  readonly #latest: () => RunRecords;
  #existed: boolean | undefined;
  /** When to register the job again, by the wall clock. */
  #renewAt = Infinity;

  /**
   * @param previous the latest run that was due when this process scheduled the job.
   * @param latest returns the run that is the latest now.
   */
  constructor(plan: Plan, previous: RunRecords, latest: () => RunRecords) {
    this.#plan = plan;
    this.#previous = previous;
    this.#latest = latest;
  }

  /** Resolves to whether the job existed when the previous run was due. Registers the job if it is new. */
  async existed(): Promise<boolean> {
    this.#existed ??= await this.#register();
    return this.#existed;
  }

  /**
   * Retries a registration that has failed, and renews one before it expires. Otherwise a job that is due only once a
   * year, or once a month on Memcached, would count as new at its due time.
   */
  renewIfDue(): void {
    if (clock.wall() < this.#renewAt) return;
    this.#renewAt = Infinity;
    this.#plan.shutdown.track(throughBacklog(this.#plan, () => this.#register()));
  }

  async #register(): Promise<boolean> {
    try {
      const existed = await this.#readOrWrite();
      this.#renewAt = clock.wall() + historyLife(this.#plan.store) / 2;
      return existed;
    } catch (error) {
      this.#renewAt = -Infinity;
      throw error;
    }
  }

  /** Reading a marker also renews it. A stop cancels each request, so that it does not wait for a silent store. */
  async #readOrWrite(): Promise<boolean> {
    const plan = this.#plan;
    const name = scheduledRecord(plan.name, plan.timetable.id);
    const scheduled = recordOf(plan, name, historyLife(plan.store));
    if (await exists(plan, scheduled)) return !(await this.#previous.predatesJob());
    // A success shows as well that the job exists, and format 6 has no other sign of that.
    if (await hasSucceeded(plan)) return true;
    // Not the previous run: if the markers are missing at a renewal, the store has also forgotten that later runs are done.
    await this.#latest().writePredatesJob();
    await scheduled.write(plan.shutdown.stopping);
    return false;
  }
}
