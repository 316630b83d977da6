/**
 * Converts a time to the local time of a zone. A local time is given as the number of milliseconds at which a clock in
 * UTC would show the same date and time.
 */

/** No change of a zone's clocks is larger, and neither is the difference between two versions of its data. */
export const maxZoneShiftMs = 3 * 3_600_000;

const formats = new Map<string, Intl.DateTimeFormat>();

/** Undefined if the clocks have just been set back, and show this local time for the second time. */
export function firstLocalTime(time: number, timeZone: string): number | undefined {
  const offset = offsetAt(time, timeZone);
  const setBackBy = offsetAt(time - maxZoneShiftMs, timeZone) - offset;
  const isRepeated = setBackBy > 0 && offsetAt(time - setBackBy, timeZone) !== offset;
  return isRepeated ? undefined : time + offset;
}

/** By how many milliseconds the zone is ahead of UTC. Not by Temporal, which some builds of Node.js lack. */
function offsetAt(time: number, timeZone: string): number {
  const format =
    formats.get(timeZone) ??
    new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  formats.set(timeZone, format);
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(time)) ?? [];
  return (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
}
