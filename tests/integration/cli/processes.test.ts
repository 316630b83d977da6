/** Which processes dlock stops when the lock is lost, if /proc does not list all of them. */
import assert from 'node:assert/strict';
import { chown, copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import { cli, lines } from '../../support/command.js';

/** A user without privileges. */
const nobody = 65_534;
/** Runs a command in new mount and PID namespaces, so that the machine's own /proc stays as it is. */
const unshare = ['--mount', '--pid', '--fork', '--kill-child'];

/** How to change /proc, and whether dlock can still list the processes that the command has started. */
const variants = {
  'an empty /proc': { mount: 'mount -t tmpfs none /proc', listed: false },
  'a /proc that may not be listed': {
    mount: 'mount -t tmpfs -o mode=0711 none /proc',
    listed: false,
  },
  'the /proc of another namespace': { mount: ':', listed: false },
  'a /proc that hides the processes of others': {
    mount: 'mount -t proc -o hidepid=2 none /proc',
    listed: true,
  },
};

/** The script of the command and of its child. It logs SIGTERM, and keeps running. */
const script = `trap 'echo >> $asked' TERM; echo >> $ready; while :; do sleep 0.1; done`;

describe('the lock is lost', { concurrency: 4 }, async () => {
  const { failed } = await execa('unshare', [...unshare, 'true'], { reject: false });
  const skip = failed && 'only root can create the namespaces for these tests';
  let directory: string;

  before(async () => {
    directory = await mkdtemp(join(tmpdir(), 'dlock-processes-'));
    await copyFile(cli, join(directory, 'cli.js'));
    await writeFile(join(directory, 'package.json'), '{"type":"module"}');
    await chown(directory, nobody, nobody);
  });
  after(() => rm(directory, { recursive: true, force: true }));

  /** Runs dlock until its lock is lost. */
  async function loseLock(mount: string) {
    const path = await mkdtemp(join(directory, 'run-'));
    await chown(path, nobody, nobody);
    const [store, ready, asked] = [join(path, 'store'), join(path, 'ready'), join(path, 'asked')];
    const both = `(${script}) & ${script}`;
    const run = `${mount}; exec setpriv --reuid=${nobody} --regid=${nobody} --clear-groups "$@"`;
    // dlock must not be the first process of the namespace, since signals cannot end that process.
    const inNamespace = ['sh', '-c', `(${run}); exit $?`, 'sh', process.execPath];
    const args = [join(directory, 'cli.js'), '--ttl', '12s', '--grace', '4s', 'job', '--'];
    const started = execa('unshare', [...unshare, ...inNamespace, ...args, 'sh', '-c', both], {
      cwd: directory,
      env: { DLOCK_STORE: pathToFileURL(store).href, asked, ready },
      reject: false,
      stripFinalNewline: false,
    });
    await eventually('it runs', async () => (await lines(ready)).length === 2, 60_000);
    await rm(store, { recursive: true });
    const { exitCode, stderr } = await started;
    return { exitCode, said: String(stderr), asked: (await lines(asked)).length };
  }

  for (const [what, { mount, listed }] of Object.entries(variants)) {
    test(`${what}: the command gets SIGTERM, then SIGKILL`, { skip }, async () => {
      const { exitCode, said, asked } = await loseLock(mount);
      assert.equal(exitCode, 76, said);
      assert.equal(asked, listed ? 2 : 1);
      assert.equal(/does not list its processes; .* may still run/.test(said), !listed, said);
    });
  }
});
