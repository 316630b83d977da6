/** Which signals reach the command, also from a terminal, and what a terminal shows while dlock waits. */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import { cli, dlock, fileStore, needsLinux, running } from '../../support/command.js';
import { provide } from '../../support/servers/install.js';

describe('signals', { concurrency: 3, skip: needsLinux }, () => {
  /** A program that counts its signals, and exits with their number some time after the first. */
  const counting = `
    let count = 0;
    const count1 = (signal) => {
      count += 1;
      process.stdout.write(signal + '\\n');
      if (count === 1) setTimeout(() => process.exit(count), 700);
    };
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGALRM']) process.on(signal, count1);
    setInterval(() => {}, 1000);
    process.stdout.write('dlock is ' + process.ppid + '\\n');
  `;

  test('a signal to the whole process group reaches the command once', async () => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGALRM'] as const) {
      const started = execa(
        process.execPath,
        [cli, 'job', '--', process.execPath, '-e', counting],
        {
          env: { DLOCK_STORE: fileStore() },
          detached: true,
          reject: false,
        },
      );
      await new Promise((resolve) => started.stdout.once('data', resolve));
      process.kill(-(started.pid ?? 0), signal);
      assert.equal((await started).exitCode, 1, signal);
    }
  });

  /** Runs dlock at a new terminal, by `script` of util-linux. What the test writes to stdin is typed there. */
  function atTerminal(args: string[], store = fileStore()) {
    const quoted = [process.execPath, cli, ...args].map(
      (arg) => `'${arg.replaceAll("'", `'\\''`)}'`,
    );
    return execa('script', ['-qec', `exec ${quoted.join(' ')}`, '/dev/null'], {
      env: { DLOCK_STORE: store, SHELL: '/bin/sh' },
      reject: false,
    });
  }

  before(async () => {
    await provide({ program: 'script', debianPackage: 'bsdutils' });
    const { stdout } = await execa('script', ['--version'], { reject: false });
    assert.match(String(stdout), /util-linux/, 'these tests need the script(1) of util-linux');
  });

  test('Ctrl-C at the terminal reaches the command exactly once, as does Ctrl-\\', async () => {
    for (const key of ['\u0003', '\u001c']) {
      const started = atTerminal(['job', '--', process.execPath, '-e', counting]);
      await new Promise((resolve) => started.stdout.once('data', resolve));
      started.stdin.write(key);
      assert.equal((await started).exitCode, 1);
    }
  });

  test('at a terminal, a signal to dlock alone reaches the command once', async () => {
    const started = atTerminal(['job', '--', process.execPath, '-e', counting]);
    const said = await new Promise((resolve) => started.stdout.once('data', resolve));
    const [, pid] = /dlock is (\d+)/.exec(String(said)) ?? [];
    process.kill(Number(pid), 'SIGINT');
    assert.equal((await started).exitCode, 1);
  });

  test('at a terminal, one line shows the progress of the wait, and is overwritten in place', async () => {
    const store = fileStore();
    const { started } = await running(['job'], 'exec sleep 60', { store });
    const waiter = atTerminal(['--wait', 'forever', 'job', '--', 'echo', 'mine'], store);
    let said = '';
    waiter.stdout.on('data', (data) => {
      said += data;
    });
    await eventually('it shows two seconds', () => /: ([2-9]|\d\d) s/.test(said), 60_000);
    started.kill('SIGTERM');
    await waiter;
    const line = '\r\u001b[K';
    assert.ok(said.startsWith(line), JSON.stringify(said));
    const updates = said.split(line).slice(1);
    assert.equal(updates.pop(), 'mine\r\n', 'the line is erased in the end');
    let last = -1;
    for (const text of updates) {
      const [, seconds] = /^dlock: waiting for the holder of lock "job": (\d+) s$/.exec(text) ?? [];
      assert.ok(Number(seconds) >= last, text);
      last = Number(seconds);
    }
  });

  test('without a terminal, dlock waits silently', async () => {
    const store = fileStore();
    const { started } = await running(['job'], 'sleep 1', { store });
    const waiter = await dlock(['--wait', 'forever', 'job', '--', 'true'], { store });
    assert.deepEqual([waiter.exitCode, waiter.stderr], [0, '']);
    await started;
  });
});
