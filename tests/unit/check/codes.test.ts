/** Holds the manual to the codes of findings. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { levels } from '../../../src/check/findings.js';

const page = readFileSync(new URL('../../../docs/check.md', import.meta.url), 'utf8');

test('docs/check.md lists each code under its level', () => {
  const sections = page.matchAll(/^### (\w+)\n(.*?)(?=^##)/gms);
  // In a table, only the first column has codes.
  const listed = [...sections].flatMap(([, level = '', text = '']) =>
    [...text.replace(/(?<=^\| `\S+` \|).*/gm, '').matchAll(/`(\S+)`/g)].map(([, code]) => [
      code,
      level.toLowerCase(),
    ]),
  );
  assert.deepEqual(listed.sort(), Object.entries(levels).sort());
});
