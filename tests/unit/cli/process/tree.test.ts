/** How the command stops its processes on a busy machine, which takes long to list them. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { test } from 'node:test';
import { listProcesses } from '../../../../src/cli/process/list.js';
import { ProcessTree } from '../../../../src/cli/process/tree.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();
const skip = process.platform !== 'linux' && 'it needs /proc';

test('SIGKILL comes in time, even if processes go on starting others', async (t) => {
  const sent: [signal: unknown, at: number][] = [];
  t.mock.method(process, 'kill', (_pid: number, signal: string) => {
    sent.push([signal, clock.monotonic()]);
    return true;
  });
  const isKilled = () => sent.some(([signal]) => signal === 'SIGKILL');
  const root = { pid: 10_000_000, isRunning: () => !isKilled() };
  const children: { pid: number; parent: number; started: string }[] = [];
  const listSlowly = () => {
    clock.block(50);
    children.push({ pid: root.pid + children.length + 1, parent: root.pid, started: '1' });
    return isKilled() ? [] : children;
  };
  const start = clock.monotonic();
  await clock.passing(new ProcessTree(root, 'mark', listSlowly).stop(200));
  const [, killed = Infinity] = sent.find(([signal]) => signal === 'SIGKILL') ?? [];
  assert.equal(sent[0]?.[0], 'SIGTERM');
  assert.ok(killed - start <= 200 + 2 * 50, `SIGKILL after ${killed - start} ms`);
});

test('known processes are killed before the others are listed', { skip }, async (t) => {
  const child = spawn('sleep', ['60']);
  t.after(() => child.kill('SIGKILL'));
  const { pid = 0 } = child;
  const steps: string[] = [];
  const listAll = () => {
    steps.push('list');
    clock.block(1_000);
    return listProcesses()?.filter((each) => each.pid === pid);
  };
  const kill = process.kill.bind(process);
  t.mock.method(process, 'kill', (target: number, signal: NodeJS.Signals) => {
    steps.push(signal);
    return signal !== 'SIGKILL' || kill(target, signal);
  });
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  await clock.passing(new ProcessTree({ pid, isRunning }, 'mark', listAll).stop(500));
  assert.deepEqual(steps.slice(0, 4), ['list', 'SIGTERM', 'SIGCONT', 'SIGKILL']);
});

test('another process that has got the pid of the command receives no signal', async (t) => {
  const { mock } = t.mock.method(process, 'kill', () => true);
  const root = { pid: 10_000_000, isRunning: () => mock.callCount() === 0 };
  const listAll = () => [{ pid: root.pid, parent: 1, started: root.isRunning() ? '1' : '2' }];
  await clock.passing(new ProcessTree(root, 'mark', listAll).stop(200));
  assert.equal(mock.calls.map((call) => call.arguments[1]).join(), 'SIGTERM,SIGCONT');
});
