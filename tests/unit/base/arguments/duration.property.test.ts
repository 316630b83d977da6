/** Random durations, valid or with one damaged part. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parseDuration } from '../../../../src/base/arguments/duration.js';
import { checkCases, textOf } from '../../../support/properties.js';

const day = 24 * 60 * 60 * 1_000;
const units: [spellings: string, ms: number][] = [
  ['y yr yrs year years', 365.25 * day],
  ['w week weeks', 7 * day],
  ['d day days', day],
  ['h hr hrs hour hours', 60 * 60 * 1_000],
  ['m min mins minute minutes', 60 * 1_000],
  ['s sec secs second seconds', 1_000],
  ['ms msec msecs millisecond milliseconds', 1],
];
const space = textOf(' ', 0, 2);
/** Eighths are exact in binary, so the expected sum has no rounding error. */
const amounts = fc.oneof(
  fc.nat(999),
  fc.nat(999).map((eighths) => eighths / 8),
);

function partsIn([spellings, ms]: (typeof units)[number]) {
  return fc
    .tuple(amounts, space, fc.mixedCase(fc.constantFrom(...spellings.split(' '))))
    .map((words) => ({ text: words.join(''), ms: words[0] * ms }));
}

const durations = fc.record({
  parts: fc
    .subarray(units, { minLength: 1, maxLength: 4 })
    .chain((chosen) => fc.tuple(...chosen.map(partsIn))),
  gap: space,
});

test('a duration is the sum of its parts, which must begin with the largest unit', () =>
  checkCases(durations, { 'read several parts': 0.3 }, ({ parts, gap }) => {
    const texts = parts.map(({ text }) => text);
    const sum = parts.reduce((total, { ms }) => total + ms, 0);
    assert.equal(parseDuration(texts.join(gap)), Math.round(sum));
    if (parts.length === 1) return 'read one part';
    assert.equal(parseDuration(texts.toReversed().join(gap)), undefined);
    return 'read several parts';
  }));

test('one damaged part makes the whole duration invalid', () =>
  checkCases(fc.tuple(durations, fc.nat()), { read: 1 }, ([{ parts, gap }, position]) => {
    const texts = parts.map(({ text }) => text);
    const index = position % texts.length;
    const part = texts[index];
    const tooLarge = `${'9'.repeat(16)}${part}`;
    for (const damaged of [
      `-${part}`,
      `1,${part}`,
      `1e${part}`,
      `1.1.${part}`,
      `${part}x`,
      `${part}!`,
      `${part} ${part}`,
      `${part} 1 `,
      tooLarge,
    ]) {
      const text = texts.with(index, damaged).join(gap);
      assert.equal(parseDuration(text), undefined, text);
    }
    return parseDuration(texts.join(gap)) === undefined ? 'refused' : 'read';
  }));
