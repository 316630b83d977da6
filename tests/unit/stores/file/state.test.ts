/** The names of the directories and files of a FileStore. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import * as fc from 'fast-check';
import {
  directoryName,
  firstState,
  isDirectoryName,
  newAsideName,
} from '../../../../src/stores/file/state.js';
import { checkCases, textOf } from '../../../support/properties.js';

const awkward = fc.constantFrom(
  '.',
  '..',
  '...',
  '',
  '-',
  '/',
  '../..',
  newAsideName(),
  `sha256=${'0'.repeat(64)}`,
  `sha256=${'0'.repeat(63)}`,
  '\0import',
  'Import',
  'a'.repeat(101),
  'a\n',
);
const lockName = fc.oneof(
  awkward,
  fc.string({ unit: 'binary' }),
  fc.stringMatching(/^[a-z@.=-]+$/),
  textOf('az09_-.@', 1, 100),
);

/** Two names that a careless mapping would confuse. */
const similarNames = lockName.chain((one) =>
  fc.tuple(
    fc.constant(one),
    fc.oneof(lockName, fc.constantFrom(one.toUpperCase(), one.slice(0, -1), directoryName(one))),
  ),
);

test("file: each lock has a directory of its own, which is no other lock's, not the parent, and not a temporary one", () =>
  checkCases(
    similarNames,
    { plain: 0.1, hashed: 0.3 },
    ([one, other]) => {
      const directory = directoryName(one);
      assert.match(directory, /^[a-z0-9_-][a-z0-9_.@=-]{0,99}$/);
      assert.ok(isDirectoryName(directory));
      assert.equal(directory === directoryName(other), one === other);
      return directory === one ? 'plain' : 'hashed';
    },
    2_000,
  ));

test('file: the cleanup ignores directories that cannot belong to a lock', () => {
  const others = [
    '.',
    '..',
    '.git',
    '.DS_Store',
    'Import',
    'a b',
    'sha256=0',
    `.${'0'.repeat(36)}`,
  ];
  assert.deepEqual(others.filter(isDirectoryName), []);
  assert.ok(isDirectoryName(newAsideName()));
});

test('file: two processes from the same startup snapshot choose different names', () => {
  const directory = mkdtempSync(join(tmpdir(), 'dlock-snapshot-'));
  const [script, blob] = [join(directory, 'script.cjs'), join(directory, 'blob')];
  try {
    const source = fileURLToPath(new URL('../../../../src/stores/file/state.ts', import.meta.url));
    const contents = `
      import { startupSnapshot } from 'node:v8';
      import { firstState, newAsideName } from ${JSON.stringify(source)};
      const tell = () => console.log(newAsideName(), firstState().generation);
      tell();
      startupSnapshot.setDeserializeMainFunction(tell);`;
    const stdin = { contents, resolveDir: directory };
    const [built] = buildSync({ stdin, bundle: true, platform: 'node', write: false }).outputFiles;
    writeFileSync(script, built?.contents ?? '');
    const run = (...args: string[]) =>
      execFileSync(process.execPath, ['--snapshot-blob', blob, ...args], { encoding: 'utf8' });
    run('--build-snapshot', script);
    const names = [run(), run()].flatMap((output) => output.trim().split(' '));
    assert.equal(new Set(names).size, 4, `${names}`);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test('file: a new directory begins with a fence that leaves room to count', () => {
  for (let round = 0; round < 1_000; round++) {
    const { generation, ...rest } = firstState();
    assert.ok(generation < 2 ** 48);
    assert.deepEqual(rest, { fence: 0, end: rest.end, token: '' });
  }
});
