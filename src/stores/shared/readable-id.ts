/** The id of a lock in a database, readable if possible. */
import { sha256 } from './sha256.js';

/** Returns the name itself if possible. Databases store no lone surrogates, and no long texts in a key. */
export function readableId(name: string): string {
  const isPlain = name.length <= 200 && name.isWellFormed() && !name.startsWith('sha256=');
  return isPlain ? name : `sha256=${sha256(name)}`;
}
