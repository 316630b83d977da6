/** The command as users run it: real processes, signals, stores and terminals. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { type ExecaError, execa, type Result } from 'execa';
import { listByPs, listProc } from '../../../src/cli/process/list.js';
import { eventually } from '../../../src/testing/fixture.js';
import {
  alive,
  assertLine,
  blockingScript,
  cli,
  dlock,
  fileStore,
  fresh,
  home,
  lines,
  listenTo,
  needsLinux,
  root,
  running,
} from '../../support/command.js';
import { sharedMemcached, startRedis } from '../../support/servers.js';

describe('exit codes', { concurrency: 3 }, () => {
  test('the exit code is that of the command, and dlock prints nothing', async () => {
    for (const code of [0, 75, 255]) {
      const { exitCode, stderr, stdout } = await dlock(['job', '--', 'sh', '-c', `exit ${code}`]);
      assert.deepEqual([exitCode, stderr, stdout], [code, '', '']);
    }
  });

  test('75 if another process holds the lock, or the code of -E', async () => {
    const store = fileStore();
    const { started } = await running(['job'], 'exec sleep 60', { store });
    const held = await dlock(['job', '--', 'true'], { store });
    assert.equal(held.exitCode, 75);
    assertLine(held, /lock "job": another process holds it/);
    assert.equal((await dlock(['-E', '9', 'job', '--', 'true'], { store })).exitCode, 9);
    const silent = await dlock(['-q', '--conflict-exit-code=0', 'job', '--', 'true'], { store });
    assert.deepEqual([silent.exitCode, silent.stderr], [0, '']);
    const waited = await dlock(['--wait', '2s', 'job', '--', 'true'], { store });
    assert.equal(waited.exitCode, 75);
    assert.match(String(waited.stderr), /lock "job": another process still holds it after 2 s/);
    started.kill('SIGTERM');
    assert.equal((await started).signal, 'SIGTERM');
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
  });

  test('0 if the period is finished, with a message; after a failure, the period runs again', async () => {
    const store = fileStore();
    const once = (code: number) =>
      dlock(['--once', '2026-11-24', 'job', '--', 'sh', '-c', `echo ran; exit ${code}`], { store });
    assert.deepEqual(await once(4).then(({ exitCode, stdout }) => [exitCode, stdout]), [
      4,
      'ran\n',
    ]);
    assert.deepEqual(await once(0).then(({ exitCode, stdout }) => [exitCode, stdout]), [
      0,
      'ran\n',
    ]);
    const done = await once(0);
    assert.deepEqual([done.exitCode, done.stdout], [0, '']);
    assertLine(done, /lock "job": another run has succeeded for the period "2026-11-24"/);
    const silent = await dlock(['-q', '--once', '2026-11-24', 'job', '--', 'false'], { store });
    assert.deepEqual([silent.exitCode, silent.stderr], [0, '']);
  });

  test('69 if the store cannot be reached', async () => {
    for (const store of ['memcache://127.0.0.1:1', 'redis://localhost:1']) {
      // The wait must outlast the first try to connect, or the message cannot name the cause.
      for (const wait of ['0', '2s']) {
        const outcome = await dlock(['-q', '--wait', wait, 'job', '--', 'echo'], { store });
        assert.equal(outcome.exitCode, 69, store);
        assert.equal(outcome.stdout, '');
        assertLine(outcome, /lock "job".*ECONNREFUSED/);
      }
    }
  });

  test('69 if the package of the client is missing, with the commands to install it', async () => {
    const lonely = await mkdtemp(join(tmpdir(), 'dlock-lonely-'));
    await writeFile(join(lonely, 'package.json'), '{"type":"module"}');
    await writeFile(join(lonely, 'cli.js'), await readFile(cli));
    for (const [store, name] of [
      ['redis://127.0.0.1:1', 'redis'],
      ['memcache://127.0.0.1:1', 'memcache-client'],
      ['postgres://127.0.0.1:1', 'pg'],
      ['mysql://127.0.0.1:1/app', 'mysql2'],
    ]) {
      const args = [join(lonely, 'cli.js'), '--store', store ?? '', 'job', '--', 'true'];
      const outcome = await execa(process.execPath, args, {
        reject: false,
        stripFinalNewline: false,
      });
      assert.equal(outcome.exitCode, 69);
      const both = `npm install dlock-js ${name}, or npx -p dlock-js -p ${name} dlock \\.\\.\\.\\n`;
      assertLine(outcome, new RegExp(`lock "job": .*: ${both}`));
    }
    await rm(lonely, { recursive: true });
  });

  test('127 if the command is not found, and 126 if it cannot be executed; the lock is free again', async () => {
    const store = fileStore();
    const plain = fresh('plain');
    await writeFile(plain, 'no program');
    const missing = await dlock(['job', '--', 'no-such-command'], { store });
    assert.equal(missing.exitCode, 127);
    assertLine(missing, /lock "job": no-such-command: command not found/);
    assert.equal((await dlock(['job', '--', '/no/such/command'], { store })).exitCode, 127);
    for (const command of [plain, home]) {
      const outcome = await dlock(['job', '--', command], { store });
      assert.equal(outcome.exitCode, 126);
      assertLine(outcome, /lock "job": .* cannot be executed \(EACCES\)/);
    }
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
  });

  test('64 for invalid arguments, before any other step', async () => {
    const wrong: [string[], RegExp][] = [
      [['backup', 'du', '-h', '.'], /put -- between/],
      [['--store', 'nonsense', 'job', '--', 'true'], /URL/],
      [['--store', './locks', 'job', '--', 'true'], /for a directory, file:\/\/\//],
      [['--store', 'file:locks', 'job', '--', 'true'], /absolute path/],
      [['--store', 'file://', 'job', '--', 'true'], /absolute path/],
      [['--store', 'redis:1', 'job', '--', 'true'], /not of the form redis:/],
      [
        ['--store', 'memcache://u:p@127.0.0.1:1', 'job', '--', 'true'],
        /cannot log in to Memcached/,
      ],
      [
        ['--ttl', '60d', '--store', 'memcache://127.0.0.1:1', 'job', '--', 'true'],
        /ttl of lock "job" must be/,
      ],
    ];
    const outcomes = await inTurns(wrong, ([args]) => dlock(['-q', ...args]));
    for (const [index, [args, message]] of wrong.entries()) {
      const outcome = outcomes[index] as Result;
      assert.equal(outcome.exitCode, 64, args.join(' '));
      assertLine(outcome, message);
      assert.match(String(outcome.stderr), /see dlock --help/);
    }
  });

  test('76 if the lock is lost: the command has time to clean up, and the loss is reported once', async () => {
    const store = fileStore();
    const script =
      'trap "trap \\"\\" TERM; sleep 0.2; echo stopped; exit" TERM; echo ready >&2; sleep 60 & wait';
    const started = dlock(['-v', '--ttl', '12s', 'job', '--', 'sh', '-c', script], { store });
    await listenTo(started)('ready');
    await rm(fileURLToPath(store), { recursive: true });
    const { exitCode, stdout, stderr } = await started;
    assert.deepEqual([exitCode, stdout], [76, 'stopped\n']);
    assert.equal(String(stderr).match(/is lost/g)?.length, 1, String(stderr));
  });
});

/** Runs a few at a time, since the machine may be small. */
async function inTurns<T, U>(values: T[], act: (value: T) => Promise<U>): Promise<U[]> {
  const results: U[] = [];
  for (let start = 0; start < values.length; start += 4) {
    results.push(...(await Promise.all(values.slice(start, start + 4).map(act))));
  }
  return results;
}

