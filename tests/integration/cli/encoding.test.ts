/** Arguments and variables that are not UTF-8, which Node.js would pass on changed. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { assertLine, cli, fileStore, fresh, needsLinux as skip } from '../../support/command.js';

/** Runs a shell script that gets the command line of dlock as `"$@"`. Only a shell can pass arbitrary bytes. */
function shell(script: string, store = fileStore()) {
  return execa('sh', ['-c', script, 'sh', process.execPath, cli], {
    env: { DLOCK_STORE: store, LC_ALL: 'C' },
    reject: false,
    stripFinalNewline: false,
  });
}

const latin1 = `"$(printf 'caf\\351')"`;

describe('64 for text that is not UTF-8, and the command is not run', {
  concurrency: 3,
  skip,
}, () => {
  for (const [what, script, named] of [
    ['the name of the lock', `"$@" ${latin1} -- echo`, /: argument 1 is not UTF-8/],
    ['the name for --break', `"$@" --break ${latin1}`, /: argument 2 is not UTF-8/],
    ['an option', `"$@" --once 2026-${latin1} job -- echo`, /: argument 2 is not UTF-8/],
    ['an argument of the command', `"$@" job -- echo a ${latin1}`, /: argument 5 is not UTF-8/],
    ['a lone surrogate', `"$@" job -- echo "$(printf '\\355\\240\\200')"`, /: argument 4 is/],
    ['a variable', `SECRET=${latin1} "$@" job -- echo`, /: the variable SECRET is not UTF-8/],
    ['U+FFFD in an argument', `"$@" job -- echo 'a\ufffd'`, /: argument 4 .* contains U\+FFFD/],
    [
      'the name of a variable',
      `env ${latin1}=1 "$@" job -- echo`,
      /: the variable caf.* is not UTF-8/,
    ],
  ] as const) {
    test(what, async () => {
      const store = fileStore();
      const outcome = await shell(script, store);
      assert.deepEqual([outcome.exitCode, outcome.stdout], [64, '']);
      assertLine(outcome, named);
      await assert.rejects(readdir(fileURLToPath(store)), { code: 'ENOENT' });
    });
  }

  test('the message does not show the value, which may be a password', async () => {
    const url = `"$(printf 'redis://:secret\\351@127.0.0.1:1')"`;
    for (const script of [
      `DLOCK_STORE=${url} "$@" job -- echo`,
      `"$@" --store ${url} job -- echo`,
    ]) {
      const { exitCode, stderr } = await shell(script);
      assert.equal(exitCode, 64);
      assert.doesNotMatch(String(stderr), /secret/);
    }
  });
});

test('the command gets valid UTF-8 unchanged', { skip }, async () => {
  const text = 'é 語 😀';
  const script = `TEXT='${text}' "$@" '${text}' -- sh -c 'printf "%s\n" "$1" "$TEXT" "$DLOCK_NAME"' sh '${text}'`;
  const { exitCode, stdout } = await shell(script);
  assert.deepEqual([exitCode, stdout], [0, `${text}\n`.repeat(3)]);
});

test('the command runs in a directory whose name is not UTF-8, and gets the right PWD', {
  skip,
}, async () => {
  const place = fresh('place');
  const script = `mkdir ${place} && cd ${place} && mkdir ${latin1} && cd ${latin1} && "$@" job -- sh -c 'pwd; env'`;
  const { exitCode, stdout, stderr } = await execa(
    'sh',
    ['-c', script, 'sh', process.execPath, cli],
    {
      env: { DLOCK_STORE: fileStore(), LC_ALL: 'C' },
      encoding: 'buffer',
      reject: false,
    },
  );
  assert.deepEqual([exitCode, String(stderr)], [0, '']);
  const lines = Buffer.from(stdout).toString('latin1').split('\n');
  assert.equal(lines[0], `${place}/caf\u00e9`);
  assert.ok(lines.includes(`PWD=${place}/caf\u00e9`));
});

test('a variable with a valid U+FFFD reaches the command', { skip }, async () => {
  const { exitCode, stdout } = await shell(`A='a\ufffd' "$@" job -- printenv A`);
  assert.deepEqual([exitCode, stdout], [0, 'a\ufffd\n']);
});

test('without /proc, a variable with U+FFFD is refused', async (t) => {
  const unshared = ['--mount', 'sh', '-c'];
  const { failed } = await execa('unshare', [...unshared, 'true'], { reject: false });
  if (failed) return t.skip('only root may hide /proc');
  const run = (value: string) => {
    const script = `mount -t tmpfs none /proc; A=${value} "$@" job -- true`;
    const how = { env: { DLOCK_STORE: fileStore() }, reject: false, stripFinalNewline: false };
    return execa('unshare', [...unshared, script, 'sh', process.execPath, cli], how);
  };
  assertLine(await run(latin1), /: the variable A is not UTF-8/);
  assert.equal((await run('é')).exitCode, 0);
});

test('--help works in an environment that is not UTF-8', async () => {
  const { exitCode, stdout } = await shell(`A=${latin1} "$@" --help`);
  assert.equal(exitCode, 0);
  assert.match(String(stdout), /^Usage: dlock/);
});
