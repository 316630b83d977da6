/** The installed command: on an old Node.js, by npx, and on Deno. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { execa } from 'execa';
import { Consumer, nodeOf } from './consumer.js';

const consumer = await Consumer.create();
after(() => consumer[Symbol.asyncDispose]());
const start = join(consumer.installed, 'dist/cli/start.js');

for (const version of process.env.DLOCK_ALL_CASES ? ['14', '18', '24'] : ['18']) {
  test(`70 on Node.js ${version}, with the version that dlock needs`, async () => {
    const [node] = await nodeOf(version);
    const outcome = await execa(node, [start, '--version'], { reject: false });
    assert.equal(outcome.exitCode, 70);
    assert.equal(outcome.stdout, '');
    assert.match(
      outcome.stderr,
      /^dlock: Node\.js 26 or later is needed; this is \d[\d.]+, \/.*\/node$/,
    );
    assert.ok(outcome.stderr.includes(node));
  });
}

test('npx dlock-js runs the command, since the package has only one', async () => {
  const args = ['--offline', 'dlock-js', 'job', '--', 'sh', '-c', 'echo "$DLOCK_NAME"; exit 3'];
  const outcome = await execa('npx', args, {
    cwd: consumer.folder,
    env: { DLOCK_STORE: `file://${consumer.folder}/store` },
    reject: false,
  });
  assert.deepEqual([outcome.exitCode, outcome.stdout], [3, 'job'], outcome.stderr);
});

/** Runs a shell script that gets the command line of dlock on Deno as `"$@"`. */
function onDeno(script: string) {
  return execa('sh', ['-c', script, 'sh', 'deno', 'run', '--allow-all', start], {
    cwd: consumer.folder,
    preferLocal: true,
    localDir: import.meta.dirname,
    env: { DLOCK_STORE: `file://${consumer.folder}/store`, DENO_NO_UPDATE_CHECK: '1' },
    reject: false,
  });
}

test('on Deno, the watchdog stops the command when dlock is killed', async () => {
  const script = 'sleep 30 && echo survived & kill -KILL $PPID; wait';
  const { stdout, stderr } = await onDeno(`exec "$@" killed -- sh -c '${script}'`);
  assert.equal(stdout, '');
  assert.match(stderr, /dlock has died/);
});

test('on Deno, the command does not run without a variable that is not UTF-8', {
  skip: process.platform !== 'linux' && 'only Linux shows the bytes of a variable',
}, async () => {
  const { exitCode, stdout, stderr } = await onDeno(`A="$(printf 'caf\\351')" "$@" a -- echo ran`);
  assert.deepEqual([exitCode, stdout], [64, '']);
  assert.match(stderr, /the variable A is not UTF-8/);
});

test('the password stays hidden when Deno quotes a DLOCK_STORE that is not UTF-8', async () => {
  const url = `"$(printf 'redis://:secret\\351@127.0.0.1:1')"`;
  const { stderr } = await onDeno(`DLOCK_STORE=${url} "$@" a -- echo ran`);
  assert.match(stderr, /redis:\/\/\*\*\*@127/);
  assert.doesNotMatch(stderr, /secret/);
});
