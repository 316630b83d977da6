/** The limits on the length of text. 50 MB is surely a mistake, and would keep a process or a server busy for seconds. */

/** The longest name or period, in characters. */
export const longestName = 1_000_000;

/** The longest prefix, URL, path, pattern or other setting, in characters. */
const longestSetting = 100_000;

/**
 * Call it before anything reads the text. It ignores values of other types.
 *
 * @throws RangeError, whose message leaves the text out, since that may have a password.
 */
export function checkLength(subject: string, text: unknown, most = longestSetting): void {
  if (typeof text !== 'string' || text.length <= most) return;
  throw new RangeError(`${subject} must have at most ${most} characters, not ${text.length}`);
}
