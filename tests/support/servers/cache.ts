/** Keeps unpacked servers and their initial data between test runs. */
import { chmodSync, existsSync, lstatSync, mkdirSync, renameSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { temporaryDirectory } from './directories.js';

/** Root runs PostgreSQL as another user, who may have no access to the checkout or to TMPDIR. */
const cache = `/tmp/dlock-test-cache-${process.getuid?.()}`;

/** Resolves to a folder that `fill` has completed, in this process or in an earlier one. */
export async function cached(
  name: string,
  fill: (folder: string) => Promise<unknown>,
): Promise<string> {
  mkdirSync(cache, { recursive: true, mode: 0o755 });
  if (lstatSync(cache).uid !== process.getuid?.()) throw new Error(`another user owns ${cache}`);
  const folder = join(cache, name);
  if (existsSync(folder)) return folder;
  const draft = temporaryDirectory(cache);
  for (const each of [cache, draft]) chmodSync(each, 0o755);
  await fill(draft);
  try {
    renameSync(draft, folder);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

/** Like `cached`, for the initial data of a server. Copying it is several times faster than creating it. */
export async function initialData(
  program: string,
  create: (folder: string) => Promise<unknown>,
): Promise<string> {
  const { size, mtimeMs } = statSync(program);
  return cached(`${basename(program)}-${size}-${Math.round(mtimeMs)}`, create);
}
