/** The labels of the periods of `once`: for how long they are remembered, and which of them can only be mistakes. */

import { shown } from '../errors/shown.js';
import { defaults } from './defaults.js';

/** A longer label is an id. The limit also keeps the patterns below fast. */
const longestLabel = 200;

const day = 86_400_000;

/** The parts of a date. A colon is no separator, since it usually sets an id apart. */
const year = '(?<![0-9])20[0-9]{2}';
const month = '(0?[1-9]|1[0-2])';
const twoDigitMonth = '(0[1-9]|1[0-2])';
const dayOfMonth = '(0?[1-9]|[12][0-9]|3[01])(?![0-9])';
const dash = '[^a-z0-9:]{1,2}';
const wordEnd = '(?![a-z0-9])';
const date = `(${year}(${dash}${dayOfMonth}){2}|${year}${twoDigitMonth}[0-3][0-9]|(${dayOfMonth}[-/.]){2}${year})`;

const pattern = (...forms: string[]) => new RegExp(forms.join('|'), 'iu');

/** Such as `2026-11-24T05` or `11/24/2026, 5:00`. */
const timeOfDay = pattern(`${date}T[0-9]`, `${year},? [0-9]{1,2}:[0-9]{2}`, `${date} [0-9]{2}`);

/** The usual ways to write a unit that is longer than a day, each with a time that is somewhat longer. The first match counts. */
const calendar: readonly (readonly [label: RegExp, retain: number])[] = [
  // 2026-Q4, Q4 2026
  [pattern(`${year}(${dash})?Q[1-4]${wordEnd}`, `Q[1-4]${dash}${year}${wordEnd}`), 93 * day],
  // 2026-11, 202611. A further number is a day only after the same separator, or after a letter, as in 11月24日.
  [
    pattern(
      `${year}(?<dash>${dash})${month}${wordEnd}(?!(\\k<dash>|\\p{L} ?)${dayOfMonth})`,
      `${year}${twoDigitMonth}${wordEnd}`,
    ),
    32 * day,
  ],
  // 2026-W48
  [pattern(`${year}(${dash})?W[0-9]{1,2}${wordEnd}`), 8 * day],
  // FY2026, 2026, 2026-H2, 11/2026, 2026-27. Beside a longer number, a bare year is more likely a part of an id.
  [
    pattern(
      `(?<![a-z])FY(${dash})?${year}(?![0-9])`,
      `^\\D*(\\d\\d?\\D+)?(?<![a-z])Y?${year}(H[12])?([^a-z\\d]\\D*(\\d\\d?\\D*)?)?$`,
    ),
    367 * day,
  ],
];

function retainFor(label: string): number {
  if (label.length > longestLabel || timeOfDay.test(label)) return defaults.retain;
  // An id before a colon may hide the date, or look like a shorter period.
  const readings = [label, label.slice(label.lastIndexOf(':') + 1)];
  const times = readings.map((text) => calendar.find(([form]) => form.test(text))?.[1] ?? 0);
  return Math.max(defaults.retain, ...times);
}

/** Beside other digits, what looks like a month may be an hour, as in `24-11-2026_05`. */
const certainMonthOrQuarter = /^\D*(20\d\d-(0[1-9]|1[0-2])|20\d\d\D?Q[1-4]|Q[1-4]\D?20\d\d)\D*$/i;

/**
 * The default of `retain`, in milliseconds. It outlasts a period that is named by the calendar, even with other words
 * before or after the date.
 *
 * @throws RangeError if the store cannot remember a month or a quarter until it is over.
 */
export function defaultRetain(period: string, maxTtl = Infinity): number {
  const retain = retainFor(period);
  if (retain <= maxTtl || !certainMonthOrQuarter.test(period)) return Math.min(retain, maxTtl);
  throw new RangeError(
    `The period ${shown(period)} could run twice, since this store remembers it for at most ${Math.round(maxTtl / day)} days: use another store, or set a shorter retain if the job only starts early in the period`,
  );
}

/**
 * A year at the start of a number, or at the end of a date such as 24112026. Mocked clocks begin around 1970. A number
 * such as 20828 counts the days since then: it would be accepted today, and refused from day 21000 on.
 */
const anyYear = /(?<!\d)(?!20[7-9]\d\d(?!\d))(\d{4}(?=\d{4}(?!\d)))?(1969|1970|20\d\d)/;

/**
 * The usual spellings of a schedule, which are refused even with `retain`. Without it, the others are refused since they
 * have no year. These patterns leave out text that could also be an id: `123456d` is a hash of git.
 */
const schedules = [
  /^@?(hourly|daily|nightly|midnight|weekly|monthly|quarterly|yearly|annually)$|^@every\s/i,
  /^([1-9]\d?[dwy]|[1-9]\d{0,2}(ms|[smh])|[1-9]\d{0,3}00m?s)$/,
  // A cron pattern: five to seven fields, of which the first two have no letters.
  /^(?=.*\*)([\d*?,/-]+\s+){2}([\w*?,/#-]+\s+){2,4}[\w*?,/#-]+$/,
];

/** A command, a variable or a format that no shell, template or `date` has replaced. */
const unexpanded = [
  /\$\(.+\)|\$\{.+\}|\{\{.+\}\}|`date\b.*`/,
  // After other text, a single word may be data, as in `invoice-17:$USD`. Beside a date or a timestamp, so may `$BTC_USD`.
  /^\$[A-Z_]{2,20}$|^(?!.*(20\d\d|\d{6}))(.*[-_:/. ])?\$[A-Z]+(_[A-Z]+)+$/,
  /(^|[-_:/. ])\$(date|time|datetime|timestamp|now|period|hour|day|today|yesterday|week|month|year)([-_:/. ]\D{1,20})?$/i,
  /%(date|time)%/i,
  /(^|[-+ ])(\\?%[A-Za-z][-_:/. T]?)+$/,
];

/** What JavaScript makes of a value that is missing, or is not a string. `fix-undefined-id` is a branch. */
const missingValues = [
  /\[object \w+\]|Invalid [Dd]ate/,
  /^([A-Za-z]+[-_:/. ])?(\d+[-_:/. T])*(undefined|NaN)([-_:/. T](\d+|undefined|NaN))*$/,
];

const mistakes: readonly (readonly [labels: readonly RegExp[], reason: string])[] = [
  [schedules, 'is a schedule, but must name one run: pass its time, such as 2026-11-24T05'],
  [unexpanded, 'was not expanded: let a shell or your template fill in the time of the run'],
  [missingValues, 'contains a missing or invalid value: check the code that builds it'],
];

/**
 * Why the period is refused, and the remedy.
 *
 * A label without a year is either an interval or an id. With an interval, all runs would have the same period, and only
 * the first would run. For an id, no default of `retain` is right: a webhook can come again for days.
 *
 * @param option how the caller spells the option `retain`.
 */
export function periodMistake(
  period: string,
  hasRetain: boolean,
  option = 'retain',
): string | undefined {
  const label = period.trim();
  const matches = (form: RegExp) => label.length <= longestLabel && form.test(label);
  const reason = mistakes.find(([forms]) => forms.some(matches))?.[1];
  if (reason || hasRetain || anyYear.test(label)) return reason;
  return `has no four-digit year. If the job recurs, pass the time of this run, such as 2026-11-24T05, and not its interval. If this is an id, set ${option} to how long it must be remembered, such as 7d`;
}
