/** The options of `openStore`. */
import type { WithDurations } from '../base/arguments/duration.js';
import { type KeyedStoreOptions, readOptions } from '../stores/shared/options.js';
import { UsageError } from './errors.js';
import { checkChoices, type StoreUrl } from './url.js';

/**
 * Options of `openStore`. Only Redis, Memcached, PostgreSQL and etcd take a `prefix`. The URL can name it instead, as
 * in `redis://host?prefix=shop:`.
 */
export interface OpenStoreOptions extends WithDurations<KeyedStoreOptions> {
  /** Whether to create a missing table in PostgreSQL and MySQL, and the index in MongoDB. Default: true. */
  createTable?: boolean | undefined;
  /**
   * How many connections the pool for PostgreSQL or MySQL may open under load: at least 2. Other stores ignore it.
   * Default: 10.
   */
  maxConnections?: number | undefined;
  /**
   * Whether to take locks on a Redis or Memcached that evicts keys when its memory is full. A lock can then get two holders. The
   * URL can say so instead, as in `redis://host?allowEviction=true`. Other stores ignore it. Default: false.
   */
  allowEviction?: boolean | undefined;
}

/**
 * The store's time limit in milliseconds, for a pool that is created before its store.
 *
 * @throws TypeError or RangeError.
 */
export function timeoutOf({ timeout }: OpenStoreOptions): number {
  return readOptions('openStore', { timeout }).timeout;
}

/** Whether the option or the URL allows eviction. @throws UsageError. */
export function allowsEviction(
  { scheme, parameters }: StoreUrl,
  options: OpenStoreOptions,
): boolean {
  const allowEviction = parameters.allowEviction?.toLowerCase();
  const choices = { allowEviction: ['true', 'false'] };
  checkChoices({ allowEviction }, choices, (name) => `the ${name} of a ${scheme}:// URL`);
  return allowEviction === 'true' || options.allowEviction === true;
}

/** @param instead what keeps the locks of two applications apart in this store. */
export function refusePrefix(prefix: string | undefined, store: string, instead: string): void {
  if (prefix === undefined) return;
  throw new UsageError(`${store} takes no prefix; to keep locks apart, use another ${instead}`);
}
