/** The recipe for webhooks of docs/requests.md, added to the server of that page. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { eventually } from '../../src/testing/fixture.js';
import { edited, Project, shown } from '../../tests/integration/docs/reader.js';
import { onFreePort } from '../../tests/support/servers/ports.js';
import { startRedis } from '../../tests/support/servers.js';

const page = 'docs/requests.md';
const recipe = shown(page, 'js').find((code) => code.includes('/webhook')) ?? '';
const program = `${shown(page, 'ts')[0]}${recipe}`;
/** More than Express accepts by default. */
const data = 'x'.repeat(110_000);
const placeholder = 'sleep(300, id, { signal })';

/** Starts a server that prints when it begins an event, and when it has processed it. */
async function startServer(project: Project, { work = placeholder, ttl = '30s' } = {}) {
  const port = await onFreePort(async (free) => free);
  const printing = `(console.log('began', id), ${work}).then(() => console.log('processed', id))`;
  let code = edited(program, placeholder, printing);
  // A busy machine can exceed the short timeout.
  code = edited(code, "timeout: '500ms'", "timeout: '5s'");
  code = edited(code, "ttl: '8s'", `ttl: '${ttl}'`);
  code = edited(code, 'listen(3000', `listen(${port}, '127.0.0.1'`);
  await project.save(`${port}.mjs`, code);
  const server = project.start(`${port}.mjs`);
  await server.says('listening');
  return {
    ...server,
    /** Resolves to the status of the reply. */
    async deliver(id: unknown): Promise<number> {
      const headers = { 'Content-Type': 'application/json' };
      const request = { method: 'POST', headers, body: JSON.stringify({ id, data }) };
      const reply = await fetch(`http://127.0.0.1:${port}/webhook`, request);
      await reply.text();
      return reply.status;
    },
    /** Ends the server, and resolves to the events that it has processed. */
    async stop(): Promise<string[]> {
      await server.ends('SIGTERM');
      return server.printed().match(/(?<=^processed ).*/gm) ?? [];
    },
  };
}

test('three servers process each event once, however often it is delivered', async () => {
  await using redis = await startRedis();
  using project = new Project({ DLOCK_STORE: redis.url }, 'examples');
  const servers = await Promise.all([1, 2, 3].map(() => startServer(project)));
  const events = [...'abcdefghijklmnopqrst'].map((letter) => `evt_${letter}`);
  const deliverOften = async (id: string) => {
    const atOnce = await Promise.all([...servers, ...servers].map(({ deliver }) => deliver(id)));
    assert.deepEqual([...new Set(atOnce.filter((status) => status !== 409))], [200], id);
    for (const { deliver } of servers) assert.equal(await deliver(id), 200, id);
  };
  await Promise.all(events.map(deliverOften));
  const processed = await Promise.all(servers.map(({ stop }) => stop()));
  assert.deepEqual(processed.flat().sort(), events);
});

test('if the server of an event is killed, the others answer 409 until one can process it', async () => {
  await using redis = await startRedis();
  using project = new Project({ DLOCK_STORE: redis.url }, 'examples');
  const [holder, ...others] = await Promise.all([
    startServer(project, { work: 'sleep(600_000)', ttl: '6s' }),
    startServer(project),
    startServer(project),
  ]);
  const unanswered = assert.rejects(holder.deliver('evt_a'));
  await holder.says('began evt_a');
  holder.kill('SIGKILL');
  await unanswered;
  const deliverToOthers = () => Promise.all(others.map(({ deliver }) => deliver('evt_a')));
  assert.deepEqual(await deliverToOthers(), [409, 409]);

  // Like a sender, this stops at the first 200.
  await eventually('the event is accepted', async () => (await deliverToOthers()).includes(200));
  const processed = await Promise.all(others.map(({ stop }) => stop()));
  assert.deepEqual(processed.flat(), ['evt_a']);
});

test('an outage means 503, and failed work 500; a later delivery processes the event', async () => {
  await using redis = await startRedis();
  using project = new Project({ DLOCK_STORE: redis.url }, 'examples');
  const [failing, server] = await Promise.all([
    startServer(project, { work: "Promise.reject(new Error('the bank is closed'))" }),
    startServer(project),
  ]);
  assert.equal(await failing.deliver('evt_a'), 500);
  await failing.says('the bank is closed');
  assert.equal(await server.deliver('evt_a'), 200);

  await redis.kill();
  assert.equal(await server.deliver('evt_b'), 503);
  await server.says('StoreError');
  await redis.restart();
  await eventually('the event is accepted', async () => (await server.deliver('evt_b')) === 200);
  assert.deepEqual(await server.stop(), ['evt_a', 'evt_b']);
});

test('an event whose id is missing, empty or not a string is not accepted', async () => {
  using project = new Project({ DLOCK_STORE: 'memory:' }, 'examples');
  const server = await startServer(project);
  for (const id of [undefined, null, '', 42, {}]) {
    assert.equal(await server.deliver(id), 500, JSON.stringify(id));
  }
  assert.deepEqual(await server.stop(), []);
});

test('if Redis dies during the work, the route answers when the lease ends', async () => {
  await using redis = await startRedis();
  using project = new Project({ DLOCK_STORE: redis.url }, 'examples');
  const work = "new Promise((finish) => process.once('SIGUSR2', finish))";
  const server = await startServer(project, { work, ttl: '8s' });
  const reply = server.deliver('evt_a');
  await server.says('began evt_a');
  await redis.kill();
  server.kill('SIGUSR2');
  assert.ok([500, 503].includes(await reply));
  await server.says('The work was done');
});

test('the server and the recipe compile as strict TypeScript', async () => {
  using project = new Project({}, 'examples');
  await writeFile(join(project.folder, 'server.mts'), program);
  const config = { extends: '../../tsconfig.json', include: ['server.mts'], exclude: [] };
  await writeFile(join(project.folder, 'tsconfig.json'), JSON.stringify(config));
  const compiler = await execa('tsc', ['-p', project.folder], { preferLocal: true, reject: false });
  assert.deepEqual([compiler.stdout, compiler.exitCode], ['', 0]);
});
