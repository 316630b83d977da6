/** The options that all stores share, and the checks in the constructors. */

import { checkOptions, readTime, requirements } from '../../base/arguments/arguments.js';
import { defaults } from '../../base/arguments/defaults.js';
import type { WithDurations } from '../../base/arguments/duration.js';
import { checkLength } from '../../base/arguments/lengths.js';
import { longestTimer } from '../../base/time/clock.js';

/** The options of every store. */
export interface StoreOptions {
  /** Time to live of a lease that specifies none, in milliseconds. Default: 30 000, or the store's limit. */
  ttl?: number | undefined;
  /** The longest wait for one answer, in milliseconds: at most 2 147 483 647. Default: 5 000. */
  timeout?: number | undefined;
  /**
   * What `dlock --status` shows as the holder of this store's leases: at most 100 characters. False or empty: the store
   * records nothing. Default: the host name and the process id.
   */
  owner?: string | boolean | undefined;
}

/** The options of a store whose keys have a prefix. */
export interface KeyedStoreOptions extends StoreOptions {
  /** What every key of this store begins with; may be empty. Default: `dlock:`. */
  prefix?: string | undefined;
}

/**
 * The prefixes that stores with UTF-8 keys accept. A lone surrogate has no encoding in UTF-8, so two prefixes could
 * become the same. Keys that begin with NUL are reserved for Dlock.
 */
export const textPrefixes = {
  allowed: /^(?!\0)\P{Cs}*$/u,
  rule: 'be well-formed Unicode and not begin with NUL',
};

/** What a kind of store supports. */
export interface Limits {
  readonly maxTtl?: number | undefined;
  /** The allowed prefixes, and that rule in words for the error message. Absent if the store has no prefix. */
  readonly prefix?: { readonly allowed: RegExp; readonly rule: string };
  /** Further options of the store, which it checks itself. */
  readonly others?: readonly string[];
}

/**
 * Checks the options of a store, and adds the defaults.
 *
 * @param store the name of its class, for messages.
 * @throws TypeError for an unknown option, or one of the wrong type.
 * @throws RangeError for a time or a prefix outside the limits.
 */
export function readOptions(
  store: string,
  options: WithDurations<KeyedStoreOptions> = {},
  { maxTtl = Number.MAX_SAFE_INTEGER, prefix: prefixes, others = [] }: Limits = {},
): { prefix: string; ttl: number; timeout: number; owner: string | boolean } {
  const known = [...(prefixes ? ['prefix'] : []), 'ttl', 'timeout', 'owner', ...others];
  checkOptions(store, options, known);
  const { prefix = defaults.prefix, timeout = defaults.timeout, owner = true } = options;
  const { ttl = Math.min(defaults.ttl, maxTtl) } = options;
  const times = {
    ttl: readTime(store, 'ttl', ttl, 1, maxTtl),
    timeout: readTime(store, 'timeout', timeout, 1, longestTimer),
  };
  const must = requirements(store);
  must(TypeError, typeof prefix === 'string', 'prefix', 'be a string', prefix);
  checkLength(`prefix of ${store}`, prefix);
  must(RangeError, prefixes?.allowed.test(prefix) ?? true, 'prefix', `${prefixes?.rule}`, prefix);
  must(
    TypeError,
    ['string', 'boolean'].includes(typeof owner),
    'owner',
    'be a string, or false',
    owner,
  );
  must(RangeError, `${owner}`.length <= 100, 'owner', 'have at most 100 characters', owner);
  return { prefix, owner, ...times };
}

/** Reads a boolean option whose default is false. @throws TypeError for another type, such as the string `'false'`. */
export function readFlag<Name extends string>(
  store: string,
  options: { readonly [Key in Name]?: boolean | undefined } | undefined,
  name: Name,
): boolean {
  const { [name]: value = false } = options ?? ({} as Record<Name, undefined>);
  requirements(store)(TypeError, typeof value === 'boolean', name, 'be a boolean', value);
  return value;
}
