/** Compares the number of requests that the core makes with the formulas of model.ts. */
import assert from 'node:assert/strict';
import { afterEach, describe, test } from 'node:test';
import { useClock } from '../../../src/base/time/clock.js';
import { idle, loop } from './fleet.js';
import { idleInQueue, idlePolling, requestsASection } from './model.js';

afterEach(() => useClock());

function assertNear(found: number, model: number): void {
  assert.ok(Math.abs(found - model) <= 0.2 * model, `${found}, by the model ${model}`);
}

describe('scale: a store with a queue', () => {
  for (const processes of [1, 2, 16, 200]) {
    test(`${processes} processes that take turns make as many requests and get as many messages for each turn as the model says`, async () => {
      const { requests, messages, sections } = await loop(processes, 'queue');
      assertNear(requests / sections, requestsASection(processes));
      // A release also notifies the last process of a long queue.
      const notified = processes > 18 ? 4 : 3;
      assert.ok(messages <= (notified + 0.1) * sections, `${messages / sections}`);
    });
  }

  for (const processes of [1, 10, 100, 1_000]) {
    test(`${processes} processes that wait for a held lock make a few requests a second, as the model says`, async () => {
      const seconds = 300;
      const { requests } = await idle(processes + 1, 'queue', seconds);
      assertNear(requests / seconds, idleInQueue(processes));
      assert.ok(requests <= 10 * seconds);
    });
  }
});

describe('scale: a store that wakes nobody', () => {
  test('50 processes that wait for a held lock ask about once a second each', async () => {
    const { requests } = await idle(51, 'poll', 60);
    assertNear(requests / 60, idlePolling(50));
  });
});
