/** When a PostgresStore opens the connection that wakes waiting processes, and when it opens it again. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PostgresListener } from '../../../../src/stores/postgres/listener.js';
import type { ListenerConfig, ListenerEvents } from '../../../../src/stores/postgres/session.js';
import { settled, useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

test('an attempt to listen that throws is repeated, with pauses', async () => {
  let events: ListenerEvents | undefined;
  const attempts: number[] = [];
  const way: ListenerConfig = {
    open(opened) {
      attempts.push(clock.monotonic());
      // Without pauses, a listener that always fails would keep this test busy forever.
      if (attempts.length > 1 && attempts.length < 5) throw new Error('no certificate to be read');
      events = opened;
      return { listen: async () => {}, close() {} };
    },
    channels: ['mailbox'],
    notify: async (_channel, payload) => events?.heard(payload),
    timeout: 5_000,
  };
  const listener = new PostgresListener(way);
  let woken = 0;
  await listener.watch('import', () => {
    woken += 1;
  });
  await clock.advance(10_000);
  events?.lost();
  await settled();
  assert.equal(attempts.length, 2, 'one at once, since the last was long before');
  await clock.advance(60_000);
  assert.equal(attempts.length, 5);
  assert.equal(listener.mailbox, 'mailbox', 'it is proved');
  assert.ok(woken > 0);
  const pauses = attempts.slice(2).map((time, index) => time - Number(attempts[index + 1]));
  for (const pause of pauses) assert.ok(pause >= 500, `${pauses}`);
});

test('if the requests of the store get no answer, its connection for notifications does not count as broken', async () => {
  let events: ListenerEvents | undefined;
  let send = async (payload: string) => events?.heard(payload);
  const closed: boolean[] = [];
  const listener = new PostgresListener({
    open(opened) {
      events = opened;
      return { listen: async () => {}, close: (isBroken) => closed.push(isBroken) };
    },
    channels: ['mailbox'],
    notify: (_channel, payload) => send(payload),
    timeout: 5_000,
  });
  const works = send;
  await using _watch = await listener.watch('import', () => {});
  send = () => new Promise(() => {});
  await clock.advance(25_100);
  assert.deepEqual(closed, [false]);
  send = works;
  await clock.advance(60_000);
  assert.equal(listener.mailbox, 'mailbox');
  closed.length = 0;
  send = async () => {};
  await clock.advance(25_100);
  assert.equal(closed[0], true, 'a notification was sent, but did not arrive');
});
