/** The examples that run as programs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { tryAcquire } from '../../src/api/acquire.js';
import { FileStore } from '../../src/stores/file/index.js';
import { eventually } from '../../src/testing/fixture.js';
import { edited, Project } from '../../tests/integration/docs/reader.js';
import { compile } from '../../tests/support/workers.js';
import { ownDirectory } from './two-stores.js';

const sourceOf = (file: string) => readFile(new URL(`../${file}`, import.meta.url), 'utf8');

test('on SIGTERM, a worker stops its work and its waits, and releases its leases', async () => {
  const directory = ownDirectory();
  const store = new FileStore(directory);
  await using lease = await tryAcquire(store, 'reports');
  assert.ok(lease);
  const program = compile(new URL('../graceful-shutdown.ts', import.meta.url));
  const worker = execa('node', [program, directory], { reject: false });
  let said = '';
  worker.stdout.on('data', (words) => {
    said += words;
  });
  // The worker holds one lock, and waits for the other.
  await eventually('it works', () => said === 'invoices: working\n', 60_000);
  assert.equal(await tryAcquire(store, 'invoices'), null);
  worker.kill('SIGTERM');

  const { exitCode, stderr } = await worker;
  assert.deepEqual({ exitCode, stderr }, { exitCode: 0, stderr: '' });
  assert.match(said, /^reports: stopped by Error: Ended by SIGTERM$/m);
  assert.match(said, /^invoices: stopped by AbortError: /m);
  assert.match(said, /^bye$/m);
  // The lock was released, and did not have to expire.
  await using next = await tryAcquire(store, 'invoices');
  assert.ok(next);
  assert.equal(lease.held, true);
});

test('a worker logs that its store is down, and works when the store is back', async () => {
  using project = new Project({}, 'examples');
  await project.save('worker.mjs', await sourceOf('graceful-shutdown.ts'));
  // This file is in the way of the store's directory.
  await writeFile(join(project.folder, 'locks'), '');
  const worker = project.start('worker.mjs');
  await worker.says('StoreError');
  await rm(join(project.folder, 'locks'));
  await worker.says('invoices: working');
  await worker.says('reports: working');
  await worker.ends('SIGTERM');
});

test('a worker logs that one piece of work has failed, repeats it, and goes on with the other', async () => {
  using project = new Project({}, 'examples');
  const work = 'await sleep(60_000';
  const failing = `if (calls++ === 0) throw new Error('the printer is on fire'); ${work}`;
  const code = edited(await sourceOf('graceful-shutdown.ts'), work, failing);
  await project.save('worker.mjs', `let calls = 0; ${code}`);
  const worker = project.start('worker.mjs');
  await worker.says('the printer is on fire');
  await worker.prints(3);
  await worker.ends('SIGTERM');
  assert.equal(worker.printed().match(/: working$/gm)?.length, 3);
  assert.equal(worker.printed().match(/: stopped by AbortError/g)?.length, 2);
});

test('one of two consumers leads; after SIGTERM, the other one continues where it stopped', async () => {
  const directory = ownDirectory();
  const program = compile(new URL('../leader.ts', import.meta.url));
  const start = () => {
    const child = execa('node', [program, directory], { reject: false });
    const lines: string[] = [];
    child.stdout.on('data', (words) => lines.push(...String(words).trimEnd().split('\n')));
    /** The numbers of the messages that this process has handled. */
    const handled = () =>
      lines.flatMap((line) => /handled message (\d+)$/.exec(line)?.slice(1).map(Number) ?? []);
    return { child, lines, handled };
  };
  const first = start();
  await eventually('it consumes', () => first.handled().length > 0, 60_000);
  const second = start();
  const handled = first.handled().length;
  await eventually('it goes on', () => first.handled().length > handled + 2, 60_000);
  assert.deepEqual(second.lines, []);
  first.child.kill('SIGTERM');
  await eventually('the other goes on', () => second.handled().length > 1, 60_000);
  second.child.kill('SIGTERM');

  for (const { child, lines } of [first, second]) {
    const { exitCode, stderr } = await child;
    assert.deepEqual({ exitCode, stderr }, { exitCode: 0, stderr: '' });
    assert.match(lines[0] ?? '', /leads, with fence \d+$/);
    assert.equal(lines.at(-1), `${child.pid} ends`);
  }
  const all = [...first.handled(), ...second.handled()];
  assert.deepEqual(
    all,
    all.map((_, index) => index + 1),
  );
});

test('a leader that was paused for longer than the ttl does not set the offset back', async () => {
  using project = new Project({}, 'examples');
  const code = await sourceOf('leader.ts');
  const handle = 'await handle(next, ';
  // The pause comes at the worst moment: the message is handled, and the offset is not yet written.
  const pausing = `${edited(code, handle, 'await handleAndPause(next, ')}
    async function handleAndPause(message, signal) {
      await handle(message, signal);
      if (message === 1) process.kill(process.pid, 'SIGSTOP');
    }`;
  await project.save('pausing.mjs', edited(pausing, 'ttl: 10_000', 'ttl: 3_000'));
  await project.save('consumer.mjs', code);
  const first = project.start('pausing.mjs');
  await first.says('message 1\n');
  const second = project.start('consumer.mjs');
  await second.says('message 3\n');
  await second.ends('SIGTERM');
  const offset = Number(await readFile(join(project.folder, 'consumer/offset.txt'), 'utf8'));

  first.kill('SIGCONT');
  const handled = () => first.printed().match(/(?<=message )\d+/g) ?? [];
  await eventually('the first leads again', () => handled().length > 1, 60_000);
  assert.deepEqual(handled().slice(0, 2).map(Number), [1, offset + 1]);
  await first.ends('SIGTERM');
});

test('the hourly import gets its scheduled time, and finishes its run after SIGTERM', async () => {
  const program = compile(new URL('../hourly-import.ts', import.meta.url));
  const server = execa('node', [program, '* * * * * *'], {
    env: { DLOCK_STORE: 'memory:' },
    forceKillAfterDelay: false,
  });
  await once(server.stdout, 'data');
  server.kill('SIGTERM');
  // If the signal is late, a second run has begun.
  assert.match((await server).stdout, /^(importing \S+\.000Z\nimported(\n|$))+$/);
});
