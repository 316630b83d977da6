/** The keys that belong to a lock in Redis, beside prefix + name. */

/**
 * The key of a lock's fence: NUL + the lock's key.
 *
 * Both keys are in the same slot of a cluster: leading NULs change neither the hash tag nor the CRC16, which starts
 * from 0 (redis.io, "Cluster specification").
 *
 * The fence's key is never the key of a lock. The keys of callers' locks begin without a NUL, and the keys of Dlock's
 * own locks with exactly two. So the keys of fences begin with one NUL or three.
 */
export function fenceKey(key: string): string {
  return `\0${key}`;
}

/**
 * The keys of a lock's queue. Leading NULs keep them in the lock's slot of a cluster. They begin with four to seven
 * NULs, so they never equal the key of a lock or a fence, which begins with three at most.
 */
export function queueKeys(key: string): [queue: string, places: string] {
  return [`\0\0\0\0${key}`, `\0\0\0\0\0${key}`];
}

/**
 * The key of a shared lock's holders. Leading NULs keep it in the lock's slot of a cluster. It begins with eight NULs
 * or ten, so it never equals the key of a lock, a fence or a queue, which begins with seven at most.
 */
export function holdersKey(key: string): string {
  return `\0\0\0\0\0\0\0\0${key}`;
}
