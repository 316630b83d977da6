/** Times as text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { durationWarning, parseDuration } from '../../../../src/base/arguments/duration.js';
import { readArguments, type Settings } from '../../../../src/cli/arguments.js';
import { acquire, once, settled } from '../../../../src/index.js';
import { resolveOptions } from '../../../../src/lease/options.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { rememberWarnings } from '../../../support/warnings.js';

const clock = useFakeClock();
const warnings = rememberWarnings();

test('a duration is a number and a unit', () => {
  const valid = {
    0: 0,
    '1.6ms': 2,
    '.5 Secs': 500,
    '1M': 6e4,
    '1.5h': 54e5,
    '2 days': 1728e5,
    '1w': 6048e5,
    '1y': 315576e5,
    '1h30m': 54e5,
    ' 50s\r\n': 5e4,
    '3h 12m': 1152e4,
    '1 day 2 hours 0.5s': 93_600_500,
  };
  for (const [text, ms] of Object.entries(valid)) assert.equal(parseDuration(text), ms, text);
  const invalid = ['', '30', '-1s', '1.s', '1 month', '1e3s', '999999y', 'forever'];
  for (const text of [...invalid, '1h30', '1m 15d', '1h1h', '1h-30m']) {
    assert.equal(parseDuration(text), undefined, text);
  }
});

test('every time may be text, and 1M causes one warning', async () => {
  const store = new MemoryStore({ ttl: '1m', timeout: '2s' });
  assert.deepEqual([store.ttl, store.timeout], [60_000, 2_000]);
  const lease = await acquire(store, 'a', { ttl: '10s', minHold: '1s', maxHold: '1h' });
  assert.equal(lease.remaining, 9_898);
  await lease.extend('20s');
  assert.equal(lease.remaining, 19_798);
  await lease.release({ after: '5s' });
  await assert.rejects(clock.passing(acquire(store, 'a', { wait: '4s' })), /after 4000 ms/);
  for (const ran of [true, false, true]) {
    assert.equal((await once(store, 'b', '2026-11-24T05', () => {}, { retain: '1M' })).ran, ran);
    await clock.advance(31_000);
  }
  assert.ok(await settled(store, { wait: '1s' }));
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['DLOCK_AMBIGUOUS_DURATION'],
  );
});

test('a capital M causes the warning in any part of a time', () => {
  assert.match(durationWarning('ttl', '1M30s') ?? '', /read as minutes/);
  assert.equal(durationWarning('ttl', '1 Minute 5MS'), undefined);
});

test('the library and the command read the same times', () => {
  const store = new MemoryStore();
  const command = (...options: string[]) =>
    readArguments([...options, 'job', '--', 'true'], {}) as Settings;
  for (const [text, ms] of Object.entries({ '1h30m': 54e5, forever: Infinity })) {
    const ofLibrary = resolveOptions(store, 'job', { wait: text, maxHold: text });
    const ofCommand = command('--wait', text, '--max-hold', text);
    for (const { wait, maxHold } of [ofLibrary, ofCommand]) {
      assert.deepEqual({ wait, maxHold }, { wait: ms, maxHold: ms });
    }
  }
  assert.throws(() => resolveOptions(store, 'job', { ttl: 'forever' }), /ttl .* not "forever"/);
  assert.throws(() => command('--ttl', 'forever'), /--ttl .* not "forever"/);
});

test('a string of digits is refused, and the message adds the unit', () => {
  assert.throws(
    () => new MemoryStore({ ttl: '5000' }),
    /have a unit, as in "5000s" or "5000ms", not "5000"/,
  );
});
