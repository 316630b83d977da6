/**
 * Runs the property tests. They try the same inputs each time, except under DLOCK_ALL_CASES, where each test file takes
 * a new seed and prints it. DLOCK_FUZZ_SEED repeats a seed, and DLOCK_FUZZ_RUNS sets the number of cases.
 */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { relative } from 'node:path';
import * as fc from 'fast-check';

const { DLOCK_ALL_CASES, DLOCK_FUZZ_RUNS, DLOCK_FUZZ_SEED } = process.env;
const seed = Number(DLOCK_FUZZ_SEED || (DLOCK_ALL_CASES ? randomInt(2, 2 ** 31) : 1));
assert.ok(Number.isInteger(seed), 'DLOCK_FUZZ_SEED must be a whole number');
assert.match(DLOCK_FUZZ_RUNS || '1', /^[1-9]\d*$/, 'DLOCK_FUZZ_RUNS must be a positive number');
if (seed !== 1) console.log(`DLOCK_FUZZ_SEED=${seed} ${relative('.', process.argv[1] ?? '.')}`);

/** The seed and the number of cases, for `fc.assert`. DLOCK_FUZZ_RUNS overrides `runs`. */
export function seededRuns(runs: number) {
  return { seed, numRuns: Number(DLOCK_FUZZ_RUNS || runs) };
}

/**
 * Checks random cases, and fails if too few of them have reached the code in question. A test whose inputs are all
 * refused by the parser would otherwise pass, whatever the code behind the parser does.
 *
 * @param shares the least share of the cases, from 0 to 1, for each outcome. Ask for at most half of the usual share,
 * and only of outcomes that usually occur 100 times or more. Then no seed misses a share by chance.
 * @param check asserts the property for one case, and returns the outcome that it has observed.
 */
export async function checkCases<Case>(
  cases: fc.Arbitrary<Case>,
  shares: Readonly<Record<string, number>>,
  check: (each: Case) => string | Promise<string>,
  runs = 500,
): Promise<void> {
  const counts: Record<string, number> = {};
  const parameters = seededRuns(runs);
  const property = fc.property(cases, async (each) => {
    const outcome = await check(each);
    counts[outcome] = (counts[outcome] ?? 0) + 1;
  });
  await fc.assert(property, parameters);
  // A shortened run can miss a share by chance.
  if (parameters.numRuns < runs) return;
  for (const [outcome, share] of Object.entries(shares)) {
    assert.ok(
      (counts[outcome] ?? 0) >= share * parameters.numRuns,
      `With seed ${seed}, the share of "${outcome}" is below ${share}: ${JSON.stringify(counts)}`,
    );
  }
}

/** Generates a text of these characters. */
export function textOf(characters: string, minLength: number, maxLength = minLength) {
  return fc.string({ unit: fc.constantFrom(...characters), minLength, maxLength });
}

/** Generates a value in half of the cases, and otherwise undefined. */
export function optional<Value>(values: fc.Arbitrary<Value>): fc.Arbitrary<Value | undefined> {
  return fc.oneof(fc.constant(undefined), values);
}

/** Non-empty, well-formed text, often with characters that mean something in URLs or JSON. */
export const anyText = fc.oneof(
  textOf('ab1 :/@?#%&=,+"\\[]\né', 1, 8),
  fc.string({ unit: 'binary', minLength: 1 }),
);

/** A token, as the library creates them. */
export const anyToken = fc.noBias(textOf('0123456789abcdef', 32));
