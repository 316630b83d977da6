/** The Express server of docs/requests.md. The other pages of the guide are tested in tests/integration/docs. */
import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { eventually } from '../../src/testing/fixture.js';
import { edited, Project, shown } from '../../tests/integration/docs/reader.js';
import { listenOnFreePort, onFreePort } from '../../tests/support/servers/ports.js';
import { startRedis } from '../../tests/support/servers.js';

const page = 'docs/requests.md';

const [program = ''] = shown(page, 'ts');

describe(page, { concurrency: true }, () => {
  test('the server answers each of the four outcomes', async () => {
    await using redis = await startRedis();
    const client = await createClient({ url: redis.url }).connect();
    using project = new Project({ DLOCK_STORE: redis.url }, 'examples');
    const port = await onFreePort(async (free) => free);
    // The charge of customer 7 lasts until its lease is lost.
    const hanging = program.replace('sleep(3_000', "sleep(id === '7' ? 600_000 : 3_000");
    // A busy machine can exceed the short timeout.
    const patient = hanging.replace("timeout: '500ms'", "timeout: '5s'");
    assert.notEqual(patient, hanging);
    await project.save('server.mjs', patient.replace('listen(3000', `listen(${port}, '127.0.0.1'`));
    const server = project.start('server.mjs');
    await server.prints(1);
    async function charge(id = 42) {
      const response = await fetch(`http://127.0.0.1:${port}/charge/${id}`, { method: 'POST' });
      return { status: response.status, text: await response.text() };
    }

    const interrupted = charge(7);
    const isDeleted = async () => (await client.del('dlock:customer 7')) === 1;
    await eventually('the lock of customer 7 is deleted', isDeleted, 60_000).finally(() =>
      client.destroy(),
    );

    const [refused, charged] = (await Promise.all([charge(), charge()])).sort(
      (one, other) => other.status - one.status,
    );
    assert.deepEqual([refused.status, charged.status], [409, 200]);
    assert.ok(shown(page, 'console')[0]?.endsWith(`\n${refused.text}${charged.text}`));
    assert.deepEqual(await interrupted, { status: 500, text: 'the charge was interrupted\n' });

    await redis.kill();
    assert.equal((await charge()).status, 503);
    await server.ends('SIGTERM');
  });

  test('an error of the work is logged, and means 500 without a stack', async () => {
    using project = new Project({ DLOCK_STORE: 'memory:' }, 'examples');
    const port = await onFreePort(async (free) => free);
    const work = 'await sleep(3_000';
    const failing = edited(program, work, `throw new Error('the bank is closed'); ${work}`);
    await project.save('server.mjs', edited(failing, 'listen(3000', `listen(${port}, '127.0.0.1'`));
    const server = project.start('server.mjs');
    await server.prints(1);
    const reply = await fetch(`http://127.0.0.1:${port}/charge/42`, { method: 'POST' });
    assert.deepEqual([reply.status, await reply.text()], [500, 'Internal Server Error']);
    await server.says('the bank is closed');
    const malformed = await fetch(`http://127.0.0.1:${port}/charge/%E0`, { method: 'POST' });
    assert.equal(malformed.status, 400);
    assert.doesNotMatch(await malformed.text(), /URIError/);
  });

  test('the server fails if its port is taken', async (t) => {
    const other = createServer();
    const port = await listenOnFreePort(other);
    t.after(() => other.close());
    using project = new Project({ DLOCK_STORE: 'memory:' }, 'examples');
    await project.save('server.mjs', edited(program, 'listen(3000', `listen(${port}, '127.0.0.1'`));
    const server = project.start('server.mjs');
    assert.deepEqual([await server.exitCode(), server.printed()], [1, '']);
    assert.match(server.logged(), /EADDRINUSE/);
  });
});
