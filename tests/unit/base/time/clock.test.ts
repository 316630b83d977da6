/** The clock of the library, and its alarms. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Alarm } from '../../../../src/base/time/alarm.js';
import { now } from '../../../../src/base/time/clock.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

test('the time of leases includes suspensions of the machine, and never goes back', () => {
  const moment = now() + 1_000;
  assert.equal(moment - now(), 1_000);
  clock.block(300);
  assert.equal(moment - now(), 700);
  clock.suspend(200);
  assert.equal(moment - now(), 500);
  clock.step(-5_000);
  assert.equal(moment - now(), 500);
  clock.suspend(100);
  assert.equal(moment - now(), 400, 'also after the clock was set back');
});

test('small differences between the clocks count as a suspension only if they last', () => {
  const moment = now() + 1_000;
  for (let time = 0; time < 100; time++) {
    clock.step(time % 2 ? -1 : 1);
    assert.equal(moment - now(), 1_000);
  }
  for (let time = 0; time < 10; time++) {
    clock.suspend(1);
    now();
  }
  assert.ok(Math.abs(moment - now() - 990) <= 1.5);
});

test('a pause between the readings of the two clocks is not a suspension', (t) => {
  const lead = now() - clock.monotonic();
  for (const method of ['monotonic', 'wall', 'monotonic'] as const) {
    const time = clock[method]();
    const readAndPause = () => {
      clock.block(50);
      return time;
    };
    t.mock.method(clock, method, readAndPause, { times: 1 });
    now();
    assert.equal(now() - clock.monotonic(), lead);
  }
});

test('an alarm fires once, can be moved, and can be cancelled', async () => {
  let rings = 0;
  const alarm = new Alarm(() => {
    rings += 1;
  });
  alarm.set(now() + 100);
  alarm.set(now() + 300);
  await clock.advance(200);
  assert.equal(rings, 0);
  await clock.advance(100);
  assert.equal(rings, 1);
  alarm.set(now() + 100);
  alarm.cancel();
  await clock.advance(2_000);
  assert.equal(rings, 1);
  assert.equal(clock.timers.size, 0);
});

test('alarms fire when they are due, in whatever order they were set', async () => {
  const rung: number[] = [];
  for (const ms of [1_500, 20, 700, 20, 5_000]) {
    new Alarm(() => rung.push(ms)).set(now() + ms);
  }
  await clock.advance(20);
  assert.deepEqual(rung, [20, 20]);
  await clock.advance(1_479);
  assert.deepEqual(rung, [20, 20, 700]);
  await clock.advance(1);
  assert.deepEqual(rung, [20, 20, 700, 1_500]);
  await clock.advance(3_500);
  assert.deepEqual(rung, [20, 20, 700, 1_500, 5_000]);
});

test('an alarm that is set again has only one timer', () => {
  const alarm = new Alarm(() => {});
  for (let ms = 1; ms < 100; ms++) alarm.set(now() + 20_000 / ms);
  assert.equal(clock.timers.size, 1);
});

test('after a suspension, an overdue alarm fires even while others fire all the time', async () => {
  const often = new Alarm(() => often.setIn(70));
  often.setIn(70);
  let rings = 0;
  new Alarm(() => {
    rings += 1;
  }).set(now() + 60_000);
  await clock.advance(500);
  clock.suspend(60_000);
  await clock.advance(1_000);
  assert.equal(rings, 1);
});

test('an alarm can be set for longer than the longest timer of Node.js', async () => {
  let rings = 0;
  const due = now() + 2 ** 32;
  new Alarm(() => {
    rings += 1;
  }).set(due);
  clock.block(2 ** 32 - 10);
  await clock.advance(9);
  assert.equal(rings, 0);
  await clock.advance(1);
  assert.equal(rings, 1);
});

test('an alarm whose callback throws does not keep others from firing', async () => {
  const thrown: unknown[] = [];
  const careless = new Error('careless');
  const listeners = process.listeners('uncaughtException');
  process.removeAllListeners('uncaughtException');
  process.once('uncaughtException', (error) => thrown.push(error));
  let rings = 0;
  new Alarm(() => {
    throw careless;
  }).setIn(10);
  for (const ms of [10, 20, 5_000]) {
    new Alarm(() => {
      rings += 1;
    }).setIn(ms);
  }
  await clock.advance(5_000);
  for (const listener of listeners) process.on('uncaughtException', listener);
  assert.deepEqual([rings, thrown], [3, [careless]]);
});

test('the alarms of one moment ring once and in one tick, unless an earlier one cancels or moves them', async () => {
  const rung: string[] = [];
  const noting = (name: string) => new Alarm(() => rung.push(name));
  const [cancelled, moved, last] = [noting('cancelled'), noting('moved'), noting('last')];
  const due = now() + 2_500;
  const first = new Alarm(() => {
    process.nextTick(() => rung.push('next tick'));
    cancelled.cancel();
    moved.set(due + 1);
  });
  for (const alarm of [first, cancelled, moved, last]) alarm.set(due);
  await clock.advance(5_000);
  assert.deepEqual(rung, ['last', 'next tick', 'moved']);
});

test('alarms also ring together after a blocked event loop, but not with those of an earlier clock', async () => {
  const rung: string[] = [];
  const due = now() + 5_000;
  new Alarm(() => rung.push('left over')).set(due);
  await clock.advance(4_500);
  clock.install();
  new Alarm(() => process.nextTick(() => rung.push('next tick'))).set(due);
  new Alarm(() => rung.push('second')).set(due);
  await clock.advance(1_500);
  clock.block(4_000);
  await clock.advance(0);
  assert.deepEqual(rung, ['second', 'next tick']);
});
