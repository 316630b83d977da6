/** Runs the operations of this process on the same object one after another, since they would conflict. */

/** Running and waiting operations, oldest first. An array, not a Map: `lease/local-locks.ts` says why. */
const pending: { readonly thing: unknown; readonly operation: Promise<unknown> }[] = [];

/** @param thing identifies the object, such as the path of a lock, or a connection. */
export async function runExclusive<T>(thing: unknown, operate: () => Promise<T>): Promise<T> {
  const before = pending.findLast((other) => other.thing === thing)?.operation;
  const operation = before ? before.then(operate, operate) : operate();
  const own = { thing, operation };
  pending.push(own);
  try {
    return await operation;
  } finally {
    pending.splice(pending.indexOf(own), 1);
  }
}
