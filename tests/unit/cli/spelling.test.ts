/** Which periods of `--once` read as the time of a scheduled run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduledSpelling, spellingWarning } from '../../../src/cli/inspect/spelling.js';

test('the usual ways to write a time lead to the same run', () => {
  const times = [
    'T05',
    'T05:00',
    't05:00:00z',
    'T05:00:00.000Z',
    ' 5:00',
    ' 05:00:00 UTC',
    '_0500',
  ];
  const zones = ['T06:00+01:00', ' 10:30:00 +0530', ' 00:00:00-05'];
  for (const time of [...times, ...zones]) {
    assert.equal(scheduledSpelling(`2026-11-24${time}`), '2026-11-24T05:00:00Z', time);
  }
  assert.equal(scheduledSpelling('20261124T050000Z'), '2026-11-24T05:00:00Z');
  assert.equal(scheduledSpelling('2026-11-24'), '2026-11-24T00:00:00Z');
});

test('other labels, and the right spelling, cost no request', async () => {
  for (const period of ['order 7', '2026-W48', '2026-11', '2026-13-01', '2026-11-24T05:00:00Z']) {
    assert.equal(
      await spellingWarning('import', period, true, () => assert.fail(period)),
      undefined,
    );
  }
});

test('only a success leads to the advice to record the run as done', async () => {
  const after = (hasSucceeded: boolean) =>
    spellingWarning('import', '2026-11-24T05', hasSucceeded, async () => true);
  assert.match(`${await after(true)}`, /To record that run as done/);
  assert.match(`${await after(false)}`, /which is --once 2026-11-24T05:00:00Z$/);
});
