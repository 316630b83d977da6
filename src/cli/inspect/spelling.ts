/** Notices a period of `--once` that names the time of a scheduled run, but is spelt differently. */
import { shown } from '../../base/errors/shown.js';
import { attemptRecord, periodAt } from '../../schedule/format.js';

/** A date, and then as much of the time and of the zone as the user has typed. */
const timestamp =
  /^(\d{4})[-/]?(\d\d)[-/]?(\d\d)(?:[T _-]?(\d\d?)(?::?(\d\d)(?::?(\d\d)(?:\.0+)?)?)?)? ?(?:Z|UTC|([+-]\d\d):?(\d\d)?)?$/i;

/** How `schedule` would spell this period, if it is a time. Without a zone, the time is in UTC. */
export function scheduledSpelling(period: string): string | undefined {
  const fields = timestamp.exec(period.trim())?.slice(1);
  if (!fields) return undefined;
  const [year, month, day, hour = '0', minute = '00', second = '00'] = fields;
  const zone = `${fields[6] ?? '+00'}:${fields[7] ?? '00'}`;
  const time = Date.parse(
    `${year}-${month}-${day}T${hour.padStart(2, '0')}:${minute}:${second}${zone}`,
  );
  return Number.isNaN(time) ? undefined : periodAt(time);
}

/**
 * Resolves to a warning if `schedule` has begun a run for the time that `period` names, under another spelling.
 *
 * @param hasSucceeded whether the command has just done the work of that run.
 * @param exists tells whether the store has a record. Only `schedule` records attempts, so a crontab gets no warning.
 */
export async function spellingWarning(
  name: string,
  period: string,
  hasSucceeded: boolean,
  exists: (record: string) => Promise<boolean>,
): Promise<string | undefined> {
  const meant = scheduledSpelling(period);
  if (meant === undefined || meant === period) return undefined;
  if (!(await exists(attemptRecord(name, meant, 1, 'began')))) return undefined;
  const warning = `The period ${shown(period)} does not count as the scheduled run of that time, which is --once ${meant}`;
  if (!hasSucceeded) return warning;
  return `${warning}. To record that run as done without repeating its work, use that period with the command "true"`;
}
