/**
 * Refuses arguments and environment variables that are not UTF-8. Node.js replaces each invalid byte with U+FFFD. Two
 * different names could then mean the same lock, and the command could get the name of another file than the user wrote.
 */
import { UsageError } from '../open/errors.js';

/** Variables that a shell sets to its current directory and the like. Commands do not need them. */
const setByShells = new Set(['PWD', 'OLDPWD', '_']);

/** @throws UsageError for an argument or a variable with U+FFFD. A variable that shells set is deleted instead. */
export function refuseInvalidText(args: readonly string[], environment: NodeJS.ProcessEnv): void {
  const index = args.findIndex((argument) => argument.includes('\ufffd'));
  if (index >= 0) throw refusal(`argument ${index + 1}`);
  // `Object.keys` leaves out a variable whose name is invalid.
  for (const name of Object.getOwnPropertyNames(environment)) {
    if (!`${name}=${environment[name]}`.includes('\ufffd')) continue;
    if (!setByShells.has(name)) throw refusal(`the variable ${name}`);
    delete environment[name];
  }
}

/** The message does not show the value, which may be a password. */
function refusal(what: string): UsageError {
  return new UsageError(
    `${what} is not UTF-8, or contains U+FFFD, which stands for invalid bytes; correct it or remove it`,
  );
}
