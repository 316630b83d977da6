const none = Object.freeze({});

/** The `StoreInternals` of a store. Empty for a custom store, and behind a wrapper that does not pass them on. */
export function internalsOf<Internals extends object>(store: {
  readonly dlockInternals?: Internals | undefined;
}): Partial<Internals> {
  const { dlockInternals } = store;
  // A mock or a Proxy may return a function for any property.
  return (typeof dlockInternals === 'object' && dlockInternals) || none;
}
