/** When the change stream is opened by which MongoDB wakes waiting processes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Stream, WakeUpStream } from '../../../../src/stores/mongodb/stream.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

test('a watch is open once the server has opened the stream, before there is any change', async () => {
  const never = new Promise(() => {});
  const calls = new WakeUpStream(
    () => ({
      tryNext: () => never,
      next: () => never,
      close: async () => {},
      once: (_, opened) => setImmediate(opened),
    }),
    5_000,
  );
  await using _watch = await clock.passing(calls.watch('import', () => {}));
  assert.notEqual(calls.mailbox, '');
});

test('a stream that cannot be opened again at once is opened later, or by the next watcher', async () => {
  let fail = (_: Error) => {};
  let isConnected = true;
  let wakes = 0;
  const calls = new WakeUpStream((): Stream => {
    if (!isConnected) throw new Error('the client is not connected');
    return {
      tryNext: async () => null,
      next: () => new Promise((_, reject) => (fail = reject)),
      close: async () => {},
    };
  }, 5_000);
  const outage = async (ms: number) => {
    isConnected = false;
    fail(new Error('the connection was lost'));
    await clock.advance(ms);
    assert.equal(calls.mailbox, '');
    isConnected = true;
    wakes = 0;
  };
  await using _first = await calls.watch('import', () => (wakes += 1));
  await outage(10_000);
  await clock.advance(20_000);
  assert.notEqual(calls.mailbox, '');
  assert.equal(wakes, 1);
  await outage(1_000);
  await using _second = await calls.watch('import', () => {});
  assert.notEqual(calls.mailbox, '');
});

test('a late answer to a closed stream does not affect the one that has replaced it', async () => {
  const answers: (() => void)[] = [];
  const calls = new WakeUpStream(
    () => ({
      tryNext: () => new Promise((resolve) => answers.push(() => resolve(null))),
      next: () => new Promise(() => {}),
      close: async () => {},
    }),
    5_000,
  );
  await assert.rejects(clock.passing(calls.watch('import', () => {})), /not watching within 5000/);
  const watching = calls.watch('import', () => {});
  answers[1]?.();
  await using _watch = await watching;
  answers[0]?.();
  await clock.advance(1);
  assert.notEqual(calls.mailbox, '');
});
