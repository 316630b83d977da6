/** Process warnings. In a file of its own, since stores need it without the events. */
import { DlockError } from './errors.js';
import { escaped, escapedMessage } from './escaped.js';

/**
 * Tells the operator about trouble that no caller hears of, by `process.emitWarning`.
 *
 * @param error what it adds to the message becomes the warning's `detail`. To have a `cause`, the warning would have
 * to be an Error, which Node.js refuses if it comes from a context of node:vm, as under Jest.
 */
export function warn(message: string, code: string, error?: unknown): void {
  const facts = error instanceof DlockError ? factsOf(error) : [];
  const detail = facts
    .filter((fact) => !message.includes(fact))
    .map(escapedMessage)
    .join('\n');
  // The message may quote the error of a job, whose lines stay.
  const text = message.split(/\r?\n/).map(escaped).join('\n');
  process.emitWarning(text, { type: 'DlockWarning', code, ...(detail && { detail }) });
}

/** Quotes only Dlock's own messages, which have no secrets. */
function factsOf({ message, cause, causeCode }: DlockError): string[] {
  const facts = cause instanceof DlockError ? [message, cause.message] : [message];
  return causeCode === undefined ? facts : [...facts, `The code of the cause is ${causeCode}`];
}

const given = new Set<string>();

/** Warns of a likely mistake in an argument, but not again for each call that repeats it. */
export function warnOnce(message: string, code: string): void {
  if (given.has(message) || given.size >= 100) return;
  given.add(message);
  warn(message, code);
}
