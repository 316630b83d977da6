/**
 * Runs test files. It first compiles all of them together, since plain Node.js then starts much faster. The arguments
 * are those of `node --test`, with the files in TypeScript. In JavaScript, since it runs before anything is compiled.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const root = fileURLToPath(new URL('../../', import.meta.url));
const args = process.argv.slice(2);
const isTest = (arg) => arg.endsWith('.test.ts');
/**
 * Changes the order of the files. In alphabetical order, files on one subject would load the same servers at the same
 * time, and the files without servers would all run at the end.
 */
const spread = (files) =>
  [0, 1, 2, 3].flatMap((offset) => files.filter((_, index) => index % 4 === offset));
const tests = spread(args.filter(isTest));
const withoutType = (file) => file.replace(/\.ts$/, '');
/** Node.js runs files in the order of their paths, so the path of a compiled file begins with its position. */
const builtAs = new Map(
  tests.map((file, index) => [file, `${1_000 + index}/${withoutType(file)}`]),
);
/** Modules that test processes import, by `built` of workers.ts. */
const imported = ['tests/support/servers.ts', 'tests/support/servers/postgres.ts'];

/** The directory of the package to which the tests belong: the root, or a folder with dependencies of its own. */
let home = dirname(tests[0] ?? '.');
while (!existsSync(join(root, home, 'package.json'))) home = dirname(home);
const cache = join(root, home, 'node_modules/.cache');
mkdirSync(cache, { recursive: true });
// Files in this directory find the same packages as the sources.
const built = mkdtempSync(join(cache, 'dlock-tests-'));
process.once('exit', () => rmSync(built, { recursive: true, force: true }));

/** Lets `import.meta.url` of a compiled file point to its source, so that it finds the files beside that. */
const besideSource = {
  name: 'beside-source',
  setup({ onLoad }) {
    onLoad({ filter: /\.ts$/, namespace: 'file' }, ({ path }) => {
      const url = JSON.stringify(pathToFileURL(path).href);
      return { contents: `const sourceUrl = ${url}; ${readFileSync(path, 'utf8')}`, loader: 'ts' };
    });
  },
};

await build({
  absWorkingDir: root,
  entryPoints: [
    ...tests.map((file) => ({ in: file, out: builtAs.get(file) })),
    ...imported.map((file) => ({ in: file, out: withoutType(file) })),
  ],
  outdir: built,
  outbase: root,
  bundle: true,
  packages: 'external',
  // A module is shared by all files that import it, and dynamic imports are loaded only when they are reached.
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node20.11',
  sourcemap: true,
  outExtension: { '.js': '.mjs' },
  define: { 'import.meta.url': 'sourceUrl' },
  plugins: [besideSource],
});

/** Coverage needs one output file for each source, so these tests are not compiled together. */
const isMeasured = args.includes('--experimental-test-coverage');
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];

const env = { ...process.env, DLOCK_TESTS_BUILT: built };
// Node.js 20 reads these certificates at every start, which triples the time of a start, and the tests start thousands
// of processes. Only npm needs them, when it installs packages.
if (!tests.some((file) => file.startsWith('tests/package/'))) delete env.NODE_EXTRA_CA_CERTS;

/** How many files run at the same time. Most of them wait more than they compute. */
const atOnce = 2 * availableParallelism();

/** Resolves to the exit code, or to the signal that ended the tests. */
async function run(files, concurrency) {
  const given = args.filter((arg) => !isTest(arg));
  const node = spawn(
    process.execPath,
    [
      '--enable-source-maps',
      ...(isMeasured ? ['--import', 'tsx'] : []),
      '--test',
      `--test-concurrency=${concurrency}`,
      ...given,
      ...(isMeasured ? files : files.map((file) => join(built, `${builtAs.get(file)}.mjs`))),
    ],
    { stdio: 'inherit', env },
  );
  const end = (signal) => node.kill(signal);
  for (const signal of signals) process.on(signal, end);
  const [code, signal] = await once(node, 'exit');
  for (const signal of signals) process.off(signal, end);
  return signal ?? code;
}

/** The files that failed, as reporter.js has written them down. */
function failedTests() {
  const list = join(built, 'failed');
  const failed = existsSync(list) ? readFileSync(list, 'utf8') : '';
  return tests.filter((file) => failed.includes(withoutType(file)));
}

let outcome = await run(tests, atOnce);
const failed = failedTests();
/** These tests search for faults at random. A failure is a finding, and may not occur again in a second run. */
const searches = /\/simulation\/|\/chaos\/|model/;
// Many processes and servers share the machine with other test files, and may become too slow. So a few files that fail
// run again, one by one, and the run passes if they do. More than a few are no coincidence.
const areFew = failed.length > 0 && failed.length < tests.length && failed.length <= 5;
if (outcome === 1 && areFew && !failed.some((file) => searches.test(file))) {
  console.log(`\nRunning again, one after another: ${failed.join(', ')}\n`);
  outcome = await run(failed, 1);
  if (outcome === 0)
    console.log(`\nFailed beside other files, but passed alone: ${failed.join(', ')}`);
}
process.exit(typeof outcome === 'number' ? outcome : 1);
