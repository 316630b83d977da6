/** Mistakes of a cache, after which memcache-client gives commands the replies to other ones. */
import type { MemcacheClient } from 'memcache-client';

export const slips: Record<string, (cache: MemcacheClient) => Promise<unknown>> = {
  'a key with a space': (cache) => cache.set('two words', 'x'),
  'a key of 300 bytes': (cache) => cache.set('k'.repeat(300), 'x'),
  'a lifetime of 1.5': (cache) => cache.set('page', 'x', { lifetime: 1.5 }),
  'a line break in a read': (cache) => cache.get('page\n'),
};

/** The client throws from its socket's listener at an item that it does not expect. Other errors still end the process. */
export function surviveUnexpectedItems(): void {
  process.setUncaughtExceptionCaptureCallback((error) => {
    if (!/MemcacheConnection\.receiveResult/.test(`${(error as Error).stack}`)) throw error;
  });
}
