import type { WithDurations } from '../../base/arguments/duration.js';
import type { EvictionOptions } from '../shared/eviction.js';
import { type KeyedStoreOptions, readFlag, readOptions, textPrefixes } from '../shared/options.js';

/** `prefix` must not begin with NUL. */
export interface RedisStoreOptions extends KeyedStoreOptions, EvictionOptions {}

/** @param store the name of the class, for messages. */
export function readRedisOptions(store: string, options: WithDurations<RedisStoreOptions> = {}) {
  const read = readOptions(store, options, { prefix: textPrefixes, others: ['allowEviction'] });
  return { ...read, allowEviction: readFlag(store, options, 'allowEviction') };
}
