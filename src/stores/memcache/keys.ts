/** The keys of a lock, its queue and its owner in Memcached. */
import { sha256 } from '../shared/sha256.js';

const maxKeyLength = 250;

/** The longest prefix leaves room for a SHA-256 (64 digits) in a key. */
export const prefixes = {
  allowed: /^[!-~]{0,186}$/,
  rule: 'be at most 186 printable ASCII characters without spaces',
};

/**
 * Names such as `constructor`. The client looks up replies in a plain object, and would find these on its prototype.
 */
const inherited: ReadonlySet<string> = new Set(Object.getOwnPropertyNames(Object.prototype));

/**
 * Returns prefix + name if Memcached allows that as a key: at most 250 bytes, no spaces, no control characters
 * (protocol.txt, "Keys"). Otherwise returns prefix + the SHA-256 of the name. A name is also hashed if it looks like a
 * SHA-256 itself, or if its key would be a property of every object, such as `constructor`.
 */
export function lockKey(prefix: string, name: string): string {
  const key = prefix + name;
  const plain = /^[!-~]+$/.test(key) && key.length <= maxKeyLength && !inherited.has(key);
  if (plain && !/^[0-9a-f]{64}$/.test(name)) return key;
  return prefix + sha256(name);
}

/** Returns the key of a lease's owner, by the id of its token. It has two pilcrows, so no queue has the same key. */
export function ownerKey(prefix: string, id: string): string {
  return `${prefix}\u00b6\u00b6${id}`;
}

/**
 * Returns the key of the queue for the lock with the key `lock`. It contains a pilcrow: the keys of locks are ASCII, so
 * no lock has the same key. The pilcrow is two bytes in UTF-8, so a hashed name drops two digits to fit.
 */
export function queueKey(prefix: string, lock: string): string {
  const name = lock.slice(prefix.length);
  const isShort = lock.length + 2 <= maxKeyLength;
  return `${prefix}\u00b6${isShort ? name : sha256(name).slice(2)}`;
}
