/** Code that was written for another library gets an error that says what to write instead. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { acquire, acquireAll, adopt, lead, tryAcquire } from '../../../../src/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';

const store = new MemoryStore();
const scheduleWith = (options: object) => schedule(store, 'a', '@daily', () => {}, options).stop();
const ticket = { name: 'a', token: 'a'.repeat(32), ttl: 30_000 };

const calls: Record<string, (options: object) => Promise<unknown>> = {
  tryAcquire: (options) => tryAcquire(store, 'a', options),
  lead: (options) => lead(store, 'a', () => {}, options),
  adopt: (options) => adopt(store, ticket, options),
  schedule: async (options) => scheduleWith(options),
  MemoryStore: async (options) => new MemoryStore(options),
};

/** The options in the tables of docs/migrating.md, except for the last column, which is that of Dlock. */
function foreignOptions(): string[] {
  const page = readFileSync(new URL('../../../../docs/migrating.md', import.meta.url), 'utf8');
  const tables = page.slice(page.indexOf('## From '));
  const others = ['disposer', 'isAcquired', 'error', 'clientError', 'lockSync', 'timeZone'];
  return [...tables.matchAll(/^\|(.*)\|[^|]*\|$/gm)]
    .flatMap(([, cells = '']) => [...cells.matchAll(/`([a-z]\w+)(?:: true)?`/g)])
    .map(([, option = '']) => option)
    .filter((option) => !others.includes(option) && !['flock', 'signal', 'null'].includes(option));
}

async function hintOn(option: string, call = calls.tryAcquire): Promise<string> {
  const { message } = Object(await call?.({ [option]: 3 }).catch((error) => error));
  return /it takes [\w, ]+\. (.*)/.exec(message)?.[1] ?? assert.fail(`${option}: ${message}`);
}

for (const [name, call] of Object.entries(calls)) {
  test(`${name} refuses an unknown option, lists the valid ones, and guesses nothing`, async () => {
    for (const option of ['colour', 'parallel', 'ttlSeconds', 'constructor']) {
      const message = new RegExp(
        `^Unknown option "${option}" of .*: it takes [\\w, ]*ttl[\\w, ]*$`,
      );
      await assert.rejects(call({ [option]: 3 }), { name: 'TypeError', message });
    }
  });

  test(`${name} gives the hint for an option of another library`, async () => {
    assert.match(
      await hintOn('retryCount', call),
      /redlock, pass "wait" .* to acquire, or "attempts" to schedule$/,
    );
  });
}

test('a job refuses limit without suggesting it, and calls itself a job', () => {
  const refusal = /^TypeError: Unknown option "limit" of job "a": it takes (?!.*limit)[\w, ]+$/;
  assert.throws(() => scheduleWith({ limit: 5 }), refusal);
  assert.throws(() => scheduleWith({ maxHold: 0 }), /^RangeError: maxHold of job "a"/);
});

test('each option of another library in docs/migrating.md gets a hint, and the options that it names work', async () => {
  const values: Record<string, unknown> = { waitForStore: true, timeZone: 'UTC', attempts: 3 };
  const options = foreignOptions();
  assert.ok(options.length >= 24);
  for (const option of options) {
    const hint = await hintOn(option);
    for (const advice of hint.split(', or ')) {
      const named = [...advice.matchAll(/"(\w+)"/g)].map(([, each = '']) => each);
      assert.ok(!named.includes(option), hint);
      const advised = Object.fromEntries(named.map((each) => [each, values[each] ?? 60_000]));
      if (advice.endsWith('to schedule')) await scheduleWith(advised);
      else await (await acquire(store, 'a', advised)).release();
    }
  }
});

test('a number in place of the options gets a hint with both units', async () => {
  const hint = /{ ttl: '3600s' } for seconds or { ttl: 3600 } for milliseconds, not 3600$/;
  assert.throws(() => new MemoryStore(3600 as never), hint);
  assert.throws(() => new RedisStore(async () => null, 3600 as never), hint);
  await assert.rejects(acquire(store, 'a', 3600 as never), hint);
});

test('an array of names refers to acquireAll', async () => {
  await assert.rejects(acquire(store, ['a'] as never, 5_000 as never), /not an array.* acquireAll/);
  await assert.rejects(acquire(store, ''), /well-formed string, not ""$/);
});

test("redlock's check of a signal works on a lease, and on a group of leases", async () => {
  await using leases = await acquireAll(store, ['a', 'b']);
  const lease = leases.of('b');
  // @ts-expect-error The types do not offer these members.
  const read = () => [lease.aborted, lease.error, leases.aborted, leases.error];
  assert.deepEqual(read(), [false, undefined, false, undefined]);
  await store.release('b', lease.token);
  const loss = await lease.extend().catch((error) => error);
  assert.equal(loss.name, 'LeaseLostError');
  assert.deepEqual(read(), [true, loss, true, loss]);
});
