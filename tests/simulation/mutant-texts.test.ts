/**
 * Mutants quote the source letter for letter, so even a renamed private field makes one fail here. To repair a mutant,
 * update its `text` and `replacement`, and check with `npm run stress mutants PART_OF_ITS_NAME` that the simulation
 * still notices it. For a mutant of the weather test, run `npm run test:integration weather/mutants`.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { weatherMutants } from '../stress/weather/mutants.js';
import { mutantGroups } from './mutant-groups.js';
import { searchMutants } from './search/mutants.js';

test('each mutant matches the source in exactly one place', async () => {
  const all = [
    ...mutantGroups.flatMap(({ mutants }) => mutants),
    ...searchMutants,
    ...weatherMutants,
  ];
  for (const { name, file, text } of all) {
    const source = await readFile(new URL(`../../src/${file}`, import.meta.url), 'utf8');
    assert.equal(source.split(text).length - 1, 1, `${name}: ${text} in ${file}`);
  }
});
