/** How a RedisSubscriber replaces its connection, without a server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { oneLoopIteration, useClock } from '../../../../src/base/time/clock.js';
import {
  RedisSubscriber,
  type SubscriberConnection,
  type SubscriberEvents,
} from '../../../../src/stores/redis/subscriber.js';
import { FakeClock, settled } from '../../../support/fake-clock.js';

/**
 * Each connection that is opened takes the next of `connects` to connect, and logs its subscriptions. `methods` replaces
 * methods of all connections.
 */
function subscriberWith(
  connects: (() => Promise<void>)[],
  timeout = 1_000,
  methods: Partial<SubscriberConnection> = {},
) {
  const subscribed: string[][] = [];
  const events: SubscriberEvents[] = [];
  const subscriber = new RedisSubscriber(
    (listeners) => {
      events.push(listeners);
      const channels: string[] = [];
      subscribed.push(channels);
      return {
        connect: connects.shift() ?? (async () => {}),
        subscribe: async (channel) => channels.push(channel),
        unsubscribe: async () => {},
        isReady: () => true,
        close() {},
        ...methods,
      };
    },
    'mailbox',
    timeout,
  );
  return { subscriber, subscribed, events };
}

/** The time limit of a subscription does not keep the process alive. */
function stayingAlive(promise: Promise<void>): Promise<void> {
  const timer = setInterval(() => {}, 1_000);
  return promise.finally(() => clearInterval(timer));
}

const connect = async () => {};
const fail = async () => {
  throw new Error('the new master is not up yet');
};

for (const next of ['b', 'a']) {
  test(`after a failed reconnection, a watcher of ${next} opens another connection, for all`, async () => {
    const { subscriber, subscribed } = subscriberWith([connect, fail, connect]);
    let wakes = 0;
    await using _first = await subscriber.watch('a', () => {
      wakes += 1;
    });
    subscriber.reconnect();
    await settled();
    assert.equal(subscriber.isListening('a'), false);
    wakes = 0;
    await using _second = await subscriber.watch(next, () => {});
    await settled();
    assert.equal(subscriber.isListening('a'), true);
    assert.equal(subscriber.isListening(next), true);
    assert.ok(subscribed[2]?.includes('a'), `${subscribed[2]}`);
    assert.ok(wakes > 0, 'the first watcher may have missed a release');
  });
}

test('a connection that is replaced while it connects neither delays nor disturbs the new one', async () => {
  let finish = () => {};
  const slow = () => new Promise<void>((resolve) => (finish = resolve));
  const { subscriber, subscribed } = subscriberWith([slow, connect]);
  const watching = subscriber.watch('a', () => {});
  subscriber.reconnect();
  await using _watch = await watching;
  assert.deepEqual(subscribed, [[], ['mailbox', 'a']]);
  finish();
  await settled();
  assert.equal(subscriber.isListening('a'), true);
});

test('a channel whose watcher gave up while the client connected is not subscribed', async () => {
  let finish = () => {};
  const slow = () => new Promise<void>((resolve) => (finish = resolve));
  const { subscriber, subscribed } = subscriberWith([connect, slow], 20);
  await using _first = await subscriber.watch('a', () => {});
  subscriber.reconnect();
  const refused = assert.rejects(
    subscriber.watch('b', () => {}),
    /not subscribed within/,
  );
  await stayingAlive(refused);
  finish();
  await settled();
  assert.deepEqual(subscribed[1], ['mailbox', 'a']);
});

test('a connection that is lost before it has subscribed does so once it is back', async () => {
  let isUp = true;
  const subscribed: string[] = [];
  const { subscriber, events } = subscriberWith([], 1_000, {
    async subscribe(channel) {
      if (!isUp) throw new Error('the connection was lost');
      subscribed.push(channel);
    },
    isReady: () => isUp,
  });
  await using _watch = await subscriber.watch('a', () => {});
  isUp = false;
  subscriber.reconnect();
  await settled();
  isUp = true;
  events[1]?.reconnected();
  await settled();
  assert.deepEqual(subscribed, ['mailbox', 'a', 'mailbox', 'a']);
  assert.equal(subscriber.isListening('a'), true);
});

test('a new watcher does not count on the subscription of the last one, which has just left', async () => {
  const confirmations: (() => void)[] = [];
  const { subscriber } = subscriberWith([], 1_000, {
    subscribe: (channel) =>
      new Promise<void>((resolve) => {
        if (channel === 'a') confirmations.push(resolve);
        else resolve();
      }),
  });
  await using _other = await subscriber.watch('b', () => {});
  const first = subscriber.watch('a', () => {});
  await settled();
  confirmations[0]?.();
  const last = await first;
  subscriber.reconnect();
  await settled();
  await last[Symbol.asyncDispose]();
  let isConfirmed = false;
  const next = subscriber
    .watch('a', () => {})
    .finally(() => {
      isConfirmed = true;
    });
  await settled();
  confirmations[1]?.();
  await settled();
  assert.equal(isConfirmed, false);
  confirmations[2]?.();
  await using _next = await next;
});

test('a watcher that comes just as the connection fails does not keep the others waiting', async () => {
  let onClose = () => {};
  const { subscriber } = subscriberWith([fail], 1_000, { close: () => onClose() });
  const first = subscriber.watch('a', () => {});
  const second = new Promise<AsyncDisposable>((resolve) => {
    onClose = () => {
      onClose = () => {};
      resolve(subscriber.watch('a', () => {}));
      subscriber.reconnect();
    };
  });
  await using _second = await second;
  await using _first = await first;
});

test('a connection that is closed while it connects subscribes to nothing', async () => {
  let finish = () => {};
  const slow = () => new Promise<void>((resolve) => (finish = resolve));
  const { subscriber, subscribed } = subscriberWith([slow], 10);
  const watching = subscriber.watch('a', () => {});
  await stayingAlive(assert.rejects(watching, /not subscribed/));
  finish();
  await settled();
  assert.deepEqual(subscribed, [[]]);
});

test('while a probe is overdue, the store does not count on its wake-ups, and asks at once', async (t) => {
  const clock = new FakeClock();
  clock.install();
  t.after(() => useClock());
  const answers: (() => void)[] = [];
  const unsubscribe = () => new Promise<void>((resolve) => answers.push(resolve));
  const { subscriber } = subscriberWith([], 1_000, { unsubscribe });
  let wakes = 0;
  await using _watch = await subscriber.watch('a', () => wakes++);
  subscriber.probe();
  subscriber.probe();
  assert.equal(answers.length, 1, 'one probe a second');
  wakes = 0;
  // After a blocked event loop, the timer fires before an answer that has arrived is read.
  await clock.advance(1_000);
  assert.deepEqual([subscriber.isListening('a'), wakes], [true, 0]);
  await clock.advance(oneLoopIteration);
  assert.deepEqual([subscriber.isListening('a'), wakes], [false, 1]);
  answers[0]?.();
  await settled();
  assert.equal(subscriber.isListening('a'), true);
});
