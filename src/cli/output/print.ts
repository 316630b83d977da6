/** Writes to stdout, which only the help, the version and `--status` use. */

/** Resolves when the text is written, or when the reader has closed the pipe, as `head` does. */
export function print(text: string, stdout = process.stdout): Promise<void> {
  return new Promise((resolve) => {
    stdout.on('error', () => resolve());
    stdout.write(text, () => resolve());
  });
}
