/** Parts of a run of the command: what it reports, and what it leaves behind. */
import assert from 'node:assert/strict';
import { EventEmitter, getEventListeners } from 'node:events';
import { test } from 'node:test';
import { readArguments, type Settings } from '../../../src/cli/arguments.js';
import { Messages } from '../../../src/cli/output/messages.js';
import { Reporter } from '../../../src/cli/output/reporter.js';
import type { Signals } from '../../../src/cli/process/signals.js';
import { supervise } from '../../../src/cli/process/supervise.js';
import { unlessAborted } from '../../../src/cli/unless-aborted.js';
import { tryAcquire } from '../../../src/index.js';
import { ScriptedStore } from '../../support/scripted-store.js';

const settingsFor = (...options: string[]) =>
  readArguments([...options, 'import', '--', 'no-such-command'], {}) as Settings;

const interruption = new AbortController().signal;
const signals = Object.assign(new EventEmitter(), { interruption }) as unknown as Signals;

test('a failure of the store from before the lease is not reported as the reason for its loss', async () => {
  const reporter = new Reporter(settingsFor(), new Messages('quiet'));
  const store = new ScriptedStore();
  store.answers.acquire = [new Error('connection refused')];
  await assert.rejects(tryAcquire(store, 'import'));
  assert.equal(reporter.trouble, 'connection refused');
  store.answers.acquire = [{ granted: true }];
  await using lease = await tryAcquire(store, 'import');
  assert.ok(lease);
  assert.equal(reporter.trouble, undefined);
});

test('a command that cannot be started is not reported as running', async () => {
  const lines: string[] = [];
  class Recorded extends Messages {
    override write(_level: unknown, text: string): void {
      lines.push(text);
    }
  }
  const settings = settingsFor('-v');
  await using lease = await tryAcquire(new ScriptedStore(), 'import');
  assert.ok(lease);
  const reporter = new Reporter(settings, new Recorded());
  await assert.rejects(supervise(lease, settings, signals, reporter), /command not found/);
  assert.doesNotMatch(lines.join(), /runs as process/);
});

test('the command is not started if less than its grace is left of the lease', async (t) => {
  for (const [option, exitCode] of [
    ['--ttl', 76],
    ['--max-hold', 124],
  ] as const) {
    const messages = new Messages();
    const { mock } = t.mock.method(messages, 'write', () => {});
    const settings = settingsFor(option, '30s', '--grace', '10s');
    await using lease = await tryAcquire(new ScriptedStore(), 'import', { ttl: '10s' });
    assert.ok(lease);
    const reporter = new Reporter(settings, messages);
    assert.equal(await supervise(lease, settings, signals, reporter), exitCode);
    assert.match(`${mock.calls[0]?.arguments[1]}`, new RegExp(`was not run; raise ${option}$`));
  }
});

test('attempts to open the store leave no listeners behind', async () => {
  const { signal } = new AbortController();
  assert.equal(await unlessAborted(signal, Promise.resolve('open')), 'open');
  await assert.rejects(unlessAborted(signal, Promise.reject(new Error('down'))), /down/);
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('an answer that arrives after the run reports no new wait', async (t) => {
  const messages = new Messages();
  const { mock } = t.mock.method(messages, 'write', () => {});
  const reporter = new Reporter(settingsFor('--wait', '2s'), messages);
  const store = new ScriptedStore();
  store.answers.acquire = [{ granted: false }];
  for (const when of ['during the run', 'after it']) {
    await tryAcquire(store, 'import');
    reporter.end();
    assert.equal(mock.callCount(), 1, when);
  }
});
