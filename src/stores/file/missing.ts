/** Operations on files that another process may have deleted in the meantime. */
import { access, rm } from 'node:fs/promises';
import { join } from 'node:path';

/** Resolves to undefined if the file or directory does not exist. */
export async function unlessMissing<T>(operation: Promise<T>): Promise<T | undefined> {
  try {
    return await operation;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

export async function exists(file: string): Promise<boolean> {
  return (await unlessMissing(access(file).then(() => true))) ?? false;
}

/** Deletes files of a directory, and ignores failures. A later sweep deletes the files that remain. */
export async function removeFiles(directory: string, files: readonly string[]): Promise<void> {
  await Promise.allSettled(files.map((file) => rm(join(directory, file), { force: true })));
}
