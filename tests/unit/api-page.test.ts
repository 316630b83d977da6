/**
 * Checks that docs/api.md has every function with its options and defaults,
 * and that docs/schedule.md has the options of `schedule`.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import * as dlock from '../../src/index.js';
import { schedule } from '../../src/schedule/index.js';
import { MemoryStore } from '../../src/stores/memory/index.js';

const root = new URL('../../', import.meta.url);
const page = readFileSync(new URL('docs/api.md', root), 'utf8');

type Exported = typeof dlock;
type FunctionName = {
  [Name in keyof Exported]: Exported[Name] extends (...args: never) => unknown ? Name : never;
}[keyof Exported];

const store = new MemoryStore();
const ticket = { name: 'x', token: '0'.repeat(32), ttl: 1 };

/** The options of each function. The compiler checks that none is missing. */
const calls: Record<
  Exclude<FunctionName, 'subscribe' | 'followFakeTimers'>,
  (options: object) => unknown
> = {
  acquire: (options) => dlock.acquire(store, 'x', options),
  acquireAll: (options) => dlock.acquireAll(store, ['x'], options),
  adopt: (options) => dlock.adopt(store, ticket, options),
  lead: (options) => dlock.lead(store, 'x', () => {}, options),
  locked: (options) => dlock.locked(store, 'x', () => {}, options),
  once: (options) => dlock.once(store, 'x', '2026-11-24T05', () => {}, options),
  settled: (options) => dlock.settled(store, options),
  tryAcquire: (options) => dlock.tryAcquire(store, 'x', options),
  tryAcquireAll: (options) => dlock.tryAcquireAll(store, ['x'], options),
};

/** The options that the page shows for a function: `{ wait: 'Infinity', ttl: undefined, ... }`. */
function optionsShown(name: string): Record<string, string | undefined> {
  const [, signature] = new RegExp(`^${name}\\((.*?)\\)$`, 'ms').exec(page) ?? [];
  assert.ok(signature, `docs/api.md has no line that begins with ${name}(`);
  const [, options = ''] = /\{\s+(.*?),?\s+\}/s.exec(signature) ?? [];
  return Object.fromEntries(options.split(/,\s+/).map((option) => option.split(' = ')));
}

/** The options that a function takes, as its refusal of an unknown option lists them. */
async function optionsTaken(call: (options: object) => unknown): Promise<string[]> {
  const refused = async () => call({ nonsense: 1 });
  const { message } = Object(await refused().catch((error) => error));
  const [, taken] = /it takes (.*)$/.exec(message) ?? [];
  assert.ok(taken, message);
  return taken.split(', ').sort();
}

for (const [name, call] of Object.entries(calls)) {
  test(`docs/api.md has ${name} with all of its options`, async () => {
    assert.deepEqual(Object.keys(optionsShown(name)).sort(), await optionsTaken(call));
  });
}

test('docs/api.md has the functions without options', () => {
  assert.match(page, /^subscribe\(event, listener\)$/m);
  assert.match(page, /^followFakeTimers\(\)$/m);
});

test('docs/schedule.md has a row for each option of schedule', async () => {
  const reference = readFileSync(new URL('docs/schedule.md', root), 'utf8');
  const call = (options: object) => schedule(store, 'x', '@daily', () => {}, options);
  for (const option of await optionsTaken(call)) {
    assert.match(reference, new RegExp(`^\\| \`${option}\\b`, 'm'));
  }
});

test('the default of wait is the one in docs/api.md', async () => {
  await using holder = await dlock.acquire(store, 'x');
  assert.ok(holder.held);
  for (const name of ['acquire', 'acquireAll', 'locked', 'once'] as const) {
    const abort = new AbortController();
    const gaveUp = async () => calls[name]({ signal: abort.signal });
    const waited = gaveUp().then(
      () => '0',
      () => 'Infinity',
    );
    await setImmediate();
    abort.abort();
    assert.equal(optionsShown(name).wait, await waited, name);
  }
});
