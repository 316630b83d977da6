/** Processes that take turns on a store that cannot wake them: each gets its share. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedMemcached, sharedRedis } from '../../support/servers.js';
import { takeTurns } from '../stores/shared/turn-taker.js';

/** The smallest share of a process, compared with the mean: nearly all of it, or two thirds without a queue. */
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
    test(`${title}: each of them gets its share`, async () => {
      const url = await urlOf();
      const outcomes = await takeTurns(url, `shares ${process.pid}`, [1, 1, 1, 1], {
        duration: 8_000,
      });
      // A process learns that others wait only when it is refused for the first time.
      const start = Math.max(...outcomes.map(({ times }) => times[0] ?? Infinity));
      const sections = outcomes.map(({ times }) => times.filter((at) => at > start).length);
      const mean = sections.reduce((sum, each) => sum + each) / sections.length;
      const all = outcomes.map(({ times }) => times.length);
      const details = `${all} sections, of which ${sections} since each had its first turn`;
      assert.ok(mean > 10, details);
      assert.ok(Math.min(...sections) >= mean / (title.endsWith('queue') ? 10 : 2), details);
    });
  }
});
