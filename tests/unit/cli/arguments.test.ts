/** The arguments that the command refuses, and those that it warns about. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readArguments, type Settings } from '../../../src/cli/arguments.js';

const read = (...options: string[]) =>
  readArguments([...options, 'job', '--', 'true'], {}) as Settings;

test('invalid arguments are refused with their cause', () => {
  const wrong: [string[], RegExp][] = [
    [[], /name of the lock is missing/],
    [['--', 'true'], /name of the lock is missing/],
    [['--once', 'job', '--', 'true'], /name of the lock is missing; --once took "job"/],
    [['', '--', 'true'], /name of the lock is empty/],
    [['job'], /put -- between/],
    [['job', 'true'], /put -- between/],
    [['job', '--'], /command to run is missing/],
    [['job', 'more', '--', 'true'], /one name of a lock is expected/],
    [
      ['--nonsense', 'job', '--', 'true'],
      /Unknown option '--nonsense'; dlock takes --store, .*--version$/,
    ],
    [['--ttl', '30', 'job', '--', 'true'], /--ttl is a duration such as .*, not "30"/],
    [['--ttl', '0', 'job', '--', 'true'], /--ttl is a duration/],
    [['--ttl', '-5s', 'job', '--', 'true'], /--ttl/],
    [['--ttl=-5s', 'job', '--', 'true'], /--ttl is a duration/],
    [['--wait', 'long', 'job', '--', 'true'], /--wait is a duration .*or forever, not "long"/],
    [['--grace', '5 parsecs', 'job', '--', 'true'], /--grace is a duration/],
    [['-n', 'job', '--', 'true'], /name of the lock is missing; -n took "job" .* as flock does/],
    [['-n', 'job', 'other', '--', 'true'], /-n, is a number of at least 1.* as flock does/],
    [['-w', '10', 'job', '--', 'true'], /Unknown option '-w'; .* flock, .* --wait 10s$/],
    [['-s', 'job', '--', 'true'], /Unknown option '-s'; .* flock, write --shared$/],
    [['job', '-c', 'a && b'], /Unknown option '-c'; .* flock, write -- sh -c/],
    [['--stauts'], /Unknown option '--stauts'; .* --status,/],
    [['--once', '', 'job', '--', 'true'], /period of --once is empty/],
    [['--retain', '1h', 'job', '--', 'true'], /--retain requires --once/],
    [['-E', '256', 'job', '--', 'true'], /--conflict-exit-code is a number/],
    [['-E', 'x', 'job', '--', 'true'], /--conflict-exit-code is a number/],
    [['-q', '-v', 'job', '--', 'true'], /choose one/],
    [['--store', '', 'job', '--', 'true'], /--store is empty/],
    [['--wait', '5s', '-v', '--', 'true'], /name of the lock is missing$/],
    [['-n', '0', 'job', '--', 'true'], /at least 1/],
    [['-n', '2', '--shared', 'job', '--', 'true'], /choose one/],
    [['-n', '2', '--once', '2026-11-24', 'job', '--', 'true'], /cannot be combined/],
    [['--also', 'a', '--once', '2026-11-24', 'job', '--', 'true'], /cannot be combined/],
    [['backup', 'pg_dump', '-h', 'db'], /put -- between/],
    [['deploy', 'helm', '--version', '2'], /put -- between/],
    [['backup', 'rsync', '-a'], /Unknown option '-a'; put -- between/],
    [['backup', 'du', '-h', '--', '.'], /one name of a lock/],
    [['--status', 'job', '--', 'true'], /one lock, and no command/],
    [['--status', '--ttl', '5s'], /--ttl cannot be combined with --status/],
    [['--status', '--once', '2026-11-24'], /--once requires the name/],
    [['--status', '--break', 'job'], /choose one/],
    [['--check'], /--check requires --store or DLOCK_STORE/],
    [['--check', 'job'], /--check takes no lock and no command/],
    [['--check', '--', 'true'], /--check takes no lock and no command/],
    [['--check', '--once', '2026-11-24'], /--check takes no lock/],
    [['--check', '--ttl', '5s'], /--ttl cannot be combined with --check/],
    [['--check', '--status'], /--check cannot be combined with --status/],
    [['--break'], /--break requires the name/],
    [['--force', 'job', '--', 'true'], /--force requires --break/],
    [['--strict', 'job', '--', 'true'], /--strict requires --check/],
    [['--strict', '--status'], /--strict requires --check/],
    [['--json', '--break', 'job'], /--json requires --status/],
    [['-h', 'job', '--', 'true'], /cannot be combined with a command/],
  ];
  for (const [args, message] of wrong) assert.throws(() => readArguments(args, {}), message);
});

test('DLOCK_STORE is refused if it is empty or in quotation marks, and is not shown', () => {
  const reading = (DLOCK_STORE: string) => () =>
    readArguments(['job', '--', 'true'], { DLOCK_STORE });
  assert.throws(reading(''), /value of DLOCK_STORE is empty/);
  for (const url of ['"redis://:secret@127.0.0.1:1"', "'redis://:secret@127.0.0.1:1'"]) {
    assert.throws(reading(url), /^(?!.*secret).*DLOCK_STORE begins with a quotation mark/);
  }
});

test('DLOCK_OWNER replaces the owner, or turns it off', () => {
  const owners = [undefined, 'pod-7\n', '', 'off', 'x'.repeat(200)].map(
    (DLOCK_OWNER) => (readArguments(['status', '--', 'true'], { DLOCK_OWNER }) as Settings).owner,
  );
  assert.deepEqual(owners, [undefined, 'pod-7', '', '', 'x'.repeat(100)]);
});

test('1M is a minute in every option, with a warning', () => {
  for (const option of ['--ttl', '--wait', '--min-hold', '--max-hold', '--retain', '--grace']) {
    const settings = read('--once', '2026-11-24', option, '1M');
    assert.match(settings.warnings.join(), new RegExp(`^${option} 1M .* minutes`));
    assert.deepEqual({ ...settings, warnings: [] }, read('--once', '2026-11-24', option, '1m'));
  }
});

test('a period is refused if it is a schedule, or was not expanded', () => {
  for (const period of ['1h', '0 * * * *', '$(date -u +%FT%H)'])
    assert.throws(() => read('--once', period), /the period ".*" of --once .*: /);
  assert.throws(() => read('--once', 'v1.2.3'), /has no four-digit year.* set --retain /);
  assert.equal(read('--once', 'v1.2.3', '--retain', '1y').period, 'v1.2.3');
  assert.equal(read('--once', '2026-12').period, '2026-12');
});
