/** Evaluates the code in the tables of docs/orms.md. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { LockStore } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore } from 'dlock-js/postgres';

const page = readFileSync(new URL('../../../docs/orms.md', import.meta.url), 'utf8');

function codeOf(heading: string, name: string): string {
  const section = page.split(/^#+ /m).find((text) => text.startsWith(heading)) ?? '';
  const rows = [...section.matchAll(/^\| (.+) \| `(.+)` \|$/gm)];
  const code = rows.find(([, label]) => label?.includes(name))?.[2];
  return code ?? assert.fail(`docs/orms.md has no code for ${name} under "${heading}"`);
}

function evaluate<T>(code: string, variables: object): T {
  return new Function(...Object.keys(variables), `return ${code}`)(...Object.values(variables));
}

/** @param variables those that the recipe uses, such as `{ knex }`. */
export function postgresRecipe(orm: string, variables: object): LockStore {
  return evaluate(codeOf('Recipes for PostgreSQL', orm), { PostgresStore, ...variables });
}

export function mysqlRecipe(orm: string, variables: object): LockStore {
  return evaluate(codeOf('Recipes for MySQL', orm), { MysqlStore, ...variables });
}

/** The part of a schema tool's configuration that makes it skip the table of the locks. */
export function settingOf(tool: string): object {
  return evaluate(`{ ${codeOf('Keep the table', tool)} }`, {});
}
