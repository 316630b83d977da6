/** The installed command: on an old Node.js, and by npx. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { execa } from 'execa';
import { Consumer, nodeOf } from './consumer.js';

const consumer = await Consumer.create();
after(() => consumer[Symbol.asyncDispose]());
const start = join(consumer.installed, 'dist/cli/start.js');

for (const version of process.env.DLOCK_ALL_CASES ? ['14', '18', '20.3'] : ['18']) {
  test(`70 on Node.js ${version}, with the version that dlock needs`, async () => {
    const [node] = await nodeOf(version);
    const outcome = await execa(node, [start, '--version'], { reject: false });
    assert.equal(outcome.exitCode, 70);
    assert.equal(outcome.stdout, '');
    assert.match(
      outcome.stderr,
      /^dlock: Node\.js 20\.\d+ or later is needed; this is \d[\d.]+, \/.*\/node$/,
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

test('on Deno, the watchdog stops the command when dlock is killed', async () => {
  const script = 'sleep 30 && echo survived & kill -KILL $PPID; wait';
  const args = ['run', '--allow-all', start, 'killed', '--', 'sh', '-c', script];
  const { stdout, stderr } = await execa('deno', args, {
    cwd: consumer.folder,
    preferLocal: true,
    localDir: import.meta.dirname,
    env: { DLOCK_STORE: `file://${consumer.folder}/store`, DENO_NO_UPDATE_CHECK: '1' },
    reject: false,
  });
  assert.equal(stdout, '');
  assert.match(stderr, /dlock has died/);
});
