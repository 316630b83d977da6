/** The directory for locks if no store is named. */
import assert from 'node:assert/strict';
import files from 'node:fs';
import { chmod, chown, copyFile, mkdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { execa } from 'execa';
import { userDirectory } from '../../../src/cli/home.js';
import { UnusableStore } from '../../../src/open/client.js';
import {
  assertLine,
  cli,
  dlock,
  fileStore,
  fresh,
  home,
  needsLinux,
} from '../../support/command.js';

const user = process.getuid?.() ?? -1;
const notRoot = user === 0 ? false : 'only root can create files and processes of other users';

const { failed } = await execa('unshare', ['--mount', 'true'], { reject: false });
const noMounts = failed ? 'this user cannot create mount namespaces' : false;

const container = ['--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];
const noContainers =
  (await execa('unshare', [...container, 'true'], { reject: false })).failed &&
  'this user cannot create PID namespaces';

async function newHome(): Promise<string> {
  const path = fresh('home');
  await mkdir(path);
  return path;
}

const refused = (pattern: RegExp) => (error: unknown) =>
  error instanceof UnusableStore && pattern.test(error.message) && /--store/.test(error.message);

test('in a container that may have replicas, dlock needs a store, and names its own directory as one', async () => {
  const command = ['job', '--', 'echo', 'ran'];
  const inPod = (variable: string, store?: string) =>
    dlock(command, { env: { [variable]: 'set', DLOCK_STORE: store } });
  const variables = [
    'KUBERNETES_SERVICE_HOST',
    'K_SERVICE',
    'CLOUD_RUN_WORKER_POOL',
    'GAE_SERVICE',
  ];
  for (const variable of variables) {
    const refusal = await inPod(variable);
    assert.deepEqual([refusal.exitCode, refusal.stdout], [69, '']);
    assertLine(refusal, new RegExp(`${variable} is set.*DLOCK_STORE.* file:///\\S*dlock`));
  }
  assert.equal((await inPod('KUBERNETES_SERVICE_HOST', fileStore())).stdout, 'ran\n');
});

describe('under cron, which drops the variables of its container', { skip: noContainers }, () => {
  /** Runs dlock with an empty environment, as the child of a process 1 that has `env`. */
  function underCron(env: NodeJS.ProcessEnv, setUp = 'true') {
    const cron = `mount -t tmpfs none /run && ${setUp} && env -i PATH="$PATH" "$@"; exit $?`;
    const command = [process.execPath, cli, `cron-${process.pid}`, '--', 'echo', 'ran'];
    return execa('unshare', [...container, 'sh', '-c', cron, 'cron', ...command], {
      env,
      reject: false,
      stripFinalNewline: false,
    });
  }

  test('dlock finds the platform in the environment of process 1', async () => {
    const refusal = await underCron({ DYNO: 'web.1', DLOCK_STORE: fileStore() });
    assert.deepEqual([refusal.exitCode, refusal.stdout], [69, '']);
    assertLine(refusal, /DYNO is set in process 1.*DLOCK_STORE.*in the crontab/);
  });

  test("dlock recognises Kubernetes by the pod's service account", async () => {
    const refusal = await underCron({}, 'mkdir -p /run/secrets/kubernetes.io');
    assert.deepEqual([refusal.exitCode, refusal.stdout], [69, '']);
    assertLine(refusal, /kubernetes\.io exists.*DLOCK_STORE.*in the crontab/);
  });

  test('in any other container, the command runs', async () => {
    const outcome = await underCron({ DYNO: '' });
    assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], outcome.stderr);
  });
});

