/** Shared locks with all kinds of limits: who may hold the lock together, and how many requests that takes. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { scriptCallsIn } from '../../support/commandstats.js';
import { sharedRedis, startRedis } from '../../support/servers.js';
import {
  assertWithinLimits,
  type Outcome,
  sectionsOf,
  takeTurns,
} from '../stores/shared/turn-taker.js';

const countOf = (outcomes: readonly Outcome[]) => outcomes.map(({ fences }) => fences.length);
const clients = ['node-redis 6', 'ioredis 6'];

describe('shared locks between processes', () => {
  test('redis: processes with limits of 1, 2, 3, 5 and Infinity respect all limits, with three requests for each turn', async (t) => {
    await using server = await startRedis();
    const admin = await createClient({ url: server.url }).connect();
    admin.on('error', () => {});
    t.after(() => admin.destroy());
    const limits = [1, 2, 3, 5, Infinity, 2, 3];
    const before = scriptCallsIn(await admin.info('commandstats'));
    const start = performance.now();
    const outcomes = await takeTurns(server.url, 'mixed', limits, { clients });
    const requests = scriptCallsIn(await admin.info('commandstats')) - before;
    assertWithinLimits(outcomes, limits);
    const counts = countOf(outcomes);
    const total = counts.reduce((sum, count) => sum + count);
    // The first and last rounds cost more. A waiting process also asks by its timer, at most once a second.
    const seconds = (performance.now() - start) / 1_000;
    assert.ok(
      requests <= 3.3 * total + (4 + seconds) * limits.length,
      `${counts}: ${requests} requests`,
    );
    assert.deepEqual(
      (await admin.keys('*')).filter((key) => key !== '\0dlock:mixed'),
      [],
      'only the fence is left',
    );
  });

  test('redis: readers that overlap all the time do not keep a writer out', async () => {
    const limits = [1, ...Array<number>(3).fill(Infinity)];
    const name = `readers ${process.pid}`;
    const outcomes = await takeTurns(await sharedRedis(), name, limits, {
      clients,
      work: 50,
    });
    assertWithinLimits(outcomes, limits);
    const sections = sectionsOf(outcomes, limits);
    const together = sections.some(({ begin, end, fence }) =>
      sections.some((other) => other.fence > fence && other.begin < end && other.end > begin),
    );
    assert.ok(together, 'readers hold the lock together');
  });
});
