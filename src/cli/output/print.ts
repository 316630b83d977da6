/** Writes to stdout, which only the help, the version, `--status` and `--check` use. */
import { escaped } from '../../base/errors/escaped.js';

/** Resolves when the text is written, or when the reader has closed the pipe, as `head` does. */
export function print(text: string, stdout = process.stdout): Promise<void> {
  return new Promise((resolve) => {
    stdout.on('error', () => resolve());
    stdout.write(text, () => resolve());
  });
}

/** One line of JSON. `JSON.stringify` alone leaves DEL and the control characters beyond ASCII unescaped. */
export function jsonOf(value: object): string {
  return `${escaped(JSON.stringify(value))}\n`;
}
