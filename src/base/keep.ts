/**
 * `keep`, the sixth argument of `extend` in Dlock's own stores. It makes an extension harmless if the store carries it
 * out late or twice.
 *
 * It is not part of `LockStore`, and no other code may see it. A custom store may pass all its arguments on to a client,
 * and a wrapper or a subclass may change the ttl, which `keep` would override.
 */

/** Without `atLeast`, the extension sets the expiry, even to an earlier time. */
export interface Keep {
  /** Replaces the ttl: the lease expires in this many milliseconds, or when it would have, if that is later. */
  readonly atLeast?: number;
  /** Set by `adopt`, and by a release that leaves the lock taken for a while. */
  readonly purpose?: 'adopt' | 'release';
  /**
   * The fence of the adopted ticket. If the token holds the lock with a higher one, the lease has expired, and a late
   * attempt has taken the lock again. The store then answers false.
   */
  readonly fence?: number | undefined;
  /**
   * Memcached and etcd cannot compare expiries, so any write may undo a later extension. They call this after they have
   * read the lock. If it returns false, they write nothing, and only answer whether the token holds the lock.
   */
  readonly mayWrite?: () => boolean;
}

interface Store {
  readonly acquire: unknown;
  readonly acquireShared?: unknown;
  extend(...request: never[]): Promise<boolean>;
}

interface Marks {
  /** The marked function itself, so that a spy which copies or forwards properties does not count as marked. */
  readonly dlockFollowsKeep?: unknown;
  /** The methods whose fences that function can compare. */
  readonly dlockGrants?: Omit<Store, 'extend'>;
}

/** Marks `extend` of one of Dlock's stores, or of its prototype. Wrappers, overrides and spies lack the mark. */
export function markFollowsKeep({ extend, acquire, acquireShared }: Store): void {
  Object.defineProperties(extend, {
    dlockFollowsKeep: { value: extend },
    dlockGrants: { value: { acquire, acquireShared } },
  });
}

/** Calls `extend` with the arguments in `request`, and adds `keep` if that method is marked. */
export function extendKeeping(
  store: Store,
  request: readonly unknown[],
  keep: Keep | undefined,
): Promise<boolean> {
  const extend: Store['extend'] & Marks = store.extend;
  if (!keep || extend.dlockFollowsKeep !== extend) return Reflect.apply(extend, store, request);
  const [name, token, ttl, limit, owner] = request;
  // A subclass that overrides only `acquire` may return other fences than the store keeps.
  const { acquire, acquireShared } = extend.dlockGrants ?? store;
  const hasOwnFences = acquire === store.acquire && acquireShared === store.acquireShared;
  const kept = hasOwnFences ? keep : { ...keep, fence: undefined };
  return Reflect.apply(extend, store, [name, token, ttl, limit, owner, kept]);
}
