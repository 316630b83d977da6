/** The names under which periods are stored, for random locks and periods. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  checkName,
  partsOf,
  periodLock,
  periodsOf,
  recordLock,
} from '../../../../src/base/arguments/names.js';
import { anyText, checkCases, optional } from '../../../support/properties.js';

test('the name of a period is read back, unless it was cut, and no caller can take it as a lock', () => {
  const cases = fc.tuple(anyText, anyText, optional(fc.nat()));
  return checkCases(cases, { read: 0.25, cut: 0.25 }, ([lock, period, length]) => {
    const name = periodLock(lock, period);
    assert.throws(() => checkName(name), /must not begin with NUL/);
    if (length === undefined) {
      assert.deepEqual(partsOf(name), { lock, period });
      return 'read';
    }
    const cut = name.slice(0, length % name.length);
    assert.deepEqual(partsOf(cut), { lock: cut });
    return 'cut';
  });
});

test("the periods of a lock include neither another lock's periods nor the records of a schedule", () => {
  const suffixes = optional(fc.oneof(anyText, fc.constantFrom('"', '","', '\\')));
  const cases = fc.tuple(anyText, suffixes, anyText);
  return checkCases(cases, { listed: 0.25, unlisted: 0.25 }, ([lock, suffix = '', period]) => {
    const record = recordLock(lock + suffix, period);
    assert.deepEqual(partsOf(record), { lock: lock + suffix });
    assert.ok(!record.startsWith(periodsOf(lock)));
    const isListed = periodLock(lock + suffix, period).startsWith(periodsOf(lock));
    assert.equal(isListed, suffix === '');
    return isListed ? 'listed' : 'unlisted';
  });
});
