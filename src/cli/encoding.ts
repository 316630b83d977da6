/**
 * Refuses arguments and environment variables that are not UTF-8. Node.js replaces each invalid byte by U+FFFD, or
 * drops the variable. Two different names could then mean the same lock, and the command could get the name of
 * another file than the user wrote.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { UsageError } from '../open/errors.js';

/** The original bytes, or the decoded text on systems that do not show the bytes. */
type Original = Buffer | string;

/**
 * Checks that all arguments and variables are UTF-8. Deletes an invalid variable that shells set, such as PWD.
 *
 * @throws UsageError for any other invalid variable, and for an invalid argument.
 */
export function refuseInvalidText(): void {
  const args = process.argv.slice(2);
  const words: Original[] = bytesOf('cmdline')?.slice(-args.length) ?? args;
  const index = words.findIndex(isInvalid);
  if (index >= 0) throw refusal(`argument ${index + 1}`, words[index]);

  const decoded = Object.entries(process.env).map((entry) => entry.join('='));
  const variables: Original[] = bytesOf('environ') ?? decoded;
  for (const variable of variables.filter(isInvalid)) {
    const [name = ''] = String(variable).split('=');
    if (!setByShells.has(name)) throw refusal(`the variable ${name}`, variable);
    delete process.env[name];
  }
}

/** Variables that a shell sets to its current directory and the like. Commands do not need them. */
const setByShells = new Set(['PWD', 'OLDPWD', '_']);

/** In decoded text, U+FFFD may stand for an invalid byte or for itself. Only the bytes tell which. */
function isInvalid(original: Original): boolean {
  return typeof original === 'string' ? original.includes('\ufffd') : !isUtf8(original);
}

/** The original bytes of each argument or variable of this process. Undefined without the /proc of Linux. */
function bytesOf(file: 'cmdline' | 'environ'): Buffer[] | undefined {
  try {
    const text = readFileSync(`/proc/self/${file}`, 'latin1');
    return text
      .split('\0')
      .slice(0, -1)
      .map((each) => Buffer.from(each, 'latin1'));
  } catch {
    return undefined;
  }
}

/** The message does not show the value, which may be a password. */
function refusal(what: string, original: Original | undefined): UsageError {
  const reason =
    typeof original === 'string'
      ? 'holds U+FFFD, which Node.js also puts in place of invalid bytes'
      : 'is not UTF-8';
  return new UsageError(`${what} ${reason}; dlock could not pass it on unchanged`);
}
