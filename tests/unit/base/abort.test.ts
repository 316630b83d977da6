/** Waiting on an AbortSignal, with a single listener for all waiters. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onAbort } from '../../../src/base/abort.js';

test('an abort calls each remaining waiter once, and no other', () => {
  const controller = new AbortController();
  const calls: string[] = [];
  onAbort(controller.signal, () => calls.push('one'));
  const stop = onAbort(controller.signal, () => calls.push('two'));
  stop();
  const stopLater = onAbort(controller.signal, () => {
    stopLater();
    calls.push('three');
  });
  controller.abort();
  assert.deepEqual(calls, ['one', 'three']);
});

test('an abort reaches all waiters even if another listener stops the event', () => {
  const controller = new AbortController();
  controller.signal.addEventListener('abort', (event) => event.stopImmediatePropagation());
  let heard = false;
  onAbort(controller.signal, () => {
    heard = true;
  });
  controller.abort();
  assert.ok(heard);
});
