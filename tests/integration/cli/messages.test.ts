/** Each problem is reported once. */
import assert from 'node:assert/strict';
import { rm, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import { assertLine, cli, dlock, fileStore, fresh, running } from '../../support/command.js';
import { startProxy } from '../../support/proxy/proxy.js';
import { startRedis } from '../../support/servers.js';

const countOf = (text: unknown, pattern: RegExp) => [...String(text).matchAll(pattern)].length;

test('-v reports a failing store once, however often dlock has tried', async () => {
  const { exitCode, stderr } = await dlock(['-v', 'job', '--', 'true'], {
    store: 'memcache://127.0.0.1:1',
  });
  assert.equal(exitCode, 69);
  assert.equal(countOf(stderr, /failed to acquire lock "job"/g), 1, String(stderr));
  assert.ok(countOf(stderr, /failed to release lock "job"/g) <= 1, String(stderr));
});

test('-q reports a failing store, too', async () => {
  const { exitCode, stderr } = await dlock(['-q', 'job', '--', 'true'], {
    store: 'memcache://127.0.0.1:1',
  });
  assert.equal(exitCode, 69);
  assert.equal(countOf(stderr, /failed to acquire lock "job"/g), 1, String(stderr));
});

test('-v reports a lost lock once', async () => {
  const store = fileStore();
  const { started } = await running(['-v', '--ttl', '3s', 'job'], 'exec sleep 60', { store });
  await rm(fileURLToPath(store), { recursive: true });
  const { exitCode, stderr } = await started;
  assert.equal(exitCode, 76);
  assert.equal(countOf(stderr, /is lost/g), 1, String(stderr));
});

test('-v --also names each lock that dlock waits for', async () => {
  const store = fileStore();
  const holders = await Promise.all(
    ['a', 'b'].map((name) => running([name], 'exec sleep 600', { store })),
  );
  const waiting = dlock(['-v', '--wait', '5m', '--also', 'b', 'a', '--', 'true'], { store });
  let said = '';
  waiting.stderr?.on('data', (data) => {
    said += data;
  });
  for (const [index, name] of ['a', 'b'].entries()) {
    const line = `lock "${name}": another process holds it; waiting`;
    await eventually(line, () => said.includes(line), 60_000);
    holders[index]?.started.kill('SIGTERM');
  }
  assert.equal((await waiting).exitCode, 0, said);
  assert.equal(countOf(said, /another process holds it/g), 2, said);
});

test('an answer that arrives after the wait reports no new wait', async () => {
  await using server = await startRedis();
  let delay = 0;
  await using proxy = await startProxy(server.port, ({ client, server }) => {
    client.pipe(server);
    server.on('data', (data) => setTimeout(() => client.write(data), delay));
  });
  const { started } = await running(['job'], 'exec sleep 600', { store: server.url });
  const store = `redis://127.0.0.1:${proxy.port}`;
  const waiting = dlock(['-v', '--wait', '2s', 'job', '--', 'true'], { store });
  let said = '';
  waiting.stderr?.on('data', (data) => {
    said += data;
  });
  await eventually('it waits', () => said.includes('another process holds it'), 60_000);
  // dlock asks for the last time 250 ms before the end of the wait.
  await pause(1_600);
  delay = 400;
  assert.equal((await waiting).exitCode, 75);
  started.kill('SIGTERM');
  await started;
  assert.equal(countOf(said, /another process holds it; waiting/g), 1, said);
  assert.match(said, /another process still holds it after 2 s, so the command was not run\n$/);
});

test('a message waits for a full pipe that the command has made non-blocking', async () => {
  // Node.js makes the pipe non-blocking when a program opens `process.stderr`, and restores it at a normal exit.
  const fill = `
    process.stderr;
    const { writeSync } = require('node:fs');
    try {
      for (;;) writeSync(2, 'x'.repeat(1_000));
    } catch (error) {
      if (error.code === 'EAGAIN') process.kill(process.pid, 'SIGKILL');
    }`;
  const script = '"$0" "$1" -v job -- "$0" -e "$2" 2>&1 >/dev/null | (sleep 2; cat)';
  const { stdout: said } = await execa('sh', ['-c', script, process.execPath, cli, fill], {
    env: { DLOCK_STORE: fileStore() },
  });
  assert.equal(countOf(said, /dlock: .* the command ended with SIGKILL\n/g), 1, said.slice(-300));
});

test('a script whose interpreter is missing is not reported as missing itself', async () => {
  const script = fresh('script');
  await writeFile(script, '#!/bin/sh\r\necho ran\r\n', { mode: 0o755 });
  const outcome = await dlock(['job', '--', script]);
  assert.equal(outcome.exitCode, 127);
  assertLine(outcome, /script-\d+: its interpreter was not found: .* carriage return/);
});
