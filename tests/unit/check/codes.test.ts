/** Holds the manual and the tests to the codes of findings. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { levels } from '../../../src/check/findings.js';

const root = new URL('../../../', import.meta.url);
const read = (path: string) => readFileSync(new URL(path, root), 'utf8');

test('docs/check.md lists each code under its level', () => {
  const sections = read('docs/check.md').matchAll(/^### (\w+)\n(.*?)(?=^##)/gms);
  const listed = [...sections].flatMap(([, level = '', text = '']) =>
    [...text.matchAll(/^\| `(\S+)` \|/gm)].map(([, code]) => [code, level.toLowerCase()]),
  );
  assert.deepEqual(listed.sort(), Object.entries(levels).sort());
});

test('for each code, a test expects a message', () => {
  const tests = ['tests/unit/check/', 'tests/integration/check/'].flatMap((folder) =>
    readdirSync(new URL(folder, root))
      .filter((file) => file.endsWith('.test.ts'))
      .map((file) => read(folder + file)),
  );
  const isExpected = (code: string) => new RegExp(`[ ']${code}'?: /`).test(tests.join());
  assert.deepEqual(
    Object.keys(levels).filter((code) => !isExpected(code)),
    [],
  );
});