test('--help fits a terminal, names every option, variable and exit code, and needs no store', async () => {
  const { exitCode, stdout, stderr } = await dlock(['--help'], { store: 'nonsense' });
  assert.deepEqual([exitCode, stderr], [0, '']);
  for (const line of String(stdout).split('\n')) assert.ok(line.length <= 80, line);
  const source = await readFile(join(root, 'src/cli/flags.ts'), 'utf8');
  const options = [...source.matchAll(/^ {2}'?([\w-]+)'?: \{ type:/gm)].map((match) => match[1]);
  assert.ok(options.includes('ttl'));
  for (const option of options) assert.match(String(stdout), new RegExp(`--${option}\\b`));
  for (const word of ['STORE', 'NAME', 'FENCE', 'TTL', 'MAX_HOLD', 'RUN', 'OWNER']) {
    assert.match(String(stdout), new RegExp(`^  DLOCK_${word}`, 'm'));
  }
  for (const code of [0, 64, 69, 70, 75, 76, 78, 124, 126, 127]) {
    assert.match(String(stdout), new RegExp(`^  ${code} `, 'm'));
  }
});

test('--version prints the version of the package', async () => {
  const manifest = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'));
  assert.equal((await dlock(['--version'])).stdout, `${manifest.version}\n`);
});

describe('the command', { concurrency: 3 }, () => {
  test('gets its arguments unchanged, stdin, and the environment', async () => {
    const store = fileStore();
    const odd = ['$HOME', '; exit 9', '--', '-v', '', 'two words'];
    const script = 'printf "%s|" "$@"; cat';
    const started = dlock(['job', '--', 'sh', '-c', script, 'sh', ...odd], {
      store,
      env: { OTHER: 'kept', DLOCK_FENCE: 'of another' },
    });
    started.stdin?.end('typed');
    assert.equal((await started).stdout, `${odd.join('|')}|typed`);
    const env = { OTHER: 'kept', DLOCK_FENCE: 'of another' };
    const limits = ['--ttl', '1m', '--max-hold', '1h'];
    const { stdout } = await dlock([...limits, 'job', '--', 'env'], { store, env });
    assert.match(String(stdout), /^OTHER=kept$/m);
    assert.match(String(stdout), /^DLOCK_NAME=job$/m);
    assert.match(String(stdout), /^DLOCK_TTL=60000$/m);
    assert.match(String(stdout), /^DLOCK_MAX_HOLD=3600000$/m);
    assert.match(String(stdout), /^DLOCK_FENCE=\d+$/m);
    assert.doesNotMatch(String(stdout), /^[^=]*=[0-9a-f]{32}$/m, 'no token');
    const memcached = `memcache://${await sharedMemcached()}`;
    const fenceless = await dlock([fresh('job'), '--', 'env'], { store: memcached, env });
    assert.doesNotMatch(String(fenceless.stdout), /DLOCK_FENCE/);
  });

  test('a name that looks like an option follows a separate --', async () => {
    const { stdout, exitCode } = await dlock(['-v', '--', '-q', '--', 'printenv', 'DLOCK_NAME']);
    assert.deepEqual([exitCode, stdout], [0, '-q\n']);
  });

  test('dlock ends with the command, even if a background process keeps stdout open', async () => {
    const store = fileStore();
    const left = fresh('left');
    const started = dlock(['job', '--', 'sh', '-c', `sleep 60 & echo $! > ${left}; exit 5`], {
      store,
    });
    const code = await new Promise((resolve) => started.nodeChildProcess.once('exit', resolve));
    assert.equal(code, 5);
    const [pid] = await lines(left);
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
    assert.ok(alive(Number(pid)), 'the background process is still running');
    process.kill(Number(pid), 'SIGKILL');
    assert.equal((await started).stderr, '');
  });

  test('--min-hold keeps the lock after the command has ended', async () => {
    const store = fileStore();
    assert.equal((await dlock(['--min-hold', '1m', 'job', '--', 'true'], { store })).exitCode, 0);
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 75);
  });

  test('-n allows that many at once, --shared any number, and the default is one', async () => {
    const store = fileStore();
    const { script, finish } = blockingScript();
    const holders = [
      await running(['-n', '2', 'job'], script, { store }),
      await running(['--limit', '2', 'job'], script, { store }),
    ];
    const outcomes: [string[], number][] = [
      [['-n', '2', 'job'], 75],
      [['job'], 75],
      [['-n', '3', 'job'], 0],
      [['--shared', 'job'], 0],
    ];
    for (const [options, exitCode] of outcomes) {
      const outcome = await dlock([...options, '--', 'true'], { store });
      assert.equal(outcome.exitCode, exitCode, `${options}: ${outcome.stderr}`);
    }
    await finish();
    for (const { started } of holders) assert.equal((await started).exitCode, 0);
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
  });

  test('--also takes several locks, or none if one of them is held', async () => {
    const store = fileStore();
    const { script, finish } = blockingScript();
    const { started } = await running(['--also', 'b', 'c', '--also', 'a'], script, { store });
    for (const name of ['a', 'b', 'c']) {
      assert.equal((await dlock([name, '--', 'true'], { store })).exitCode, 75, name);
    }
    const refused = await dlock(['--also', 'a', '--also', 'd', 'e', '--', 'true'], { store });
    assert.equal(refused.exitCode, 75);
    assertLine(refused, /lock "e": another process holds it/);
    for (const name of ['d', 'e']) {
      assert.equal((await dlock([name, '--', 'true'], { store })).exitCode, 0, name);
    }
    const waiting = dlock(['--wait', '30s', '--also', 'b', 'a', '--', 'true'], { store });
    await finish();
    assert.equal((await started).exitCode, 0);
    assert.equal((await waiting).exitCode, 0);
  });
});

