/**
 * A table whose name has no schema is found through the session's `search_path`. If a session with another path created
 * a second table, it would grant the locks of the first one again.
 */

/** Lists the schemas with a table of this name that the session does not use. NULL if there are none. */
export const otherSchemasWith = (name: string) => `(
  SELECT left(string_agg(CAST(CAST(relnamespace AS regnamespace) AS text), ', '), 200) FROM pg_class
  WHERE relname = '${name}' AND relkind IN ('r', 'p') AND relpersistence <> 't'
    AND oid IS DISTINCT FROM to_regclass('"${name}"'))`;

/**
 * Lists those schemas if `openStore` must therefore not create the table, and is NULL otherwise. A `search_path` from the
 * login, as in the `options` of a URL, counts as naming the schema.
 */
export const rivalsOf = (table: string) =>
  table.includes('.')
    ? 'NULL'
    : `(SELECT ${otherSchemasWith(table)} FROM pg_settings
        WHERE name = 'search_path' AND source <> 'client' AND to_regclass('"${table}"') IS NULL)`;

export function aboutSecondTable(name: string, schemas: string): string {
  return `there is no table ${name} on this session's search_path, but another schema has one (${schemas}), and a second table would grant its locks again. Add the parameter schema to the URL: name the schema whose locks you want to share, or another one to keep them apart`;
}
