/** Hashes names for stores with limited keys. */
import { hash } from 'node:crypto';

/** Returns 64 hexadecimal digits. They need no quotes, and no collation treats two hashes as equal. */
export function sha256(text: string): string {
  return hash('sha256', text);
}
