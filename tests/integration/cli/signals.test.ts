/** How dlock ends by signals, and which signals it passes on to the command. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { closeSync, constants as files, openSync, writeSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { createServer } from 'node:net';
import { constants } from 'node:os';
import { describe, test } from 'node:test';
import { type ExecaError, execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import {
  alive,
  assertLine,
  blockingScript,
  cli,
  dlock,
  fileStore,
  fresh,
  lines,
  listenTo,
  needsLinux,
  running,
  statusOf,
  stubbornScript,
} from '../../support/command.js';
import { listenOnFreePort } from '../../support/servers/ports.js';

const fatal: NodeJS.Signals[] = [
  'SIGINT',
  'SIGQUIT',
  'SIGABRT',
  'SIGKILL',
  'SIGSEGV',
  'SIGPIPE',
  'SIGTERM',
  'SIGXCPU',
  'SIGXFSZ',
];

describe('dlock ends by a signal', { concurrency: 3, skip: needsLinux }, () => {
  for (const signal of fatal) {
    test(`${signal}: if it ended the command, dlock ends by it too, without a core dump`, async () => {
      const directory = fresh('cwd');
      await mkdir(directory);
      const end = `ulimit -c 0; kill -${constants.signals[signal]} $$`;
      const script = `ulimit -c unlimited; exec "$@" job -- sh -c '${end}'`;
      const outcome = await execa('sh', ['-c', script, 'sh', process.execPath, cli], {
        cwd: directory,
        env: { DLOCK_STORE: fileStore() },
        reject: false,
      });
      assert.deepEqual([outcome.signal, outcome.stderr], [signal, '']);
      assert.deepEqual(await readdir(directory), []);
    });
  }

  test('130 if the command handles Ctrl-C and exits with 130', async () => {
    const script = `trap "exit 130" INT; kill -INT $PPID; ${blockingScript().script}`;
    const { exitCode, signal } = await dlock(['job', '--', 'sh', '-c', script]);
    assert.deepEqual([exitCode, signal], [130, undefined]);
  });

  test('while dlock connects to the store', async (t) => {
    const mute = createServer();
    const port = await listenOnFreePort(mute);
    t.after(() => mute.close());
    for (const signal of ['SIGINT', 'SIGQUIT'] as const) {
      const greeted = once(mute, 'connection');
      const started = dlock(['job', '--', 'true'], { store: `redis://127.0.0.1:${port}` });
      await greeted;
      started.kill(signal);
      const outcome = await started;
      assert.deepEqual([outcome.signal, outcome.stderr], [signal, '']);
    }
  });

  test('while dlock waits for the lock, after it has written its messages', async () => {
    const store = fileStore();
    const { started } = await running(['job'], 'exec sleep 60', { store });
    for (const signal of ['SIGINT', 'SIGUSR1', 'SIGABRT'] as const) {
      const waiter = dlock(['-v', '--wait', 'forever', 'job', '--', 'true'], { store });
      await listenTo(waiter)('another process holds it; waiting');
      waiter.kill(signal);
      const outcome = await waiter;
      assert.equal(outcome.signal, signal);
      assert.match(String(outcome.stderr), new RegExp(`: interrupted by ${signal}\n$`));
    }
    started.kill('SIGTERM');
    await started;
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
  });

  test('after the command has ended, while nobody reads stderr', async () => {
    const [store, pipe] = [fileStore(), fresh('pipe')];
    await execa('mkfifo', [pipe]);
    const full = openSync(pipe, files.O_RDWR | files.O_NONBLOCK);
    assert.throws(() => {
      for (;;) writeSync(full, Buffer.alloc(4_096));
    }, /EAGAIN/);
    const stderr = openSync(pipe, files.O_RDWR);
    const { started } = await running(['-v', 'job'], 'true', {
      store,
      // The types only allow the first ten descriptors.
      stdio: ['ignore', 'ignore', stderr as 9],
    });
    assert.equal((await dlock(['--wait', '1m', 'job', '--', 'true'], { store })).exitCode, 0);
    await eventually('it ends', () => !started.kill('SIGTERM'));
    assert.equal((await started).signal, 'SIGTERM');
    for (const end of [full, stderr]) closeSync(end);
  });

  test('Ctrl-C ends a loop of the shell that runs dlock', async () => {
    const rounds = fresh('rounds');
    const loop = `for i in 1 2 3; do "$@" job -- sh -c 'echo >> ${rounds}; exec sleep 30'; done`;
    const shell = execa('bash', ['-c', loop, 'bash', process.execPath, cli], {
      env: { DLOCK_STORE: fileStore() },
      // A process group, as at a terminal.
      detached: true,
      reject: false,
    });
    await eventually('the first round', async () => (await lines(rounds)).length > 0);
    process.kill(-(shell.pid ?? 0), 'SIGINT');
    assert.equal((await shell).signal, 'SIGINT');
    assert.equal((await lines(rounds)).length, 1);
  });

  test('Ctrl-C also ends a command that has a process group of its own', async () => {
    const ready = fresh('ready');
    const command = ['timeout', '30', 'sh', '-c', `echo > ${ready}; exec sleep 60`];
    const started = execa(process.execPath, [cli, 'job', '--', ...command], {
      env: { DLOCK_STORE: fileStore() },
      detached: true,
      reject: false,
    });
    await eventually('the command runs', async () => (await lines(ready)).length > 0, 60_000);
    process.kill(-Number(started.pid), 'SIGINT');
    const { signal, exitCode } = await started;
    assert.ok(signal === 'SIGINT' || exitCode === 130, `it ended with ${signal ?? exitCode}`);
  });

  test('also if stderr is closed or its disk is full', async () => {
    for (const redirection of ['2>&-', '2>/dev/full']) {
      const script = `exec "$@" -v job -- sh -c 'kill -TERM $$' ${redirection}`;
      const outcome = await execa('sh', ['-c', script, 'sh', process.execPath, cli], {
        env: { DLOCK_STORE: fileStore() },
        reject: false,
      });
      assert.equal(outcome.signal, 'SIGTERM');
    }
  });

  test('exit code 128 + n as the first process of a container, which signals cannot end', async (t) => {
    const unshared = ['--pid', '--fork', '--kill-child'];
    const { failed } = await execa('unshare', [...unshared, 'true'], { reject: false });
    if (failed) return t.skip('this user cannot create PID namespaces');
    for (const [signal, code] of [
      ['TERM', 143],
      ['KILL', 137],
      ['QUIT', 131],
    ] as const) {
      const command = ['job', '--', 'sh', '-c', `kill -${signal} $$`];
      const outcome = await execa('unshare', [...unshared, process.execPath, cli, ...command], {
        env: { DLOCK_STORE: fileStore() },
        reject: false,
      });
      assert.equal(outcome.exitCode, code);
    }
  });
});

describe('signals to dlock alone', { concurrency: 3, skip: needsLinux }, () => {
  test('each is passed on to the command, which keeps the lock until it ends', async () => {
    const names = 'TERM INT HUP QUIT USR1 USR2 ALRM VTALRM PROF ABRT XCPU IO PWR STKFLT';
    const signals = names.split(' ').map((name) => `SIG${name}` as NodeJS.Signals);
    const traps = signals.map((name) => `trap "echo ${name} >&2" ${constants.signals[name]}`);
    const store = fileStore();
    const { script, finish } = blockingScript();
    const command = [...traps, 'echo ready >&2', script, 'exit 7'].join('; ');
    const started = dlock(['job', '--', 'sh', '-c', command], { store });
    const says = listenTo(started);
    await says('ready');
    for (const signal of signals) {
      process.kill(Number(started.pid), signal);
      await says(signal);
    }
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 75);
    await finish();
    assert.equal((await started).exitCode, 7);
  });

  test('a signal that ends the command ends dlock, too', async () => {
    const { started, command } = await running(['job'], 'exec sleep 60');
    started.kill('SIGALRM');
    assert.equal((await started).signal, 'SIGALRM');
    assert.ok(!alive(command));
  });

  for (const signal of ['SIGTERM', 'SIGHUP'] as const) {
    test(`if ${signal} ends a shell, its children end before the lock is released`, async () => {
      const store = fileStore();
      const { script, ready, survivors } = stubbornScript();
      const shell = ['sh', '-c', 'sh -c "$1"; echo finished', 'sh', script];
      const started = dlock(['--grace', '200ms', 'job', '--', ...shell], {
        store,
        stdio: 'ignore',
      });
      await ready();
      const next = dlock(['--wait', '1m', 'job', '--', ...survivors], { store });
      started.kill(signal);
      assert.equal((await started).signal, signal);
      const { exitCode, stdout } = await next;
      assert.deepEqual([exitCode, stdout], [0, '']);
    });
  }

  test('profiling dlock sends no signals to the command', async () => {
    const options = ['--cpu-prof', '--cpu-prof-dir', fresh('profiles')];
    const started = execa(process.execPath, [...options, cli, '-v', 'job', '--', 'sleep', '0.5'], {
      env: { DLOCK_STORE: fileStore() },
      reject: false,
    });
    const outcome = await started.catch((error: ExecaError) => error);
    assert.equal(outcome.exitCode, 0, String(outcome.stderr));
    assert.doesNotMatch(String(outcome.stderr), /SIGPROF/);
  });
});

describe('a command that exits with 0 after a signal', { concurrency: 3, skip: needsLinux }, () => {
  const once = ['--once', '2026-11-24', 'import'];
  const runsAgain = async (store: string) =>
    (await dlock([...once, '--', 'echo', 'again'], { store })).stdout === 'again\n';

  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    test(`${signal}: the period is not done, and dlock ends by that signal`, async () => {
      const store = fileStore();
      const script = `trap "exit 0" TERM INT; ${blockingScript().script}`;
      const { started } = await running(once, script, { store });
      started.kill(signal);
      const outcome = await started;
      assert.equal(outcome.signal, signal);
      assertLine(outcome, new RegExp(`exited with 0 after ${signal}.*not done.*trap ""`));
      assert.equal((await statusOf(['import'], { store })).job, null);
      assert.ok(await runsAgain(store));
    });
  }

  test('the period is not done if the signal went to the whole group', async () => {
    const store = fileStore();
    const command = ['sh', '-c', 'trap "exit 0" TERM; kill 0'];
    const how = { env: { DLOCK_STORE: store }, detached: true, reject: false };
    const outcome = await execa(process.execPath, [cli, ...once, '--', ...command], how);
    assert.equal(outcome.signal, 'SIGTERM');
    assert.ok(await runsAgain(store));
  });

  test("the manual's trap works in bash, around a program that catches the signal", async () => {
    const store = fileStore();
    const { script, finish } = blockingScript();
    const program = `process.on('SIGTERM', () => {}); console.error('up'); child_process.execSync(process.argv[1])`;
    const shell = ['bash', '-c', 'trap "" TERM; "$@"; exit $?', 'bash'];
    const started = dlock(
      ['-v', ...once, '--', ...shell, process.execPath, '-e', program, script],
      { store },
    );
    const said = listenTo(started);
    await said('up\n');
    started.kill('SIGTERM');
    await said('passing SIGTERM on');
    await finish();
    assert.deepEqual([(await started).exitCode, await runsAgain(store)], [0, false]);
  });

  for (const [title, trap, signal, options] of [
    ['it ignores the signal', 'trap "" TERM', 'SIGTERM', once],
    ['the signal does not tell it to stop', 'trap : USR2', 'SIGUSR2', once],
    ['it has no period', 'trap : TERM', 'SIGTERM', ['import']],
  ] as const) {
    test(`it has succeeded if ${title}`, async () => {
      const store = fileStore();
      const { script, finish } = blockingScript();
      const started = dlock(
        ['-v', ...options, '--', 'sh', '-c', `${trap}; echo up >&2; ${script}`],
        {
          store,
        },
      );
      const said = listenTo(started);
      await said('up\n');
      started.kill(signal);
      await said(`passing ${signal} on`);
      await finish();
      assert.equal((await started).exitCode, 0);
      assert.equal(await runsAgain(store), options !== once);
    });
  }
});
