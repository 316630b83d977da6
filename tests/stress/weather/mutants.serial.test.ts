/** Shows that each invariant of the weather test can fail. It runs alone, since it starts a server for each mutant. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { live } from './life.js';
import { weatherMutants } from './mutants.js';

describe('the weather test notices', { concurrency: true }, () => {
  for (const mutant of weatherMutants) {
    const { name, store, weather, duration = 20_000, breaks, seen } = mutant;
    test(name, async () => {
      const { ttl = 6_000, timeout = 5_000, before } = mutant;
      const spells = [
        { weather, duration, callers: 8, ...before },
        { weather, duration: 0, callers: 8 },
      ];
      const violations = await live({ store, seed: 1, ttl, timeout, delay: 10, spells }, mutant);
      const violation = violations.find(({ invariant }) => invariant === breaks);
      assert.match(violation?.seen ?? 'nothing', seen, JSON.stringify(violations));
    });
  }
});
