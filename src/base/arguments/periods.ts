/** Notices the usual mistakes in naming a period of `once`, which would otherwise skip or repeat runs in silence. */

import { shown } from '../errors/shown.js';
import { parseDuration } from './duration.js';

const frequency = /^@?(hourly|daily|nightly|midnight|weekly|monthly|yearly|annually)$|^@?every\s/i;
/** Five to seven fields, of which the first two have no letters. */
const cronFields = /^([\d*?,/-]+\s+){2}([\w*?,/#-]+\s+){2,4}[\w*?,/#-]+$/;

/** A warning if the period looks like a mistake. `retain` is undefined unless the caller has set it. */
export function periodWarning(period: string, retain?: number): string | undefined {
  if (isInterval(period)) {
    return `The period ${shown(period)} is only a label, not a schedule: after one run, all others are skipped until retain ends. Name each run by its time, such as 2026-11-24T05`;
  }
  if (retain === undefined && /^20\d\d-(0[1-9]|1[0-2]|W\d\d|Q[1-4])$/.test(period)) {
    return `The period ${shown(period)} is remembered for only 24 hours, and can then run again. Set retain to more than its length`;
  }
  return undefined;
}

function isInterval(period: string): boolean {
  // A longer number with a letter, such as 481516d, is more likely an id.
  if (parseDuration(period)) return !/^\d{4,}d$/i.test(period);
  return frequency.test(period) || (period.includes('*') && cronFields.test(period));
}
