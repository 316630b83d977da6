/** Random command lines, valid or with one damaged part. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { readArguments } from '../../../src/cli/arguments.js';
import { UsageError } from '../../../src/open/errors.js';
import { anyText, checkCases, optional, seededRuns } from '../../support/properties.js';

/** The words of an option, and the settings that they stand for. */
interface Option {
  readonly words: readonly string[];
  readonly means: object;
}

const word = anyText.filter((text) => !text.startsWith('-'));

function flag(spellings: string, means: object): fc.Arbitrary<Option> {
  return fc.constantFrom(...spellings.split(' ')).map((name) => ({ words: [name], means }));
}

/** Generates `--name value`, `--name=value`, `-n value` and `-nvalue`. */
function valued<Value>(
  spellings: string,
  values: fc.Arbitrary<Value>,
  meaning: (value: Value) => object,
): fc.Arbitrary<Option> {
  return fc
    .tuple(fc.constantFrom(...spellings.split(' ')), values, fc.boolean())
    .map(([name, value, isJoined]) => ({
      words: isJoined ? [`${name}${name.length > 2 ? '=' : ''}${value}`] : [name, `${value}`],
      means: meaning(value),
    }));
}

function seconds(name: string, setting: string, min: number, max: number) {
  const texts = fc.integer({ min, max }).map((count) => `${count}s`);
  return valued(name, texts, (text) => ({ [setting]: Number.parseInt(text, 10) * 1_000 }));
}

function joined(options: readonly Option[]): Option {
  return {
    words: options.flatMap(({ words }) => words),
    means: Object.assign({}, ...options.map(({ means }) => means)),
  };
}

/** Generates some of these options, in any order. */
function someOf(...options: fc.Arbitrary<Option>[]): fc.Arbitrary<Option> {
  return fc
    .shuffledSubarray(options)
    .chain((chosen) => fc.tuple(...chosen))
    .map(joined);
}

const environment = { DLOCK_STORE: 'file:///variable' };
const commonDefaults = {
  store: environment.DLOCK_STORE,
  prefix: undefined,
  verbosity: 'normal',
  period: undefined,
};
const common = [
  valued('--store', fc.constant('file:///option'), (store) => ({ store })),
  valued('--prefix', word, (prefix) => ({ prefix })),
  fc.oneof(
    flag('-q --quiet', { verbosity: 'quiet' }),
    flag('-v --verbose', { verbosity: 'verbose' }),
  ),
];
const once = valued(
  '--once',
  word.map((text) => `2026-11-24:${text}`),
  (period) => ({ period }),
);
const sharing = someOf(
  fc.oneof(
    flag('--shared', { limit: Infinity }),
    valued('-n --limit', fc.integer({ min: 1 }), (limit) => ({ limit })),
  ),
  fc
    .array(word, { maxLength: 3 })
    .map((also) => ({ words: also.flatMap((name) => ['--also', name]), means: { also } })),
);
const runDefaults = {
  ...commonDefaults,
  also: [],
  owner: undefined,
  ttl: 30_000,
  wait: 0,
  minHold: 0,
  maxHold: Infinity,
  limit: 1,
  retain: undefined,
  conflictExitCode: 75,
  grace: 5_000,
  warnings: [],
};
const runs = fc.record({
  options: someOf(
    ...common,
    seconds('--ttl', 'ttl', 1, 100),
    seconds('--min-hold', 'minHold', 0, 10),
    seconds('--max-hold', 'maxHold', 10, 100),
    seconds('--grace', 'grace', 0, 100),
    fc.oneof(seconds('--wait', 'wait', 0, 100), flag('--wait=forever', { wait: Infinity })),
    valued('-E --conflict-exit-code', fc.nat(255), (conflictExitCode) => ({ conflictExitCode })),
    fc.oneof(sharing, fc.tuple(once, someOf(seconds('--retain', 'retain', 1, 100))).map(joined)),
  ),
  name: word,
  command: anyText,
  commandArguments: fc.array(
    fc.oneof(anyText, fc.constantFrom('', '--', '-h', '--ttl', '--status')),
    { maxLength: 4 },
  ),
});

/** Returns the settings, or the UsageError. Asserts that its message is one line. */
function resultOf(argv: string[]) {
  try {
    return readArguments(argv, environment);
  } catch (error) {
    assert.ok(error instanceof UsageError, `${error}`);
    assert.doesNotMatch(error.message, /\n/);
    return error;
  }
}

