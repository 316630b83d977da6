import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedMemcached, sharedRedis } from '../../support/servers.js';
import { takeTurns } from '../stores/shared/turn-taker.js';

describe('four processes take turns on a store that wakes nobody', () => {
  const stores: { [title: string]: () => Promise<string> } = {
    Memcached: async () => `memcache://${await sharedMemcached()}`,
    'a pool of Redis clients': async () => (await sharedRedis()).replace('redis:', 'redis+pool:'),
    'a quorum, without a queue': async () =>
      [
        await sharedRedis(),
        `memcache://${await sharedMemcached()}`,
        pathToFileURL(temporaryDirectory()).href,
      ].join(),
  };
  for (const [title, urlOf] of Object.entries(stores)) {
    test(`${title}: each gets the lock again and again while the others compete`, async () => {
      await takeTurns(await urlOf(), `turns ${process.pid}`, [1, 1, 1, 1]);
    });
  }
});
