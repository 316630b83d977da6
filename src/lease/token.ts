/** Tokens, which identify a holder to the store. */
import { randomBytes } from 'node:crypto';
import v8 from 'node:v8';
import { tokenMark } from '../base/token-format.js';

const tokenBytes = 14;
/**
 * For how many tokens random bits are generated at once, which is much faster. While a startup snapshot is being built,
 * only for one: the others would be the same in every process that starts from the snapshot.
 */
const batch = isInSnapshot() ? 1 : 128;
const digits = 2 * tokenBytes;
let drawn = '';
let used = 0;

/** 32 hexadecimal digits: 112 fresh random bits, followed by `tokenMark`. */
export function newToken(): string {
  if (used === drawn.length) {
    drawn = randomBytes(tokenBytes * batch).toString('hex');
    used = 0;
  }
  used += digits;
  return drawn.slice(used - digits, used) + tokenMark;
}

function isInSnapshot(): boolean {
  try {
    return v8.startupSnapshot.isBuildingSnapshot();
  } catch {
    return false; // Bun and Deno make none, and may lack the function, or throw in it.
  }
}
