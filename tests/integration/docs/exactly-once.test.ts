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

/** The program, with `listeners` added to its pool. */
function programOn(port: number, listeners: string): string {
  const code = relocated(program, { '127.0.0.1:5432': `127.0.0.1:${port}` });
  return edited(code, 'await using store', `${listeners} await using store`);
}

/** Kills PostgreSQL when the program has reached `place`. */
async function killAt(place: string) {
  await using server = await startPostgres();
  using project = new Project({});
  const code = programOn(
    server.port,
    "let session; db.$client.on('connect', (c) => (session = c));",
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

test('the Drizzle program gives back a connection that fails at the start of the transaction', async () => {
  await using server = await startPostgres();
  using project = new Project({});
  // This runs when the pool has lent the connection, and before Drizzle sends BEGIN.
  const breaking = `
    db.$client.on('acquire', (client) => client.query('SELECT pg_terminate_backend(pg_backend_pid())', () => {}));
    process.on('exit', () => console.log('in use:', db.$client.totalCount - db.$client.idleCount));`;
  await project.save('report.mjs', programOn(server.port, breaking));
  const report = project.start('report.mjs');
  await report.exitCode();
  assert.match(report.logged(), /Failed query: begin/);
  assert.equal(report.printed(), 'in use: 0\n');
});
