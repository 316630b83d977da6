/** The command on systems that differ from Debian. A preloaded script imitates each difference. */
import assert from 'node:assert/strict';
import { symlink, writeFile } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { dlock, fresh, listenTo, needsLinux } from '../../support/command.js';

/** Returns the variables under which dlock starts `shell` in place of /bin/sh, and first runs `more`. */
async function withShell(shell: string, more = ''): Promise<NodeJS.ProcessEnv> {
  const file = `${fresh('preload')}.cjs`;
  const script = `
    const processes = require('node:child_process');
    const { spawn } = processes;
    processes.spawn = (program, ...rest) => spawn(program === '/bin/sh' ? '${shell}' : program, ...rest);
    require('node:module').syncBuiltinESMExports();
    ${more}`;
  await writeFile(file, script);
  return { NODE_OPTIONS: `--require ${file}` };
}

/** Windows has no /bin/sh, and Node.js knows no SIGCONT there. */
const asWindows = () =>
  withShell(
    '/no/such/shell',
    `Object.defineProperty(process, 'platform', { value: 'win32' });
    const { kill } = process;
    process.kill = (pid, signal) => kill(pid, signal === 'SIGCONT' ? 'SIGUNKNOWN' : signal);`,
  );

describe('on other systems', { concurrency: true, skip: needsLinux }, () => {
  test('where /bin/sh is bash, TMOUT and SHELLOPTS do not affect the watchdog', async () => {
    const shell = fresh('sh');
    await symlink('/bin/bash', shell);
    const env = { ...(await withShell(shell)), TMOUT: '0.1', SHELLOPTS: 'xtrace' };
    const command = ['env', '-u', 'SHELLOPTS', 'sh', '-c', 'sleep 2; echo $TMOUT'];
    const { exitCode, stdout, stderr } = await dlock(['job', '--', ...command], { env });
    assert.deepEqual([exitCode, stdout, stderr], [0, '0.1\n', '']);
  });

  test('without a shell, dlock warns that it has no watchdog', async () => {
    const { exitCode, stderr } = await dlock(['job', '--', 'true'], {
      env: await withShell('/no/such/shell'),
    });
    assert.equal(exitCode, 0);
    assert.match(`${stderr}`, /if dlock is killed, the command will keep running/);
  });

  test('if the second dlock cannot read /proc, the shell of the watchdog stops the command', async () => {
    const env = await withShell(
      '/bin/sh',
      `const fs = require('node:fs');
      for (const name of process.argv[2] === '--internal-watchdog' ? ['readFileSync', 'readlinkSync'] : []) {
        const read = fs[name];
        fs[name] = (path, ...rest) => read(String(path).startsWith('/proc') ? '/no/proc' : path, ...rest);
      }
      require('node:module').syncBuiltinESMExports();`,
    );
    const started = dlock(['-v', 'job', '--', 'sh', '-c', 'sleep 30; echo survived'], { env });
    await listenTo(started)('the command runs');
    started.kill('SIGKILL');
    const { stdout, stderr } = await started;
    assert.equal(stdout, '');
    assert.match(`${stderr}`, /the watchdog has tried to kill/);
  });

  test('on Windows, a run prints nothing', async () => {
    const { exitCode, stderr } = await dlock(['job', '--', 'true'], { env: await asWindows() });
    assert.deepEqual([exitCode, stderr], [0, '']);
  });

  test('on Windows, a command that was stopped is not said to be still running', async () => {
    const args = ['--max-hold', '3s', 'job', '--', 'sleep', '60'];
    const { stderr } = await dlock(args, { env: await asWindows() });
    assert.match(`${stderr}`, /stopping the command/);
    assert.doesNotMatch(`${stderr}`, /no permission/);
  });
});
