/** Time limits around a promise, and growing pauses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { growingPauses } from '../../../../src/base/time/pauses.js';
import { within } from '../../../../src/base/time/time-limit.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

/** Waits for the timer that all alarms share to fire once more. */
async function leavesNoTimer(): Promise<void> {
  await clock.advance(1_000);
  assert.equal(clock.timers.size, 0);
}

test('an answer that arrived while the event loop was blocked still counts, although the time is over', async () => {
  let answer = (_: number) => {};
  const result = within(5_000, 'no answer', new Promise<number>((resolve) => (answer = resolve)));
  clock.block(60_000);
  await clock.advance(0);
  answer(7);
  assert.equal(await result, 7);
  await leavesNoTimer();
});

test('an answer in time is passed on, and leaves no timer', async () => {
  assert.equal(await within(5_000, 'no answer', Promise.resolve(7)), 7);
  const failure = new Error('refused');
  await assert.rejects(within(5_000, 'no answer', Promise.reject(failure)), failure);
  await leavesNoTimer();
});

test('pauses double up to a limit, and are up to a quarter shorter at random', () => {
  const { value } = growingPauses(100, 40).next();
  assert.ok(value <= 40 && value >= 30, `${value} of 40`);
  const pauses = growingPauses(100, 1_000);
  for (const most of [100, 200, 400, 800, 1_000, 1_000]) {
    const { value } = pauses.next();
    assert.ok(value <= most && value >= most * 0.75, `${value} of ${most}`);
  }
});
