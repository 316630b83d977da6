/** One statement in PostgreSQL that releases a lock and gives it to the next caller of the same process. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { after, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type LockStore, locked } from 'dlock-js';
import { PostgresStore, type PostgresStoreOptions, schema } from 'dlock-js/postgres';
import { Client, Pool } from 'pg';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { openSchema } from '../../../support/servers/postgres.js';

const own = await openSchema();
after(() => own[Symbol.asyncDispose]());
await own.pool.query(schema());

type Send = (statement: { text: string }) => Promise<unknown>;

/** A store with a pool of its own. All statements go through `carry`, which may delay, count or drop them. */
function openStore(
  carry: (statement: { text: string }, send: Send) => Promise<unknown> = (statement, send) =>
    send(statement),
  options?: PostgresStoreOptions,
) {
  const pool = new Pool({ connectionString: own.url });
  const send = pool.query.bind(pool) as Send;
  pool.query = ((statement: { text: string }) => carry(statement, send)) as never;
  // Behind a replaced `query`, the store would confirm each grant with a further statement.
  const store = new PostgresStore(pool, { allowTransaction: true, ...options });
  return { store, [Symbol.asyncDispose]: () => pool.end() };
}

const { store, ...ofStore } = openStore();
const { store: other, ...ofOther } = openStore();
after(() => ofStore[Symbol.asyncDispose]());
after(() => ofOther[Symbol.asyncDispose]());

const [next, heir] = ['1'.repeat(32), '2'.repeat(32)];

/** Releases the lock of the thief and requests it right behind, as the next caller of the process does. */
async function pass(by: LockStore, name: string, token: string, named?: string) {
  const released = by.release(name, thief, named);
  const attempt = await by.acquire(name, token, 60_000);
  return { released: await released, attempt };
}

/** Lets the thief take the lock, and returns the fence. */
async function hold(name: string): Promise<number> {
  const attempt = await store.acquire(name, thief, 60_000);
  assert.ok(attempt.granted && attempt.fence);
  return attempt.fence;
}