function assertRefused(argv: string[], cause: string): void {
  const result = resultOf(argv);
  assert.ok(result instanceof UsageError, `${JSON.stringify(argv)} was accepted`);
  assert.ok(result.message.includes(cause), `${JSON.stringify(argv)}: ${result.message}`);
}

test("options keep their meaning in any order and spelling, and the command's own words stay as they are", async () => {
  const property = fc.property(runs, ({ options: { words, means }, ...job }) => {
    const expected = { ...runDefaults, ...means, ...job };
    expected.ttl = Math.min(expected.ttl, expected.maxHold);
    const command = ['--', job.command, ...job.commandArguments];
    assert.deepEqual(resultOf([...words, job.name, ...command]), expected);
    assert.deepEqual(resultOf([job.name, ...words, ...command]), expected);
    const name = `-${job.name}`;
    assert.deepEqual(resultOf([...words, '--', name, ...command]), { ...expected, name });
  });
  await fc.assert(property, seededRuns(500));
});

/** Words that make any command line invalid, each with a part of the message. */
const mistakes = Object.entries({
  '--ttl=0': '--ttl is a duration',
  '--ttl=30': '--ttl is a duration',
  '--ttl=forever': '--ttl is a duration',
  '--wait=-1s': '--wait is a duration',
  '--max-hold=0': '--max-hold is a duration',
  '--min-hold=2s --max-hold=1s': 'at least as long',
  '--limit=0': '--limit',
  '--limit=1e3': '--limit',
  '--limit=2 --shared': 'choose one of --limit',
  '--once=2026 --shared': '--shared',
  '--once=2026 --also=b': '--once cannot be combined',
  '--once=': 'is empty',
  '--also=': 'is empty',
  '--store=': 'is empty',
  '-E256': 'from 0 to 255',
  '-q -v': 'choose one of -q',
  '--json': 'requires --status',
  '--force': 'requires --break',
  '--help': 'cannot be combined with a command',
  '--nonsense': 'Unknown option',
  second: 'one name of a lock',
});

test('one mistake in a valid command line is refused with its cause', () =>
  checkCases(
    runs,
    { read: 1 },
    ({ options: { words }, name, command }) => {
      for (const [mistake, cause] of mistakes) {
        assertRefused([...words, ...mistake.split(' '), name, '--', command], cause);
      }
      assertRefused([...words, '--', command], 'name of the lock is missing');
      assertRefused([...words, name, 'true'], 'put -- between');
      assertRefused([...words, name, '--'], 'command to run is missing');
      return resultOf([...words, name, '--', command]) instanceof UsageError ? 'refused' : 'read';
    },
    100,
  ));

test('with any word replaced or left out, the result is settings or a usage error of one line', () => {
  const cases = fc.tuple(runs, fc.noBias(fc.nat()), fc.array(anyText, { maxLength: 1 }));
  return checkCases(cases, { read: 0.15, refused: 0.2 }, ([run, position, replacement]) => {
    const argv = [...run.options.words, run.name, '--', run.command, ...run.commandArguments];
    argv.splice(position % argv.length, 1, ...replacement);
    return resultOf(argv) instanceof UsageError ? 'refused' : 'read';
  });
});

test('--status and --break read their own options, and refuse those of a run', () => {
  const action = fc.constantFrom<Option>(
    { words: ['--status'], means: { action: 'status', isJson: false } },
    { words: ['--json', '--status'], means: { action: 'status', isJson: true } },
    { words: ['--break'], means: { action: 'break', isForced: false } },
    { words: ['--break', '--force'], means: { action: 'break', isForced: true } },
  );
  const options = fc.tuple(someOf(...common, once), action).map(joined);
  const mistake = optional(fc.constantFrom('--ttl=30s', '--wait=0', '--shared', '-n2', 'second'));
  return checkCases(
    fc.tuple(options, word, mistake),
    { read: 0.25, refused: 0.25 },
    ([{ words, means }, name, mistake]) => {
      if (mistake) {
        assertRefused(
          [...words, name, mistake],
          mistake === 'second' ? 'one lock' : 'cannot be combined',
        );
        return 'refused';
      }
      assert.deepEqual(resultOf([...words, name]), { ...commonDefaults, ...means, name });
      return 'read';
    },
  );
});
