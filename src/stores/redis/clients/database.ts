/**
 * Makes a script select its own database. If the server refuses the SELECT of a new connection, ioredis goes on in
 * database 0, where the locks of its own database look free. A SELECT in a script is refused for the same reasons, and
 * does not change the database of the connection (redis.io, "Scripting with Lua").
 */
import { hash } from 'node:crypto';
import type { Script } from '../lua/script.js';

/**
 * Lua that selects the database, or ends the script with an error. Some servers that imitate Redis may allow SELECT to
 * clients only. The script then trusts the connection.
 */
const select = (database: number) => `local refusal = redis.pcall('SELECT', '${database}').err
if refusal and not string.find(refusal, 'not allowed from script') then
  return redis.error_reply('ERR the client cannot select database ${database}: ' .. refusal)
end
`;

/** The variants of each script that begin with a SELECT, by the number of the database. */
const variants = new Map<Script, Script[]>();

/** Returns the script itself if there is no database to select. */
export function inDatabase(script: Script, database: number | undefined): Script {
  if (database === undefined) return script;
  const known = variants.get(script) ?? [];
  if (known[database]) return known[database];
  const text = select(database) + script.text;
  known[database] = { text, digest: hash('sha1', text) };
  variants.set(script, known);
  return known[database];
}