describe('messages', { concurrency: 3 }, () => {
  test('a likely mistake gets one warning, even with -q, and the command runs', async () => {
    const outcome = await dlock(['-q', '--wait', '1M', 'job', '--', 'echo', 'ran']);
    assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n']);
    assertLine(outcome, /warning: --wait 1M is read as minutes/);
  });

  test('a URL or a prefix that is too long is a usage error', async () => {
    const long = 'x'.repeat(100_001);
    for (const args of [['job', '--', 'true'], ['--status'], ['--check']]) {
      const outcomes = [
        await dlock(args, { store: `redis://:${long}@127.0.0.1:1` }),
        await dlock(['--store', 'redis://127.0.0.1:1', '--prefix', long, ...args]),
      ];
      for (const outcome of outcomes) {
        assert.equal(outcome.exitCode, 64);
        assertLine(outcome, /must have at most 100000 characters, not \d+ \(see dlock --help\)/);
      }
    }
  });

  test('control characters in names are escaped', async () => {
    const name = 'a\u001b[31m\nb\u009b2J\u202e';
    const outcome = await dlock([name, '--', 'no-such-command']);
    assert.equal(outcome.exitCode, 127);
    assertLine(outcome, /lock/);
    assert.doesNotMatch(String(outcome.stderr).trimEnd(), /[\p{Cc}\p{Cf}]/u);
  });

  test('-v prints each step to stderr, and nothing to stdout', async () => {
    const { stderr, stdout, exitCode } = await dlock(['-v', 'job', '--', 'sh', '-c', 'exit 3']);
    assert.deepEqual([exitCode, stdout], [3, '']);
    const said = String(stderr).split('\n').slice(0, -1);
    for (const line of said) assert.match(line, /^dlock: lock "job": /);
    const steps = [
      /the store is file:/,
      /granted for 30 s, with fence/,
      /runs as process/,
      /ended with 3/,
      /released/,
    ];
    assert.equal(said.length, steps.length);
    for (const [index, step] of steps.entries()) assert.match(said[index] ?? '', step);
  });

  test('a closed stderr or a full disk does not change the exit code', async () => {
    const command = [process.execPath, cli, '--store', fileStore(), '-v', 'job', '--'];
    const shell = (redirection: string) =>
      execa('sh', ['-c', `exec "$@" sh -c 'exit 3' ${redirection}`, 'sh', ...command], {
        reject: false,
      });
    assert.equal((await shell('2>&-')).exitCode, 3);
    if (existsSync('/dev/full')) assert.equal((await shell('2>/dev/full')).exitCode, 3);
    const started = dlock(['-v', 'job', '--', 'sh', '-c', 'exit 3'], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    started.stderr?.destroy();
    const code = await new Promise((resolve) => started.nodeChildProcess.once('exit', resolve));
    await started.catch((error: ExecaError) => error);
    assert.equal(code, 3);
  });

  test('the lock is kept beyond its ttl, even if nobody reads stderr', async () => {
    const store = fileStore();
    const begun = `${fileURLToPath(store)}.begun`;
    const wait = blockingScript();
    const flood = 'yes "a long line" | head -c 300000 >&2 & flood=$!';
    const script = `touch ${begun}; ${flood}; ${wait.script}; kill $flood; exit 3`;
    const started = dlock(['-v', '--ttl', '8s', '--grace', '0', 'job', '--', 'sh', '-c', script], {
      store,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    started.stderr?.pause();
    await eventually('the command runs', () => existsSync(begun));
    const held = await dlock(['--wait', '9s', 'job', '--', 'true'], { store });
    assert.equal(held.exitCode, 75);
    await wait.finish();
    started.stderr?.resume();
    assert.equal((await started).exitCode, 3);
  });

  test('a password is in no command line and in no message', { skip: needsLinux }, async () => {
    const password = 'pa%40ss w?rd#1'.replace(' ', '%20').replace('?', '%3F').replace('#', '%23');
    const plain = decodeURIComponent(password);
    await using server = await startRedis(['--requirepass', plain]);
    const right = server.url.replace('//', `//:${password}@`);
    // Prints the command lines of dlock and of all processes that it has started.
    const list = `
      for id in $PPID $(cat /proc/$PPID/task/*/children); do tr "\\0" " " < /proc/$id/cmdline; done
      exit 3`;
    const good = await dlock(['-v', 'job', '--', 'sh', '-c', list], { store: right });
    assert.equal(good.exitCode, 3);
    const commandLines = String(good.stdout);
    assert.match(commandLines, /for id in/);
    const bad = [
      server.url.replace('//', '//:wrong%21secret@'),
      'redis://:wrong!secret@127.0.0.1:1',
      'redis://user:12#wrong!secret@127.0.0.1:1',
      'redis://user:12?wrong!secret@127.0.0.1:1',
      'redis://user:12/wrong!secret@127.0.0.1:1',
      'redis://user:wrong!secret@:::',
      'memcache://user:wrong!secret@127.0.0.1:1',
      'nonsense://user:wrong!secret@127.0.0.1:1',
      'redis://:wrong!secret@127.0.0.1:1,redis://:wrong!secret@127.0.0.1:2',
    ];
    const outcomes = await inTurns(bad, (store) => dlock(['-v', 'job', '--', 'true'], { store }));
    for (const { exitCode, stderr } of outcomes) {
      assert.ok(exitCode === 64 || exitCode === 69, String(stderr));
    }
    const said = [commandLines, good.stderr, ...outcomes.map(({ stderr }) => stderr)].join('\n');
    for (const secret of [password, plain, 'wrong!secret', 'wrong%21secret', 'secret@']) {
      assert.ok(!said.includes(secret), said);
    }
  });
});

test('without /proc, the processes are listed by ps', async () => {
  const children = listByPs().filter(({ parent }) => parent === process.ppid);
  assert.ok(children.some(({ pid, started }) => pid === process.pid && started));
  if (process.platform !== 'linux') return;
  assert.ok(listProc().some(({ pid, parent }) => pid === process.pid && parent === process.ppid));
});

test('a link in place of the directory is rejected', async () => {
  const path = fresh('trap');
  await mkdir(`${path}-real`);
  await symlink(`${path}-real`, path);
  const outcome = await dlock(['job', '--', 'true'], { store: pathToFileURL(path).href });
  assert.equal(outcome.exitCode, 69);
  assertLine(outcome, /lock "job".*must be a directory, not a link/);
});
