/** Each problem is reported once. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { execa } from 'execa';
import {
  assertLine,
  cli,
  dlock,
  fileStore,
  fresh,
  listenTo,
  running,
} from '../../support/command.js';

const countOf = (text: unknown, pattern: RegExp) => [...String(text).matchAll(pattern)].length;

test('-v reports a failing store once, however often dlock has tried', async () => {
  const { exitCode, stderr } = await dlock(['-v', 'job', '--', 'true'], {
    store: 'memcache://127.0.0.1:1',
  });
  assert.equal(exitCode, 69);
  assert.equal(countOf(stderr, /failed to acquire lock "job"/g), 1, String(stderr));
  assert.ok(countOf(stderr, /failed to release lock "job"/g) <= 1, String(stderr));
});

test('-v --also names each lock that dlock waits for', async () => {
  const store = fileStore();
  const holders = await Promise.all(
    ['a', 'b'].map((name) => running([name], 'exec sleep 600', { store })),
  );
  const waiting = dlock(['-v', '--wait', '5m', '--also', 'b', 'a', '--', 'true'], { store });
  const says = listenTo(waiting);
  for (const [index, name] of ['a', 'b'].entries()) {
    await says(`lock "${name}": another process holds it; waiting`);
    holders[index]?.started.kill('SIGTERM');
  }
  const { exitCode, stderr } = await waiting;
  assert.equal(exitCode, 0, String(stderr));
  assert.equal(countOf(stderr, /another process holds it/g), 2, String(stderr));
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
