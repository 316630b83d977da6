/** Instances that migrate at start-up, each in a process of its own, and what docs/recipes.md says about them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { Client } from 'pg';
import { eventually } from '../../src/testing/fixture.js';
import { startPostgres } from '../../tests/support/servers/postgres.js';
import { ended, forkWorker, nextMessage, startWorker } from '../../tests/support/workers.js';

const program = new URL('migrating-instance.ts', import.meta.url);
const createOrders = 'SELECT pg_sleep(0.3); CREATE TABLE orders (amount int)';

/** Starts processes, and lets them all migrate at the same moment. */
async function start(count: number, ...args: string[]) {
  const instances = Array.from({ length: count }, () => startWorker(program, ...args));
  await Promise.all(instances.map(nextMessage));
  for (const instance of instances) instance.send('migrate');
  return instances;
}

/** Resolves to the sorted outcomes, once all processes have ended by themselves. */
async function deploy(count: number, ...args: string[]) {
  const instances = await start(count, ...args);
  const outcomes = await Promise.all(instances.map(nextMessage));
  for (const instance of instances) assert.equal(await ended(instance), 0);
  return outcomes.sort();
}

describe('migrations at start-up', { concurrency: true }, () => {
  test('one of five instances migrates an empty database, and all of them start', async () => {
    await using server = await startPostgres();
    const outcomes = await deploy(5, server.url, createOrders);
    assert.deepEqual(outcomes, ['migrated', ...Array(4).fill('up to date')]);
  });

  test('a failed migration stops each instance, and the next deployment can repeat it', async () => {
    await using server = await startPostgres();
    const outcomes = await deploy(2, server.url, `${createOrders}; TABLE oders`);
    assert.deepEqual(outcomes, Array(2).fill('relation "oders" does not exist'));
    assert.deepEqual(await deploy(1, server.url, createOrders), ['migrated']);
  });

  test('an instance waits for a database that starts later', async () => {
    await using server = await startPostgres();
    await server.kill();
    const instance = forkWorker(program, [server.url, createOrders], { silent: true });
    await nextMessage(instance);
    instance.send('migrate');
    const outcome = nextMessage(instance);
    assert.ok(instance.stderr);
    const warning = await Promise.race([once(instance.stderr, 'data'), outcome]);
    assert.match(String(warning), /DLOCK_WAITING_FOR_STORE/);
    await server.restart();
    assert.equal(await outcome, 'migrated');
  });

  test("a killed instance's statement outlasts its lease, but not its advisory lock", async () => {
    await using server = await startPostgres();
    const client = new Client(server.url);
    await client.connect();
    await using _client = { [Symbol.asyncDispose]: () => client.end() };
    const isTrue = async (condition: string) =>
      (await client.query(`SELECT ${condition} AS answer`)).rows[0].answer;
    const isRunning = () =>
      isTrue("EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep')");

    const [first] = await start(1, server.url, 'SELECT pg_advisory_lock(1); SELECT pg_sleep(600)');
    await eventually('its statement runs', isRunning, 60_000);
    const impatient = await deploy(1, server.url, createOrders, '5s');
    assert.deepEqual(impatient, ['Another instance is still migrating']);

    first?.kill('SIGKILL');
    assert.deepEqual(await deploy(1, server.url, createOrders), ['migrated']);
    assert.equal(await isRunning(), true);
    assert.equal(await isTrue('pg_try_advisory_lock(1)'), false);
  });
});
