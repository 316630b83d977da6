/**
 * A plugin for TypeDoc. It lets the search find what people paste: flags, code and error messages.
 * TypeDoc hands a query to Lunr as it is, and Lunr reads `-` as "without" and `:` as a field's name.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { IndexEvent, RendererEvent } from 'typedoc';

/** The words of a page or a query. Lunr splits at hyphens, so `--min-hold` becomes `__min_hold`. */
const wordsOf = (text) => text.replaceAll('-', '_').match(/_*[a-z\d]\w*/gi) ?? [];

/**
 * Lunr's query for some words. A whole word counts for more than a part of one. An empty query would
 * match every page, and `_` matches none.
 */
const queryOf = (words) =>
  words.map((word) => `${word}^10 ${word.length > 2 ? `*${word}*` : `${word}*`}`).join(' ') || '_';

/** Where TypeDoc's minified script turns the input into a query. It has no hook for that. */
const typedocQuery = /(\w+)\.split\(" "\)\.map\([^()]*`\*\$\{\w+\}\*`[^()]*\)\.join\(" "\)/;

/** Called by TypeDoc. */
export function load(app) {
  app.renderer.on(IndexEvent.PREPARE_INDEX, ({ searchResults, searchFields }) => {
    for (const [i, result] of searchResults.entries()) {
      searchFields[i].name = wordsOf(result.name).join(' ');
      if (!result.isDocument()) continue;
      const text = result.content.map((part) => part.text).join(' ');
      searchFields[i].document = wordsOf(text).join(' ');
    }
  });
  app.renderer.on(RendererEvent.END, ({ outputDirectory }) => {
    const path = join(outputDirectory, 'assets/main.js');
    const script = readFileSync(path, 'utf8');
    if (!typedocQuery.test(script)) throw new Error(`site/search.js finds no query in ${path}`);
    // The browser gets the source of both functions, so they can use nothing else of this file.
    const ours = (_, input) => `(${queryOf})((${wordsOf})(${input}))`;
    writeFileSync(path, script.replace(typedocQuery, ours));
  });
}
