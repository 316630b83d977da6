/** Writes to stdout, which only the help, the version and `--status` use. */

/** Also resolves if the reader has gone, as `head` does. */
export function print(text: string, stdout = process.stdout): Promise<void> {
  return new Promise((resolve) => {
    stdout.on('error', () => resolve());
    stdout.write(text, () => resolve());
  });
}
