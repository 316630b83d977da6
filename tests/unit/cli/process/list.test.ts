/** The order in which the command signals the processes of a group. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parentsFirst } from '../../../../src/cli/process/list.js';

const list = (...pairs: [pid: number, parent: number][]) =>
  pairs.map(([pid, parent]) => ({ pid, parent, started: '' }));

test('a process is never signalled after its own child, whatever their ids', () => {
  const processes = list([3, 30], [4, 3], [30, 31], [31, 1], [50, 1], [60, 50]);
  const pids = parentsFirst(processes).map(({ pid }) => pid);
  assert.deepEqual(pids, [31, 30, 3, 4, 50, 60]);
});

test('a list in which ids were reused is handled completely, and without an endless loop', () => {
  const circle = list([1, 2], [2, 3], [3, 1], [4, 4]);
  assert.deepEqual(new Set(parentsFirst(circle)), new Set(circle));
});
