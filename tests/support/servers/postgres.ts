/**
 * Provides PostgreSQL: a shared server from the environment, or Debian's, which it starts on this machine. It does not
 * use Docker.
 */
import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { Pool } from 'pg';
import type { OwnServer } from '../servers.js';
import { initialData } from './cache.js';
import { locate, provide } from './install.js';
import { onFreePort } from './ports.js';
import { asUser, existingUser, hasStopped } from './processes.js';

const variable = 'DLOCK_TEST_POSTGRES_URL';
const program = { program: 'initdb', debianPackage: 'postgresql' };

/**
 * Runs one server. The script reads orders, and answers each with the process ids of the server. When its input ends,
 * the test process has ended in some way, and the script removes the server and its data. $1: port; $2: the initial
 * data; the other arguments are for the server.
 */
const script = `
port=$1
initial=$2
shift 2
data=
server=
family() {
  ps -A -o pid= -o ppid= | while read -r pid parent; do
    if [ "$pid" = "$server" ] || [ "$parent" = "$server" ]; then echo "$pid"; fi
  done
}
# A process may have ended meanwhile.
tell() {
  signal=$1
  shift
  kill -"$signal" "$@" 2> /dev/null || true
}
stop() {
  [ -n "$server" ] || return 0
  tell STOP "$server"
  killed=$(family)
  tell KILL $killed
  # Killed processes that nobody has waited for (state Z) are dead as well.
  for pid in $killed; do
    while state=$(ps -o stat= -p "$pid") && [ "\${state#Z}" = "$state" ]; do sleep 0.02; done
  done
  # A killed server leaves its segment of shared memory behind.
  ipcrm -m $(sed -n '7s/.* //p' "$data/postmaster.pid") 2> /dev/null || true
  rm -f "$data/postmaster.pid"
  server=
}
end() {
  trap '' HUP INT TERM
  stop
  [ -z "$data" ] || rm -r "$data"
}
trap end EXIT
trap "trap '' HUP INT TERM; exit" HUP INT TERM
data=$(mktemp -d -t dlock-postgres.XXXXXX)
cp -R "$initial"/* "$data"
# By default, these files are in /dev/shm, and stay there if the server is killed.
echo 'dynamic_shared_memory_type = mmap' >> "$data/postgresql.conf"
while read -r order; do
  case $order in
    start)
      if ! pg_ctl start -w -D "$data" -l "$data/log" -o "-h 127.0.0.1 -p $port -k '' -F $*" >&2; then
        cat "$data/log" >&2
        exit 1
      fi
      server=$(head -n 1 "$data/postmaster.pid") ;;
    freeze) tell STOP "$server"; tell STOP $(family) ;;
    thaw) tell CONT $(family) ;;
    kill) stop ;;
  esac
  echo $(family)
done`;

let shared: Promise<string> | undefined;

/** The URL of a PostgreSQL server that all tests of this process share. */
export function sharedPostgres(): Promise<string> {
  const url = process.env[variable];
  shared ??= url ? Promise.resolve(url) : startPostgres().then(({ url }) => url);
  return shared;
}

/** A pool and a URL with a schema of their own, on the shared server. */
export async function openSchema(): Promise<AsyncDisposable & { url: string; pool: Pool }> {
  const schema = `dlock_${randomUUID().replaceAll('-', '_')}`;
  const url = new URL(await sharedPostgres());
  url.searchParams.set('options', `-c search_path=${schema}`);
  const pool = new Pool({ connectionString: url.href });
  await pool.query(`CREATE SCHEMA "${schema}"`);
  const close = async () => {
    await pool.query(`DROP SCHEMA "${schema}" CASCADE`);
    await pool.end();
  };
  return { url: url.href, pool, [Symbol.asyncDispose]: close };
}

/**
 * Starts a server for a single test. It keeps its data when it is killed and restarted.
 *
 * @param args further arguments of `postgres`, such as `-c max_connections=300`.
 */
export async function startPostgres(args: string[] = []): Promise<OwnServer & { url: string }> {
  const initial = await providePostgres();
  return onFreePort((port) => launch(port, [initial, ...args]));
}

/** Gets the programs, and resolves to the initial data of a server. Otherwise it says how to install them. */
export async function providePostgres(): Promise<string> {
  try {
    await provide(program);
    await provide({ program: 'ps', debianPackage: 'procps' });
    return await initialData(locate('initdb') as string, createData);
  } catch (error) {
    throw new Error(`There is no PostgreSQL for the tests. Do one of these:
- set ${variable} to one that runs, such as postgres://postgres@127.0.0.1:5432/postgres (enough for the tests that only use it);
- install it: apt-get update && apt-get install -y ${program.debianPackage}
What was tried: ${(error as Error).message}.`);
  }
}

async function createData(folder: string): Promise<void> {
  const user = asUser('postgres');
  if (user.length > 0) await execa('chown', [existingUser('postgres'), folder]);
  const options = '--username postgres --auth trust --no-locale --encoding UTF8 --no-sync';
  const [file, ...args] = [...user, 'initdb', '--pgdata', folder, ...options.split(' ')];
  await execa(file as string, args, { cwd: '/', stdin: 'ignore' });
  // The user may be another one in a later run.
  await execa('chmod', ['-R', 'a+rX', folder]);
}

/** @throws an Error with the output of the server if it does not start. */
async function launch(port: number, args: string[]): Promise<OwnServer & { url: string }> {
  const keeper = keep(port, args);
  const answers = createInterface({ input: keeper.stdout })[Symbol.asyncIterator]();
  const pipes = [keeper.stdin, keeper.stdout, keeper.stderr] as unknown as Socket[];
  /** Keeps the test process alive only while an order is pending. */
  const order = async (word: string): Promise<number[]> => {
    for (const each of [keeper.nodeChildProcess, ...pipes]) each.ref();
    keeper.stdin.write(`${word}\n`);
    const { done, value = '' } = await answers.next();
    if (done) throw new Error(`PostgreSQL does not come up: ${(await keeper).stderr}`);
    for (const each of [keeper.nodeChildProcess, ...pipes]) each.unref();
    return value.split(' ').filter(Boolean).map(Number);
  };
  await order('start');
  const freeze = async () => {
    const processes = await order('freeze');
    for (const id of processes) while (!(await hasStopped(id))) await sleep(1);
  };
  const stop = async () => {
    keeper.nodeChildProcess.ref();
    if (keeper.stdin.writable) keeper.stdin.end();
    await keeper;
  };
  return {
    port,
    url: `postgres://postgres@127.0.0.1:${port}/postgres`,
    freeze,
    thaw: async () => void (await order('thaw')),
    kill: async () => void (await order('kill')),
    restart: async () => {
      await order('kill');
      await order('start');
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

/** The server refuses to run as root. The other user may not have access to the TMPDIR of root. */
function keep(port: number, args: string[]) {
  const user = asUser('postgres');
  const [file = '', ...rest] = [...user, 'sh', '-euc', script, 'sh', `${port}`, ...args];
  return execa(file, rest, {
    cleanup: true,
    cwd: '/',
    forceKillAfterDelay: false,
    reject: false,
    stdin: 'pipe',
  });
}
