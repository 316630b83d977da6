/** How dlock finds out that a signal has reached the command, too. */
import assert from 'node:assert/strict';
import processes from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { GroupSignalProbe } from '../../../../src/cli/process/group-signal.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();
const skip = process.platform === 'win32' && 'it needs POSIX signals';

test('a service manager may signal the processes one after the other', { skip }, async (t) => {
  const { mock } = t.mock.method(processes, 'spawn');
  syncBuiltinESMExports();
  const probe = new GroupSignalProbe();
  t.after(() => probe.end());
  const child = mock.calls[0]?.result;
  assert.ok(child?.stdin);
  const asked = t.mock.method(child.stdin, 'write');
  const groupGotIt = probe.received('SIGTERM');
  await clock.advance(40);
  assert.equal(asked.mock.callCount(), 0);
  child.kill('SIGTERM');
  await clock.advance(20);
  assert.equal(await groupGotIt, true);
});
