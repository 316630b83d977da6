/** Fails unless the search index of the built site has each word of the manual, under its page. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { inflateSync } from 'node:zlib';

const docs = new URL('../docs/', import.meta.url);
const script = readFileSync(new URL('built/assets/search.js', import.meta.url), 'utf8');
const { rows, index } = JSON.parse(inflateSync(Buffer.from(script.split('"')[1], 'base64')));
const postings = new Map(index.invertedIndex);

const pages = readdirSync(docs, { recursive: true }).filter((path) => path.endsWith('.md'));
assert(pages.length > 0, 'docs/ has no pages');
for (const page of pages) {
  const row = rows.findIndex(({ url }) => url === `manual/${basename(page, '.md')}.html`);
  const words = readFileSync(new URL(page, docs), 'utf8')
    .toLowerCase()
    .replaceAll('-', '_')
    .match(/_*[a-z\d]\w*/g);
  const lost = [...new Set(words)].filter((word) => !postings.get(word)?.document[row]);
  assert(
    lost.length === 0,
    `The search does not find docs/${page} by ${lost.slice(0, 5).join(', ')}`,
  );
}
