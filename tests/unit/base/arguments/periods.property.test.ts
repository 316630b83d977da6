/** Random periods that look like a mistake, and similar ones that do not. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { periodWarning } from '../../../../src/base/arguments/periods.js';
import { checkCases, optional } from '../../../support/properties.js';

const shares = { warned: 0.12, silent: 0.25 };
const times = fc
  .date({ min: new Date('2000-01-01'), max: new Date('2099-12-31'), noInvalidDate: true })
  .map((date) => date.toISOString());

test('an interval in place of a period gets a warning, unless a time follows it', () => {
  const cronField = fc.constantFrom('*', '0', '*/5', '1-5', '1,15');
  const intervals = fc.oneof(
    fc
      .tuple(fc.integer({ min: 1, max: 999 }), fc.constantFrom('s', 'm', 'h', 'd', ' days'))
      .map((words) => words.join('')),
    fc.mixedCase(fc.constantFrom('hourly', '@daily', 'nightly', 'weekly', '@monthly')),
    fc.array(cronField, { minLength: 4, maxLength: 6 }).map((fields) => `${fields.join(' ')} *`),
  );
  return checkCases(fc.tuple(intervals, optional(times)), shares, ([interval, time]) => {
    const warning = periodWarning(time ? `${interval} ${time}` : interval);
    assert.match(warning ?? '', time ? /^$/ : /only a label/);
    return warning ? 'warned' : 'silent';
  });
});

test('a month without retain gets a warning, and a shorter period does not', () => {
  const month = '2026-11'.length;
  const cases = fc.tuple(times, optional(fc.constantFrom(10, 13, 16, 24)), optional(fc.nat()));
  return checkCases(cases, shares, ([time, length = month, retain]) => {
    const warning = periodWarning(time.slice(0, length), retain);
    assert.match(warning ?? '', length === month && retain === undefined ? /Set retain/ : /^$/);
    return warning ? 'warned' : 'silent';
  });
});
