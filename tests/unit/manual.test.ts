/** Keeps the way from the README to production short. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readPages } from '../support/documents.js';

const pages = await readPages();
const wordsOf = (page: string) => (pages.get(page) ?? assert.fail(page)).trim().split(/\s+/).length;

test('"Going live" and the main page of any one store have at most 1,800 words', () => {
  const stores = [...pages.keys()].filter((page) => /^docs\/stores\/(?!.*-clients)/.test(page));
  assert.ok(stores.length > 0);
  for (const page of stores) {
    const words = wordsOf('docs/production.md') + wordsOf(page);
    assert.ok(words <= 1_800, `${words} words with ${page}`);
  }
});
