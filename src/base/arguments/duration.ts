/** Times as text, such as `30s`: the one parser of the library and the command. */
import type { TemporalValue } from './temporal.js';

/**
 * A number of milliseconds, a `Temporal.Duration`, or a string with units: `'500ms'`, `'30s'`, `'5m'`, `'1.5h'`,
 * `'1h30m'`, `'7 days'`, `'2w'`, `'1y'`. An option that accepts `Infinity` also accepts `'forever'`.
 */
export type Duration = number | string | TemporalValue<'Duration'>;

/** The type `Options`, in which each time may also be text, such as `'30s'`, or a `Temporal.Duration`. */
export type WithDurations<Options> = {
  [Name in keyof Options]: Name extends
    | 'ttl'
    | 'timeout'
    | 'wait'
    | 'minHold'
    | 'maxHold'
    | 'retain'
    ? Options[Name] | Duration
    : Options[Name];
};

export const weekMs = 604_800_000;

/** The spellings of each unit, and its milliseconds. A year has 365.25 days. */
const units: readonly (readonly [RegExp, number])[] = [
  [/^(ms|msecs?|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  [/^(m|mins?|minutes?)$/i, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, weekMs],
  [/^(y|yrs?|years?)$/i, 31_557_600_000],
];

/**
 * Whole milliseconds, or undefined if the text is not a duration. Only `0` needs no unit: `30` could mean seconds.
 * Larger units come first: in `1m 15d`, the `m` is probably meant as a month. Space around the text is ignored, since
 * a value from a file ends with a line break.
 */
export function parseDuration(padded: string): number | undefined {
  const text = padded.trim();
  if (text === '0') return 0;
  if (text.length > 100) return undefined;
  let sum = 0;
  let previousLength = Infinity;
  for (const part of text.split(/(?<=[a-z]) *(?=\d)/i)) {
    const [, amount, unit = ''] = /^(\d*\.?\d+) *([a-z]+)$/i.exec(part) ?? [];
    const length = units.find(([spellings]) => spellings.test(unit))?.[1];
    if (length === undefined || length >= previousLength) return undefined;
    sum += Number(amount) * length;
    previousLength = length;
  }
  const ms = Math.round(sum);
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** Whether a time means "no limit". */
export function isForever(time: Duration): boolean {
  return time === Infinity || (typeof time === 'string' && time.trim() === 'forever');
}

/** A warning for a valid duration that was probably meant otherwise: in systemd and Day.js, `M` is a month. */
export function durationWarning(option: string, text: string): string | undefined {
  if (!/[\d ]M(?![A-Za-z])/.test(text)) return undefined;
  return `${option} ${text} is read as minutes, not months: write m for minutes, or 31d for a month`;
}
