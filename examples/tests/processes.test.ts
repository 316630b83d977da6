/** The examples that run as programs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { execa } from 'execa';
import { tryAcquire } from '../../src/api/acquire.js';
import { FileStore } from '../../src/stores/file/index.js';
import { eventually } from '../../src/testing/fixture.js';
import { compile } from '../../tests/support/workers.js';
import { ownDirectory } from './two-stores.js';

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
