/** Process warnings. In a file of its own, since stores need it without the events. */

/** Tells the operator about trouble that no caller hears of, by `process.emitWarning`. */
export function warn(message: string, code: string): void {
  process.emitWarning(message, { type: 'DlockWarning', code });
}

const given = new Set<string>();

/** Warns of a likely mistake in an argument, but not again for each call that repeats it. */
export function warnOnce(message: string, code: string): void {
  if (given.has(message) || given.size >= 100) return;
  given.add(message);
  warn(message, code);
}
