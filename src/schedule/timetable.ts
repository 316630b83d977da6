/** When the runs of a schedule are due. croner does all the calendar work. Times are milliseconds since the epoch. */
import { Cron, type CronOptions } from 'croner';
import { requirements } from '../base/arguments.js';
import { clock } from '../base/clock.js';
import { reasonOf } from '../base/errors.js';
import { shown } from '../base/shown.js';

/** One run of a schedule. */
export interface Slot {
  readonly time: number;
  /** When the following run is due. */
  readonly end: number;
  /** The time in UTC, to the second: `2026-11-24T05:00:00Z`. It is stored, so its form must never change. */
  readonly period: string;
}

export class Timetable {
  readonly #pattern: string;
  readonly #options: CronOptions;

  /** @throws TypeError or RangeError for an invalid pattern or time zone, and for a pattern that never fires. */
  constructor(owner: string, pattern: string, timeZone = 'UTC') {
    const must = requirements(owner);
    // croner reads text with a colon as a single date.
    const isPattern = typeof pattern === 'string' && !pattern.includes(':');
    must(TypeError, isPattern, 'The pattern', 'be a cron pattern such as "0 * * * *"', pattern);
    const isZone = typeof timeZone === 'string' && timeZone !== '';
    must(TypeError, isZone, 'timeZone', 'be a name such as "Europe/Berlin"', timeZone);
    this.#pattern = pattern;
    this.#options = {
      mode: '5-or-6-parts',
      // When the clocks change, `30 2,14 * * *` must run twice a day, too.
      fixedTimeRule: 'no-wildcard',
      ...(timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: timeZone }),
    };
    let first: number;
    try {
      first = this.after(clock.wall());
    } catch (cause) {
      const what = `${shown(pattern)} in the time zone ${shown(timeZone)}`;
      throw new RangeError(`Cannot schedule ${owner} for ${what}: ${reasonOf(cause)}`, { cause });
    }
    must(RangeError, first < Infinity, 'The pattern', 'match a date that exists', pattern);
  }

  /** When the first run after `time` is due. */
  after(time: number): number {
    return this.#cron().nextRun(new Date(time))?.getTime() ?? Infinity;
  }

  /** When the latest run was due. */
  latest(): number {
    const nextSecond = new Date((Math.floor(clock.wall() / 1_000) + 1) * 1_000);
    return this.#cron().previousRuns(1, nextSecond)[0]?.getTime() ?? -Infinity;
  }

  slotAt(time: number): Slot {
    return {
      time,
      end: this.after(time),
      period: new Date(time).toISOString().replace('.000', ''),
    };
  }

  /** Not kept: an instance is quick to create, but takes 80 kB. */
  #cron(): Cron {
    return new Cron(this.#pattern, { ...this.#options });
  }
}
