/** Random times, in the spellings that users give to `--once`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { scheduledSpelling } from '../../../src/cli/inspect/spelling.js';
import { checkCases, optional } from '../../support/properties.js';

/** Each zone, with its offset in minutes. */
const zones = Object.entries({ '': 0, Z: 0, ' UTC': 0, '+01': 60, '+05:45': 345, '-0330': -210 });
const cases = fc.record({
  seconds: fc.nat(4_000_000_000),
  zone: fc.constantFrom(...zones),
  dash: fc.constantFrom('-', '/', ''),
  gap: fc.constantFrom('T', ' ', '_', '-', ''),
  colon: fc.constantFrom(':', ''),
  // The index of the month, the day, the hour, the minute or the second.
  damaged: optional(fc.integer({ min: 1, max: 5 })),
});

test('each spelling of a time names the same scheduled run, and an impossible field names none', () =>
  checkCases(
    cases,
    { read: 0.25, refused: 0.25 },
    ({ seconds, zone: [zone, offset], dash, gap, colon, damaged }) => {
      const timeAt = (minutes: number) =>
        new Date((seconds + minutes * 60) * 1_000).toISOString().slice(0, 19);
      const fields = timeAt(offset).split(/\D/);
      if (damaged) fields[damaged] = '61';
      const text = fields.slice(0, 3).join(dash) + gap + fields.slice(3).join(colon) + zone;
      const period = scheduledSpelling(text);
      assert.equal(period, damaged ? undefined : `${timeAt(0)}Z`, text);
      return period ? 'read' : 'refused';
    },
  ));
