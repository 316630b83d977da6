/** When the runs of a schedule are due. Times are milliseconds since the epoch. */
import { periodAt } from './format.js';

export interface Timetable {
  /** The pattern with its zone, or the interval. It is stored, so its form must never change. */
  readonly id: string;
  /** When the first run after `time` is due. */
  after(time: number): number;
  /** When the latest run was due at `time`, which may be that very moment. */
  latest(time: number): number;
  /**
   * Names the run at `time` by the local time of its pattern, such as `2026-11-24T09:00:00`. Servers with different zone
   * data agree on that name, but not on `time`. Undefined if the run needs no such name.
   */
  localTime?(time: number): string | undefined;
}

/** One run of a schedule. */
export interface Slot {
  readonly time: number;
  /** When the following run is due. */
  readonly end: number;
  /** The time in UTC, to the second: `2026-11-24T05:00:00Z`. It is stored, so its form must never change. */
  readonly period: string;
  /** True for a run by hand that is outside the timetable. */
  readonly isExtra?: boolean;
}

export function slotAt(timetable: Timetable, time: number): Slot {
  return { time, end: timetable.after(time), period: periodAt(time) };
}
