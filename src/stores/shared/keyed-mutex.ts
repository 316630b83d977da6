/** Runs the operations of this process on the same object one after another, since they would conflict. */

/** For each key, the last operation that is running or waiting. */
const last = new Map<unknown, Promise<unknown>>();

/** @param key identifies the object, such as a connection. */
export async function runExclusive<T>(key: unknown, operate: () => Promise<T>): Promise<T> {
  const operation = last.get(key)?.then(operate, operate) ?? operate();
  last.set(key, operation);
  try {
    return await operation;
  } finally {
    if (last.get(key) === operation) last.delete(key);
  }
}
