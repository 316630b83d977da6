/** Times as text, such as `30s`: the one parser of the library and the command. */

/** A number of milliseconds, or text with a unit: `'500ms'`, `'30s'`, `'5m'`, `'1.5h'`, `'7 days'`, `'2w'`, `'1y'`. */
export type Duration = number | string;

/** The same options, but each time may also be text, such as `'30s'`. */
export type WithDurations<Options> = {
  [Name in keyof Options]: Name extends
    | 'ttl'
    | 'timeout'
    | 'wait'
    | 'minHold'
    | 'maxHold'
    | 'retain'
    ? Options[Name] | string
    : Options[Name];
};

/** The spellings of each unit, and its milliseconds. A year has 365.25 days. */
const units: readonly (readonly [RegExp, number])[] = [
  [/^(ms|msecs?|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  [/^(m|mins?|minutes?)$/i, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, 604_800_000],
  [/^(y|yrs?|years?)$/i, 31_557_600_000],
];

/** Whole milliseconds, or undefined if the text is not a duration. Only `0` needs no unit: `30` could mean seconds. */
export function parseDuration(text: string): number | undefined {
  if (text === '0') return 0;
  if (text.length > 100) return undefined;
  const [, amount, unit = ''] = /^(\d*\.?\d+) *([a-z]+)$/i.exec(text) ?? [];
  const length = units.find(([spellings]) => spellings.test(unit))?.[1];
  const ms = Math.round(Number(amount) * (length ?? NaN));
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** A warning for a valid duration that was probably meant otherwise: in systemd and Day.js, `M` is a month. */
export function durationWarning(option: string, text: string): string | undefined {
  if (!/[\d ]M$/.test(text)) return undefined;
  return `${option} ${text} is read as minutes, not months: write m for minutes, or 31d for a month`;
}
