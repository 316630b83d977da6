import { requirements } from '../../base/arguments/arguments.js';
import type { WithDurations } from '../../base/arguments/duration.js';
import { type KeyedStoreOptions, readOptions, textPrefixes } from '../shared/options.js';

/** `prefix` must not begin with NUL. */
export interface RedisStoreOptions extends KeyedStoreOptions {
  /**
   * Whether to take locks on a server that evicts keys when its memory is full. A lock can then get two holders, and
   * a finished period can run again. Default: false, and attempts on such a server fail with a `StoreError`.
   */
  allowEviction?: boolean | undefined;
}

/** @param store the name of the class, for messages. */
export function readRedisOptions(store: string, options: WithDurations<RedisStoreOptions> = {}) {
  const read = readOptions(store, options, { prefix: textPrefixes, others: ['allowEviction'] });
  const { allowEviction = false } = options;
  const isBoolean = typeof allowEviction === 'boolean';
  requirements(store)(TypeError, isBoolean, 'allowEviction', 'be a boolean', allowEviction);
  return { ...read, allowEviction };
}
