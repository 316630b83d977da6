/** The Drizzle program of docs/exactly-once.md in an outage. code-blocks.test.ts runs it with a server that works. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { relocated } from '../../support/documents.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { edited, Project, shown } from './reader.js';

const program = shown('docs/exactly-once.md', 'ts').find((code) => code.includes('drizzle(')) ?? '';
/** Lasts until the pool's connection has ended. It must not listen for errors itself. */
const pause =
  "console.log('paused'); await new Promise((resolve) => session.once('end', resolve));";

/** Kills PostgreSQL when the program has reached `place`. */
async function killAt(place: string) {
  await using server = await startPostgres();
  using project = new Project({});
  let code = relocated(program, { '127.0.0.1:5432': `127.0.0.1:${server.port}` });
  const opening = 'await using store';
  code = edited(
    code,
    opening,
    `let session; db.$client.on('connect', (c) => (session = c)); ${opening}`,
  );
  await project.save('report.mjs', edited(code, place, `${pause} ${place}`));
  const report = project.start('report.mjs');
  await report.says('paused');
  await server.kill();
  return { exitCode: await report.exitCode(), logged: report.logged() };
}

test('the Drizzle program survives the loss of an idle connection', async () => {
  const { exitCode, logged } = await killAt('await db.$client.end()');
  assert.equal(exitCode, 0, logged);
});

test('if the Drizzle program loses its connection in the transaction, once rejects', async () => {
  const { logged } = await killAt('// Write the report here.');
  assert.doesNotMatch(logged, /Unhandled 'error' event/);
  assert.match(logged, /Failed query: rollback/);
});
