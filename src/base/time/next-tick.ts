/** `process.nextTick`, taken when the library is loaded, so that a test's fake timers do not replace it. */

// From the global object: an import of `node:process` reads all of its properties, and reading `stderr` makes a pipe
// non-blocking for every process that shares it.
export const { nextTick } = process;

/**
 * Runs a callback that may be a user's. If it throws, the process gets an uncaught exception, and our own code goes on.
 */
export function callBack(callback: () => void): void {
  try {
    callback();
  } catch (error) {
    nextTick(() => {
      throw error;
    });
  }
}