describe('postgres: a lock that changes hands within a process', () => {
  test('costs hardly more than one statement for each of a hundred callers', async () => {
    let statements = 0;
    await using counting = openStore((statement, send) => {
      statements += 1;
      return send(statement);
    });
    const sections = Array.from({ length: 100 }, () =>
      locked(counting.store, 'burst', () => sleep(1), { wait: 60_000 }),
    );
    await Promise.all(sections);
    assert.ok(statements < 120, `${statements} statements`);
  });

  test('gets a larger fence, and the previous token loses it', async () => {
    const fence = await hold('fence');
    const { released, attempt } = await pass(store, 'fence', next);
    assert.equal(released, true);
    assert.ok(attempt.granted && Number(attempt.fence) > fence);
    assert.equal(await store.extend('fence', thief, 60_000), false);
    assert.equal(await store.release('fence', next), true);
  });

  test('gets a larger fence after the clock was set back, also from the queue', async () => {
    const ahead = (await hold('set back')) + 3_600_000_000;
    await own.pool.query(`UPDATE dlock_locks SET fence = ${ahead} WHERE name = 'dlock:set back'`);
    assert.deepEqual((await pass(store, 'set back', next)).attempt, {
      granted: true,
      fence: ahead + 1,
    });
    await store.release('set back', next);
    assert.deepEqual(await store.acquireShared('set back', heir, 60_000, 2), {
      granted: true,
      fence: ahead + 2,
    });
  });

  test('is not reported as released by a token whose lease has expired', async () => {
    await hold('expired');
    await own.pool.query(`UPDATE dlock_locks SET ends = now() WHERE name = 'dlock:expired'`);
    assert.equal((await pass(store, 'expired', next)).released, false);
  });

  test('overtakes waiting processes only for an heir', async () => {
    for (const named of [undefined, heir]) {
      const name = `queue ${named}`;
      await hold(name);
      await using _watch = await other.watch(name, () => {});
      const waiting = await other.acquire(name, next, 60_000, 10_000);
      assert.ok(!waiting.granted && waiting.placeFor);
      // Prolongs a reservation, which a stall between the release and the next statement would otherwise end.
      await using prolonging = openStore(async (statement, send) => {
        const answer = await send(statement);
        await own.pool.query(
          `UPDATE dlock_locks SET ends = ends + '1 min' WHERE name = 'dlock:${name}'`,
        );
        return answer;
      });
      const { released, attempt } = await pass(prolonging.store, name, heir, named);
      assert.equal(released, true);
      assert.equal(attempt.granted, named === heir);
      if (named) assert.equal(await store.release(name, heir), true);
      assert.equal((await other.acquire(name, next, 60_000, 10_000)).granted, true);
    }
  });

  test('wakes processes that watch it', async () => {
    await hold('interest');
    let woken = false;
    await using _watch = await other.watch('interest', () => {
      woken = true;
    });
    const { released, attempt } = await pass(store, 'interest', next);
    assert.deepEqual([released, attempt.granted], [true, true]);
    await eventually('it is woken', () => woken);
  });

  test('is free again if the heir gives up at once', async () => {
    await using slow = openStore(async (statement, send) => {
      if (statement.text.includes('inherited') && ++releases === 1) await sleep(300);
      return send(statement);
    });
    let releases = 0;
    await hold('left');
    const released = slow.store.release('left', thief, heir);
    const left = slow.store.release('left', heir);
    assert.deepEqual(await Promise.all([released, left]), [true, false]);
    assert.equal((await other.acquire('left', next, 60_000)).granted, true);
  });

  test('leaves no place in the queue, though its process has lost the connection for notifications', async () => {
    const application_name = 'deaf';
    const listener = () => new Client({ connectionString: own.url, application_name });
    await using deaf = openStore(undefined, { listener });
    await using _ = await deaf.store.watch('deaf', () => {});
    await other.acquire('deaf', thief, 60_000);
    const ask = () => deaf.store.acquire('deaf', next, 60_000, 5_000);
    const attempt = await ask();
    assert.ok(!attempt.granted && attempt.placeFor);
    const end =
      'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1';
    await own.pool.query(end, [application_name]);
    await other.releaseAfter('deaf', thief, 200);
    await eventually('it has the lock', async () => (await ask()).granted);
    assert.equal(await deaf.store.release('deaf', next), true);
    assert.equal((await other.acquire('deaf', heir, 60_000)).granted, true);
  });

  test('goes to the heir, though another request came first in the same tick', async () => {
    await hold('heir');
    const released = store.release('heir', thief, heir);
    const [early, late] = await Promise.all([
      store.acquire('heir', next, 60_000),
      store.acquire('heir', heir, 60_000),
    ]);
    assert.deepEqual([await released, early.granted, late.granted], [true, false, true]);
  });

  test('can be shared right after its release', async () => {
    await hold('shared');
    const released = store.release('shared', thief);
    const attempt = await store.acquireShared('shared', next, 60_000, 2);
    assert.deepEqual([await released, attempt.granted], [true, true]);
  });

  test('is not passed on by a token that does not hold it', async () => {
    assert.equal((await store.acquire('not held', next, 60_000)).granted, true);
    const { released, attempt } = await pass(store, 'not held', heir);
    assert.deepEqual([released, attempt.granted], [false, false]);
  });

  test('stays held if the statement fails; then the release and the request fail, too', async () => {
    await hold('failing');
    await using failing = openStore(async (statement, send) => {
      if (statement.text.includes('SET token = asked.successor')) throw new Error('broken');
      return send(statement);
    });
    const released = failing.store.release('failing', thief);
    const attempt = failing.store.acquire('failing', next, 60_000);
    await assert.rejects(released, /broken/);
    await assert.rejects(attempt, /broken/);
    assert.equal(await store.release('failing', thief), true);
  });

  test('can be requested after the timeout, if its release gets no answer', async () => {
    await hold('silent');
    let isSilent = true;
    const carry = (statement: { text: string }, send: Send) =>
      isSilent && statement.text.includes('AS released') ? new Promise(() => {}) : send(statement);
    await using silent = openStore(carry, { timeout: 2_000 });
    void silent.store.release('silent', thief);
    await sleep(1);
    assert.equal((await silent.store.acquire('silent', next, 60_000)).granted, false);
    isSilent = false;
    assert.equal(await silent.store.release('silent', thief), true);
  });

  test('takes two statements through a query function, each in the async context of its caller', async () => {
    const caller = new AsyncLocalStorage<string>();
    const sent: string[] = [];
    const byFunction = new PostgresStore((text, values) => {
      // The sweep has no caller.
      const what = /released|INSERT|heir/.exec(text);
      if (what) sent.push(`${caller.getStore()}: ${what}`);
      return own.pool.query(text, values);
    });
    await hold('context');
    const released = caller.run('holder', () => byFunction.release('context', thief));
    const attempt = caller.run('next', () => byFunction.acquire('context', next, 60_000));
    await Promise.all([released, attempt]);
    assert.deepEqual(sent.sort(), ['holder: released', 'next: INSERT']);
    assert.equal(byFunction.ordered, false);
  });

  test('takes one statement when a notification has reserved it for the process', async () => {
    const texts: string[] = [];
    await using called = openStore((statement, send) => {
      texts.push(statement.text);
      return send(statement);
    });
    await hold('called');
    let calls = 0;
    await using _watch = await called.store.watch('called', () => void calls++);
    assert.equal((await called.store.acquire('called', next, 60_000, 10_000)).granted, false);
    assert.equal(await store.release('called', thief), true);
    // Prolongs the reservation, which a stall would otherwise end.
    await own.pool.query(
      `UPDATE dlock_locks SET ends = ends + '1 min' WHERE name = 'dlock:called'`,
    );
    await eventually('it is notified', () => calls > 0);
    texts.length = 0;
    assert.equal((await called.store.acquire('called', next, 60_000, 10_000)).granted, true);
    assert.equal(texts.length, 1);
    assert.match(texts[0] ?? '', /^\s*UPDATE/);
  });
});
