/**
 * Imports and requires the given specifiers, and prints every script that V8 compiles meanwhile. It uses the inspector,
 * so that it notices every way of loading a script.
 */
import { Session } from 'node:inspector';
import { createRequire } from 'node:module';

const session = new Session();
session.connect();
session.on('Debugger.scriptParsed', ({ params }) => console.log(params.url));
session.post('Debugger.enable');

const require = createRequire(import.meta.url);
for (const specifier of process.argv.slice(2)) {
  await import(specifier);
  require(specifier);
}
