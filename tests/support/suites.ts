/**
 * Runs a suite of test files. This file says which files belong to `npm test`, and which run only at night.
 *
 * Usage: suites.ts SUITE [PART_OF_A_PATH...] [--option-of-node=value...]
 */
import { existsSync, readdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { skipUnlessRequired } from './servers/install.js';
import { memcached, redis } from './servers/kinds.js';
import { providePostgres } from './servers/postgres.js';
import { provideServer } from './servers.js';

const provideRedis = () => provideServer(redis);
const provideMemcached = () => provideServer(memcached);

/** The integration tests of `npm test`, and their servers. They may import only packages of the root. */
const quick: Record<string, (() => Promise<unknown>)[]> = {
  'tests/integration/cli/command.test.ts': [provideRedis, provideMemcached],
  'tests/integration/compatibility/released.test.ts': [provideRedis, provideMemcached],
  'tests/integration/stores/file/store.test.ts': [],
  'tests/integration/stores/memcache/store.test.ts': [provideMemcached],
  'tests/integration/stores/postgres/exclusion.test.ts': [providePostgres],
  'tests/integration/stores/postgres/queue-model.test.ts': [providePostgres],
  'tests/integration/stores/redis/ioredis.test.ts': [provideRedis],
  'tests/integration/stores/redis/queue-model.test.ts': [provideRedis],
  'tests/integration/stores/redis/store.test.ts': [provideRedis],
};

/** These files run only with DLOCK_ALL_CASES, as in the nightly workflow, or if a part of their path selects them. */
const nightly = [
  // Long random runs.
  'tests/integration/api/starvation.test.ts',
  'tests/integration/faults/hostile-arguments.test.ts',
  'tests/integration/faults/hostile-directories.test.ts',
  'tests/integration/faults/hostile-replies.test.ts',
  'tests/integration/stores/file/model.test.ts',
  'tests/integration/stores/shared/aged.serial.test.ts',
  'tests/stress/chaos/chaos.serial.test.ts',
  'tests/stress/scale/scale.test.ts',
  'tests/stress/weather/mutants.serial.test.ts',
  // Rare clients and settings.
  'tests/integration/faults/application/opened.test.ts',
  'tests/integration/faults/application/other-clients.test.ts',
  'tests/integration/faults/application/topologies.test.ts',
  'tests/integration/stores/mysql/failover.test.ts',
  'tests/integration/stores/postgres/failover.serial.test.ts',
  'tests/integration/stores/postgres/pglite.test.ts',
  'tests/integration/stores/redis/clients.test.ts',
  'tests/integration/stores/redis/frozen-node.test.ts',
  'tests/integration/stores/shared/client-settings.test.ts',
  'tests/package/bun.test.ts',
  'tests/package/client-versions.test.ts',
  // Cases that other files run on a simpler server, or through the library instead of the command.
  'tests/integration/compatibility/rolling-update.test.ts',
  'tests/integration/cli/once.test.ts',
  'tests/integration/cli/quorum.test.ts',
  'tests/integration/cli/silent-stores.test.ts',
  'tests/integration/cli/store-unavailable.test.ts',
  'tests/integration/cli/topologies.test.ts',
  'tests/integration/stores/etcd/cluster.test.ts',
  'tests/integration/stores/redis/persistence.test.ts',
  'tests/integration/docs/on-call.test.ts',
  // .ci/run selects it for MySQL. It finds nothing on MariaDB.
  'tests/integration/stores/mysql/statistics.test.ts',
  // Long tours of the manual, and housekeeping. The sweep.test.ts of each store still runs.
  'tests/integration/docs/demo.test.ts',
  'tests/integration/docs/guide.test.ts',
  'tests/integration/stores/shared/footprint.test.ts',
  'tests/integration/stores/shared/sweeps.serial.test.ts',
  // Tests of the tests' own helpers.
  'tests/integration/faults/proxy.test.ts',
  'tests/integration/support/postgres-servers.test.ts',
  'tests/integration/support/servers.test.ts',
  'tests/stress/chaos/history.test.ts',
];

/** These files start first. If a long file started last, the run would wait for that file alone. */
const longest = [
  'tests/integration/compatibility/rolling-update.test.ts',
  'tests/integration/faults/application/other-clients.test.ts',
  'tests/integration/faults/application/opened.test.ts',
  'tests/integration/faults/application/topologies.test.ts',
  'tests/integration/cli/on-call.test.ts',
  'tests/integration/stores/shared/capacity.test.ts',
  'tests/integration/stores/shared/passwords.test.ts',
  'tests/integration/compatibility/stored-data.test.ts',
  'tests/integration/docs/code-blocks.test.ts',
  'tests/integration/docs/guide.test.ts',
  'tests/integration/docs/on-call.test.ts',
  'tests/integration/stores/redis/cluster.test.ts',
  'tests/integration/stores/mongodb/store.test.ts',
  'tests/integration/faults/lost-replies.test.ts',
  'tests/integration/stores/dynamodb/store.test.ts',
  'tests/integration/schedule/failures.test.ts',
  'tests/integration/stores/redis/sentinel.test.ts',
  'tests/integration/stores/postgres/store.test.ts',
  'tests/integration/stores/postgres/failures.test.ts',
  'tests/simulation/simulation.test.ts',
  'tests/integration/stores/postgres/queue-model.test.ts',
  'tests/integration/stores/redis/queue-model.test.ts',
  'tests/unit/stores/quorum/late-requests.property.test.ts',
  'tests/unit/stores/quorum/store.test.ts',
  'tests/unit/testing.test.ts',
  'tests/unit/base/surroundings.test.ts',
  'tests/integration/cli/command.test.ts',
  'tests/integration/stores/memcache/store.test.ts',
  'tests/package/clients.test.ts',
  'tests/package/runtimes.test.ts',
];

const integration = [...testsIn('tests/integration'), ...testsIn('tests/stress')];
const suites: Record<string, string[]> = {
  unit: testsIn('tests/unit'),
  quick: [...Object.keys(quick), ...testsIn('tests/simulation'), ...testsIn('tests/unit')],
  integration,
  slow: integration.filter((file) => !(file in quick)),
  examples: testsIn('examples/tests'),
  package: testsIn('tests/package'),
};

const gone = [...Object.keys(quick), ...nightly, ...longest].find((file) => !existsSync(file));
if (gone) refuse(`tests/support/suites.ts lists ${gone}, which does not exist.`);

const [suite = '', ...args] = process.argv.slice(2);
const all = suites[suite] ?? refuse(`Name a suite: ${Object.keys(suites).join(', ')}.`);
const options = args.filter((arg) => arg.startsWith('-'));
const parts = args.filter((arg) => !arg.startsWith('-'));
const chosen = parts.length > 0 ? parts.flatMap(filesWith) : all.filter(isDue);
const files = new Set([...longest.filter((file) => chosen.includes(file)), ...chosen]);
const skipped = await dropFilesWithoutServer();
const serial = [...files].filter((file) => file.endsWith('.serial.test.ts'));
const parallel = [...files].filter((file) => !serial.includes(file));
// Files spend much of their time waiting. But some start many processes, so more files at once would starve the others.
await run(parallel, 2 * availableParallelism());
await run(serial, 1);
for (const [reason, names] of skipped) console.log(`\nSKIPPED:\n${names.join('\n')}\n${reason}`);
const later = parts.length > 0 ? [] : all.filter((file) => !isDue(file));
if (later.length > 0) console.log(`\nLEFT OUT without DLOCK_ALL_CASES=1:\n${later.join('\n')}`);
if (process.exitCode) console.log('\nFAILED: see the failing tests above.');

function testsIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory() && entry.name !== 'node_modules') return testsIn(path);
    return path.endsWith('.test.ts') ? [path] : [];
  });
}

