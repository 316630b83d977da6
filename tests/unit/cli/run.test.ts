/** Parts of a run of the command: how long it waits, what it reports, and which URLs of stores it accepts. */
import assert from 'node:assert/strict';
import { EventEmitter, getEventListeners } from 'node:events';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { readArguments, type Settings } from '../../../src/cli/arguments.js';
import { Messages } from '../../../src/cli/output/messages.js';
import { Reporter } from '../../../src/cli/output/reporter.js';
import { Signals } from '../../../src/cli/process/signals.js';
import { supervise } from '../../../src/cli/process/supervise.js';
import { storeNamedBy } from '../../../src/cli/store.js';
import { StoreRetry } from '../../../src/cli/store-retry.js';
import { tryAcquire } from '../../../src/index.js';
import { ScriptedStore } from '../../support/scripted-store.js';

const settingsFor = (...options: string[]) =>
  readArguments([...options, 'import', '--', 'no-such-command'], {}) as Settings;

test('--wait counts from the first answer, so an outage while the lock is held does not extend it', async () => {
  const retry = new StoreRetry(60_000, new AbortController().signal, () => {});
  const store = new ScriptedStore();
  store.answers.acquire = [{ granted: false }];
  assert.equal(await tryAcquire(store, 'import'), null);
  await pause(50);
  assert.ok(retry.remaining < 60_000 - 40, `${retry.remaining} ms`);
});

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

test('a host that one URL names twice is no second store', () => {
  const { description } = storeNamedBy(settingsFor('--store', 'etcd://one,one'));
  assert.match(description, /^the store is etcd:/);
  const twice = settingsFor('--store', 'etcd://one,two,etcd://two');
  assert.throws(() => storeNamedBy(twice), /names one of them twice/);
});

test('if an option has taken the name of the lock as its value, the message says so', () => {
  const messageFor = (...args: string[]) => {
    try {
      readArguments([...args, '--', 'true'], {});
    } catch (error) {
      return (error as Error).message;
    }
    return assert.fail('it should be refused');
  };
  const missing = 'the name of the lock is missing';
  assert.equal(messageFor('-q', '--wait', 'job'), `${missing}; --wait took "job" as its value`);
  assert.equal(messageFor('--wait', '5s', '-v'), missing);
  assert.equal(messageFor('-q', '-v'), missing);
  assert.equal(messageFor(), missing);
});

test('an unknown parameter of a URL is refused in one line', () => {
  for (const url of ['mongodb://host/app', 'postgres://host', 'mysql://host/app', 'etcds://host']) {
    const settings = settingsFor('--store', `${url}?unknown=1`);
    assert.throws(
      () => storeNamedBy(settings),
      /^Error: dlock does not know the parameter unknown of .* it knows .*$/,
    );
  }
});

test('a command that cannot be started is not reported as running', async () => {
  const lines: string[] = [];
  class Recorded extends Messages {
    override write(_level: unknown, text: string): void {
      lines.push(text);
    }
  }
  const settings = settingsFor('-v');
  const interruption = new AbortController().signal;
  const signals = Object.assign(new EventEmitter(), { interruption }) as unknown as Signals;
  await using lease = await tryAcquire(new ScriptedStore(), 'import');
  assert.ok(lease);
  const reporter = new Reporter(settings, new Recorded());
  await assert.rejects(supervise(lease, settings, signals, reporter), /command not found/);
  assert.deepEqual(lines, []);
});

test('attempts to open the store leave no listeners behind', async (t) => {
  t.mock.method(process, 'on', () => process);
  const signals = new Signals();
  assert.equal(await signals.unlessInterrupted(Promise.resolve('open')), 'open');
  await assert.rejects(signals.unlessInterrupted(Promise.reject(new Error('down'))), /down/);
  assert.equal(getEventListeners(signals.interruption, 'abort').length, 0);
});
