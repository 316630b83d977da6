/** The warning for a test that fakes the timers, but forgets `followFakeTimers`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { install } from '@sinonjs/fake-timers';
import { followFakeTimers } from '../../../src/index.js';
import { openStore } from '../../../src/open/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { timersWarning } from '../../../src/schedule/mistakes.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { temporaryDirectory } from '../../support/servers/directories.js';

test('under the fake timers of node:test, two schedules cause one warning', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  for (const name of ['a', 'b']) await schedule(new MemoryStore(), name, '@daily', () => {}).stop();
  assert.equal(mock.callCount(), 1);
  assert.match(`${mock.calls[0]?.arguments[0]}`, /Call followFakeTimers\(\)/);
});

test('under those of Sinon, only a store in memory that does not follow them is a mistake', async (t) => {
  await using memory = await openStore('memory:');
  await using files = await openStore(pathToFileURL(temporaryDirectory()).href);
  t.after(install({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }).uninstall);
  assert.ok(timersWarning(memory));
  assert.equal(timersWarning(files), undefined);
  using _ = { [Symbol.dispose]: followFakeTimers() };
  assert.equal(timersWarning(memory), undefined);
});

test('a setTimeout that is only wrapped is no mistake', (t) => {
  t.mock.method(globalThis, 'setTimeout');
  assert.equal(timersWarning(new MemoryStore()), undefined);
});