describe('the home directory from the list of users', () => {
  test('the locks are in a private directory inside it, also if it is a link', async () => {
    const own = await newHome();
    const link = fresh('link');
    await symlink(own, link);
    assert.equal(userDirectory(own), join(own, '.local/state/dlock'));
    assert.equal(userDirectory(link), join(link, '.local/state/dlock'));
    assert.equal((await stat(join(own, '.local/state/dlock'))).mode & 0o777, 0o700);
  });

  test('without a home directory, the locks are in /tmp', () => {
    for (const none of ['', '/nonexistent'])
      assert.equal(userDirectory(none), `/tmp/dlock-${user}`);
  });

  test('an error if it is missing, a file, or a relative path', async () => {
    const file = fresh('file');
    await writeFile(file, '');
    assert.throws(() => userDirectory(fresh('missing')), refused(/ENOENT/));
    assert.throws(() => userDirectory(file), refused(/ENOTDIR/));
    assert.throws(() => userDirectory('home/user'), refused(/not an absolute path/));
  });

  test('an error if the directory for the locks cannot be created or written to', async () => {
    const occupied = await newHome();
    await writeFile(join(occupied, '.local'), '');
    assert.throws(() => userDirectory(occupied), refused(/ENOTDIR|EEXIST/));
    const readOnly = await newHome();
    await chmod(readOnly, 0o500);
    // Root can write to read-only directories.
    if (user !== 0) assert.throws(() => userDirectory(readOnly), refused(/EACCES/));
  });

  test('an error if the system allows no new directories in it', async (t) => {
    const mounted = await newHome();
    const { mock } = t.mock.method(files, 'mkdirSync', (path: string, options: object) => {
      assert.ok(!('recursive' in options), 'Node.js 26.0 would never return');
      throw Object.assign(new Error(`ENOENT: mkdir '${path}'`), { code: 'ENOENT' });
    });
    syncBuiltinESMExports();
    try {
      assert.throws(() => userDirectory(mounted), refused(/ENOENT: mkdir/));
    } finally {
      mock.restore();
      syncBuiltinESMExports();
    }
  });

  test('an error if it belongs to another user', { skip: notRoot }, async () => {
    const foreign = await newHome();
    await chown(foreign, 12_345, 12_345);
    assert.throws(() => userDirectory(foreign), refused(/belongs to user 12345/));
  });
});

describe('as another user', { skip: needsLinux || notRoot }, () => {
  let readable: string;

  before(async () => {
    await chmod(home, 0o755);
    readable = join(home, 'cli.js');
    await copyFile(cli, readable);
  });

  /** Runs dlock as that user and without a store. HOME and TMPDIR must have no effect. */
  function dlockAs(uid: number, ...args: string[]) {
    const command = ['setpriv', `--reuid=${uid}`, `--regid=${uid}`, '--clear-groups'];
    return execa('env', [...command, process.execPath, readable, ...args], {
      env: { DLOCK_STORE: undefined, HOME: '/tmp', TMPDIR: '/var/tmp' },
      reject: false,
      stripFinalNewline: false,
    });
  }

  test('the locks of an unlisted user are in /tmp', async () => {
    const uid = 2_000_000_000 + process.pid;
    const directory = `/tmp/dlock-${uid}`;
    const outcome = await dlockAs(uid, '-v', 'job', '--', 'echo', 'ran');
    assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], outcome.stderr);
    assert.match(outcome.stderr, new RegExp(`no store is named; .* machine, in ${directory}\n`));
    assert.equal((await stat(directory)).uid, uid);
    await rm(directory, { recursive: true });
  });

  test('69 and a hint about --store if the home directory belongs to root', async () => {
    const { stdout } = await execa('getent', ['passwd']);
    const users = stdout.split('\n').map((line) => line.split(':'));
    const foreign = users.find(([, , uid, , , home]) => uid !== '0' && home === '/usr/sbin');
    assert.ok(foreign, 'daemon, on Debian');
    const outcome = await dlockAs(Number(foreign[2]), 'job', '--', 'echo', 'ran');
    assert.deepEqual([outcome.exitCode, outcome.stdout], [69, ''], outcome.stderr);
    assertLine(outcome, /lock "job": .*belongs to user 0.*--store/);
  });

  for (const wait of ['0', 'forever']) {
    const title = `69 if the home directory is hidden, as by ProtectHome= (--wait ${wait})`;
    test(title, { skip: noMounts }, async () => {
      const hide = 'mount -t tmpfs -o ro none "$(getent passwd 0 | cut -d: -f6)" && exec "$@"';
      // Node.js itself may be installed in that directory.
      const command = ['--mount', 'sh', '-c', hide, 'sh', `/proc/${process.pid}/exe`, readable];
      const outcome = await execa('unshare', [...command, '--wait', wait, 'job', '--', 'true'], {
        env: { DLOCK_STORE: undefined },
        reject: false,
        stripFinalNewline: false,
      });
      assert.equal(outcome.exitCode, 69, outcome.stderr);
      assertLine(outcome, /lock "job": .*(EROFS|ENOENT).*--store/);
    });
  }
});
