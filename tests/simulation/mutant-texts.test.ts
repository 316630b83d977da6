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
import { unknownNameIn } from './stale-mutants.js';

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

test('a mutant that uses a name which does not exist is recognised', () => {
  const mutant = { name: 'any', file: 'base/time/pauses.ts', text: 'Math.random()' };
  const messageFor = (replacement: string) => unknownNameIn({ ...mutant, replacement });
  assert.match(`${messageFor('Math.gone()')}`, /'gone' does not exist/);
  assert.match(`${messageFor('gone()')}`, /Cannot find name 'gone'/);
  assert.equal(messageFor('Math.PI'), undefined);
});
