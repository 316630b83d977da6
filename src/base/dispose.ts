/**
 * The symbol of the method that `await using` calls. Test runners such as Jest load modules in a context of node:vm,
 * which has no `Symbol.asyncDispose` before Node.js 24; there, the code of compilers (esbuild, Babel) looks for this
 * symbol.
 */
export const asyncDispose: typeof Symbol.asyncDispose =
  Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

/**
 * Returns the method that ends a store's watch. A custom store uses the global symbol, which may be missing, or may
 * have been defined after Dlock was loaded. Undefined if the store has returned something other than a watch.
 */
export function disposerOf(watch: AsyncDisposable): (() => PromiseLike<void>) | undefined {
  return (watch?.[asyncDispose] ?? watch?.[Symbol.asyncDispose])?.bind?.(watch);
}

/** Creates a watch that a custom store can wrap, and end by the global symbol, too. */
export function disposable(dispose: () => PromiseLike<void>): AsyncDisposable {
  return Object.assign({ [asyncDispose]: dispose }, { [Symbol.asyncDispose]: dispose });
}
