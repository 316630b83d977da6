/** The values of Temporal as times and periods. */
/// <reference lib="esnext.temporal" />
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acquire, once, settled, tryAcquire } from '../../../../src/index.js';
import { resolveOptions } from '../../../../src/lease/options.js';
import { openStore } from '../../../../src/open/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();
const time = (text: string) => Temporal.Duration.from(text);

test('every time may be a Duration', async () => {
  await using store = await openStore('memory:', { ttl: time('PT1M'), timeout: time('PT2S') });
  assert.deepEqual([store.ttl, store.timeout], [60_000, 2_000]);
  const holds = { minHold: time('PT0.0016S'), maxHold: time('P2W1DT1S'), wait: time('PT0S') };
  const { minHold, maxHold, wait } = resolveOptions(store, 'a', holds);
  assert.deepEqual([minHold, maxHold, wait], [2, 15 * 86_400_000 + 1_000, 0]);
  const lease = await acquire(store, 'a', { ttl: time('PT10S') });
  assert.equal(lease.remaining, 9_898);
  await lease.extend(time('PT20S'));
  assert.equal(lease.remaining, 19_798);
  await lease.release({ after: time('PT5S') });
  assert.equal(await tryAcquire(store, 'a'), null);
  for (const ran of [true, false, true]) {
    assert.equal((await once(store, 'b', 'id', () => {}, { retain: time('PT1M') })).ran, ran);
    await clock.advance(31_000);
  }
  assert.ok(await settled(store, { wait: time('PT1S') }));
});

test('a Duration is refused if it is negative, or if its length depends on the date', () => {
  for (const text of ['P1M', 'P1Y'])
    assert.throws(
      () => new MemoryStore({ ttl: time(text) }),
      /^RangeError: ttl .* no months or years/,
    );
  assert.throws(() => new MemoryStore({ ttl: time('-PT1S') }), /^RangeError: ttl .* not -1000/);
});

test('a PlainDate, a PlainYearMonth or an Instant is the same period as its string', async () => {
  const store = new MemoryStore();
  for (const [period, label] of [
    [Temporal.PlainDate.from('20261124'), '2026-11-24'],
    [Temporal.PlainYearMonth.from('2026-11-24'), '2026-11'],
    [Temporal.Instant.from('2026-11-24T06:00+01:00'), '2026-11-24T05:00:00Z'],
  ] as const) {
    assert.equal((await once(store, 'import', period, () => {})).ran, true);
    assert.deepEqual(await once(store, 'import', label, () => {}), { ran: false, reason: 'done' });
  }
});

test('other values of Temporal are no periods, for the compiler either', async () => {
  for (const period of [
    time('PT1H'),
    Temporal.Now.plainTimeISO(),
    Temporal.Now.zonedDateTimeISO(),
  ]) {
    // @ts-expect-error
    const call = once(new MemoryStore(), 'import', period, () => {}, { retain: '1d' });
    await assert.rejects(call, /^TypeError: The period .* PlainDate, PlainYearMonth or Instant/);
  }
});