function isDue(file: string): boolean {
  return Boolean(process.env.DLOCK_ALL_CASES) || !nightly.includes(file);
}

function filesWith(part: string): string[] {
  const hasPart = (file: string) => file.includes(part);
  if (all.some(hasPart)) return all.filter(hasPart);
  const other = ['unit', 'integration', 'examples', 'package'].find((name) =>
    suites[name]?.some(hasPart),
  );
  const remedy = other ? ` Try: npm run test:${other} ${part}` : '';
  return refuse(`No file of the suite "${suite}" has "${part}" in its path.${remedy}`);
}

function refuse(message: string): never {
  console.error(message);
  process.exit(64);
}

/** Gets the servers before any test waits for them. Resolves to the dropped files, by reason. */
async function dropFilesWithoutServer(): Promise<Map<string, string[]>> {
  const dropped = new Map<string, string[]>();
  for (const file of files) {
    for (const provide of quick[file] ?? []) {
      await provide().catch((error: Error) => {
        const reason = skipUnlessRequired(error.message);
        dropped.set(reason, [...(dropped.get(reason) ?? []), file]);
        files.delete(file);
      });
    }
  }
  return dropped;
}

async function run(paths: string[], concurrency: number): Promise<void> {
  if (paths.length === 0) return;
  console.log(`\n== Test files: ${paths.length}, ${concurrency} at a time\n`);
  const env = {
    // NestJS needs `experimentalDecorators`.
    ...(suite === 'examples' && { TSX_TSCONFIG_PATH: resolve('examples/tsconfig.json') }),
  };
  const beside = (file: string) => new URL(file, import.meta.url);
  const modules = ['tsx', beside('end-if-hanging.js').href];
  const preload = modules.flatMap((module) => ['--import', module]);
  // Only `node --test` itself understands options such as those for coverage.
  const plain = `--test --test-reporter=spec --test-concurrency=${concurrency}`;
  const runner =
    options.length > 0
      ? [...plain.split(' '), ...options]
      : [fileURLToPath(beside('run-in-order.js')), `${concurrency}`];
  const how = { env, stdio: 'inherit', reject: false } as const;
  const { failed } = await execa(process.execPath, [...preload, ...runner, ...paths], how);
  if (failed) process.exitCode = 1;
}
