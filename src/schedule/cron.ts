/** The timetable of a cron pattern. croner does all the calendar work. */
import { Cron, type CronOptions } from 'croner';
import { requirements } from '../base/arguments/arguments.js';
import { reasonOf } from '../base/errors/errors.js';
import { shown } from '../base/errors/shown.js';
import { clock } from '../base/time/clock.js';
import { adviceOn, patternWarning, warnOfMistake, zoneWarning } from './mistakes.js';
import type { Timetable } from './timetable.js';

/** @throws RangeError for an invalid pattern or time zone, and for a pattern that is never due. */
export function cronTimetable(job: string, pattern: string, timeZone: string): Timetable {
  const must = requirements(job);
  const zone = timeZone === 'UTC' ? timeZone : remembered(timeZone, () => fullNameOf(timeZone));
  must(RangeError, zone !== undefined, 'timeZone', 'be a name such as "Europe/Berlin"', timeZone);
  const timetable = new CronTimetable(pattern, timeZone);
  let first: number;
  try {
    first = timetable.after(clock.wall());
  } catch (cause) {
    const why = adviceOn(pattern) ?? reasonOf(cause);
    throw new RangeError(`Cannot schedule ${job} for ${shown(pattern)}: ${why}`, { cause });
  }
  must(RangeError, first < Infinity, 'The pattern', 'match a date that exists', pattern);
  warnOfMistake(patternWarning(pattern));
  warnOfMistake(zoneWarning(timeZone, `${zone}`));
  warnOfMistake(remembered('', cronerWarning));
  return timetable;
}

class CronTimetable implements Timetable {
  readonly id: string;
  readonly #pattern: string;
  readonly #timeZone: string;

  constructor(pattern: string, timeZone: string) {
    this.id = `${pattern.trim().split(/\s+/).join(' ')} ${timeZone}`;
    this.#pattern = pattern;
    this.#timeZone = timeZone;
  }

  after(time: number): number {
    const second = wholeSecond(time);
    const next = () => this.#cron().nextRun(new Date(second))?.getTime() ?? Infinity;
    return remembered(`${this.id} after ${second}`, next);
  }

  latest(time: number): number {
    const second = wholeSecond(time);
    return remembered(`${this.id} until ${second}`, () => {
      const cron = this.#cron();
      // croner 9 can only look forward.
      if (!cron.previousRuns) return this.#searchBack(second);
      return cron.previousRuns(1, new Date(second + 1_000))[0]?.getTime() ?? -Infinity;
    });
  }

  /**
   * Finds the latest run at `time`. Goes back in doubling steps until it has passed a run, and then forward in halving
   * steps.
   */
  #searchBack(time: number): number {
    let step = 1_000;
    while (this.after(time - step) > time) step *= 2;
    let before = time - step;
    for (; step >= 1_000; step /= 2) if (this.after(before + step) <= time) before += step;
    return this.after(before);
  }

  /** Creates a new `Cron` each time, since keeping an instance would take 80 kB. */
  #cron(): Cron {
    const zone: CronOptions =
      this.#timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: this.#timeZone };
    // When the clocks change, `30 2,14 * * *` must run twice a day, too.
    return new Cron(this.#pattern, { mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard', ...zone });
  }
}

function wholeSecond(time: number): number {
  return Math.floor(time / 1_000) * 1_000;
}

/** Undefined for a zone that does not exist. */
function fullNameOf(timeZone: string): string | undefined {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
}

function cronerWarning(): string | undefined {
  if ('fixedTimeRule' in new Cron('* * * * *').options) return undefined;
  return 'schedule needs croner 11 or later. With the version that is installed, servers may skip or repeat a run when DST begins or ends: npm install croner@11';
}

const answers = new Map<string, unknown>();

/**
 * Caches the answer to a question. An answer takes up to a millisecond, and thousands of schedules with the same
 * pattern ask at the same moment.
 */
function remembered<T>(question: string, answer: () => T): T {
  if (answers.size >= 1_000) answers.clear();
  if (!answers.has(question)) answers.set(question, answer());
  return answers.get(question) as T;
}
