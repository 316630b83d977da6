/** The manual's recipe for Vitest, with the installed package. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { blocksOf, readPages } from '../support/documents.js';
import { Consumer } from './consumer.js';

test('the tests that the manual shows for Vitest pass', async () => {
  await using consumer = await Consumer.create({ vitest: '^4' });
  const blocks = [...(await readPages())].flatMap(([page, text]) => blocksOf(page, text));
  const recipes = blocks.filter(({ mark }) => mark === 'vitest');
  for (const [index, { code }] of recipes.entries()) await consumer.write(`${index}.test.ts`, code);
  const args = ['run', '--reporter=json'];
  const report = JSON.parse(await consumer.run('node_modules/vitest/vitest.mjs', { args }));
  assert.equal(report.numPassedTests, recipes.length);
});
