/**
 * Refuses arguments and environment variables that are not UTF-8. Node.js replaces each invalid byte with U+FFFD. Two
 * different names could then mean the same lock, and the command could get the name of another file than the user wrote.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { UsageError } from '../open/errors.js';

/** Variables that a shell sets to its current directory and the like. Commands do not need them. */
const setByShells = new Set(['PWD', 'OLDPWD', '_']);

/**
 * @throws UsageError for an argument with U+FFFD, and for an invalid variable. A variable that shells set is deleted
 * instead.
 */
export function refuseInvalidText(args: readonly string[]): void {
  const index = args.findIndex((argument) => argument.includes('\ufffd'));
  if (index >= 0) throw refusal(`argument ${index + 1}`);
  for (const variable of invalidVariables()) {
    const [name = ''] = variable.split('=');
    if (!setByShells.has(name)) throw refusal(`the variable ${name}`);
    delete process.env[name];
  }
}

/**
 * Checks the original bytes, which only Linux shows. `process.env` is not enough: Deno leaves an invalid variable out,
 * and a valid one that the user does not control, such as a commit message in CI, may contain U+FFFD.
 */
function invalidVariables(): string[] {
  try {
    const variables = readFileSync('/proc/self/environ', 'latin1').split('\0');
    return variables
      .map((variable) => Buffer.from(variable, 'latin1'))
      .filter((bytes) => !isUtf8(bytes))
      .map(String);
  } catch {
    const variables = Object.entries(process.env).map((entry) => entry.join('='));
    return variables.filter((variable) => variable.includes('\ufffd'));
  }
}

/** The message does not show the value, which may be a password. */
function refusal(what: string): UsageError {
  return new UsageError(
    `${what} is not UTF-8, or contains U+FFFD, which stands for invalid bytes; correct it or remove it`,
  );
}
