/** The id of a lock in a database, readable if possible. */
import { sha256 } from './sha256.js';

/**
 * Returns the name, or its hash if a database could not use it as a key: it is long, or has lone surrogates. A name
 * that looks like such a hash is hashed, too.
 */
export function readableId(name: string): string {
  const isPlain = name.length <= 200 && name.isWellFormed() && !name.startsWith('sha256=');
  return isPlain ? name : `sha256=${sha256(name)}`;
}
