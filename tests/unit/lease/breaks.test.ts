/** What leases and `lead` do after a store has reported a broken connection. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { Breaks } from '../../../src/base/breaks.js';
import { acquire, type LeadOptions, lead } from '../../../src/index.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
let breaks: Breaks;
let store: ScriptedStore;

beforeEach(() => {
  breaks = new Breaks();
  breaks.answered();
  const hints = { countLocks() {}, onBreak: breaks.onBreak };
  store = Object.assign(new ScriptedStore(), { dlockInternals: { hints } });
});

test('a lease is renewed at once, but not again until the server has answered', async () => {
  await using _lease = await acquire(store, 'import', { ttl: '1h' });
  for (const _ of '123') {
    breaks.report();
    await clock.advance(200);
    assert.equal(store.count('extend'), 1);
  }
  breaks.answered();
  breaks.report();
  await clock.advance(2_500);
  assert.equal(store.count('extend'), 2);
});

test('one node that keeps hanging up causes few renewals, although the others answer', async () => {
  await using _lease = await acquire(store, 'import', { ttl: '1h' });
  for (let count = 0; count < 250; count++) {
    breaks.answered();
    breaks.report();
    await clock.advance(100);
  }
  assert.ok(store.count('extend') <= 10);
});

test('no further renewal follows while an offline client still has one in its queue', async () => {
  const lease = await acquire(store, 'import', { ttl: '1h' });
  const queued = deferred<boolean>();
  store.answers.extend = [queued.promise, false];
  breaks.report();
  await clock.advance(60_000);
  assert.deepEqual([lease.held, store.count('extend')], [true, 1]);
  queued.resolve(false);
  await clock.advance(200);
  assert.equal(lease.held, false);
});

test('a lease with a long ttl keeps asking every few seconds until the server is back', async () => {
  const lease = await acquire(store, 'import', { ttl: '1h' });
  store.answers.extend = [cut];
  breaks.report();
  await clock.advance(60_000);
  assert.ok(lease.held && store.count('extend') <= 25);
  store.answers.extend = [false];
  await clock.advance(2_700);
  assert.equal(lease.held, false);
});

test('a lease without renewals is not extended', async () => {
  await using _lease = await acquire(store, 'import', { renew: false });
  breaks.report();
  await clock.advance(10_000);
  assert.equal(store.count('extend'), 0);
});

describe('a new leader', () => {
  /** Grants the lock `ms` after a break. Resolves to the milliseconds from the grant to the start of the body. */
  async function pauseAfter(ms: number, options?: LeadOptions): Promise<number> {
    const grant = deferred<{ granted: true }>();
    store.answers.acquire = [{ granted: false, retryAfter: 100 }];
    const started = lead(store, 'import', () => clock.monotonic(), options);
    await clock.advance(0);
    breaks.report();
    await clock.advance(ms);
    store.answers.acquire = [grant.promise];
    const asked = store.count('acquire');
    await clock.eventually('it asks again', () => store.count('acquire') > asked, 10_000);
    const grantedAt = clock.monotonic();
    grant.resolve({ granted: true });
    return (await clock.passing(started)) - grantedAt;
  }

  test('pauses for six seconds after a break', async () => {
    assert.equal(Math.round(await pauseAfter(0)), 6_000);
  });

  test("pauses only until the last leader's lease has expired", async () => {
    const pause = await pauseAfter(0, { ttl: 3_000 });
    assert.ok(pause > 2_000 && pause <= 3_000, `${pause}`);
  });

  test('does not pause a ttl after the break', async () => {
    assert.equal(await pauseAfter(30_000), 0);
  });

  test('pauses after a failed attempt, but only on a store that can forget its locks', async () => {
    const starts: boolean[] = [];
    for (const each of [store, new ScriptedStore()]) {
      each.answers.acquire = [cut, cut, { granted: true }];
      const start = clock.monotonic();
      starts.push(
        await clock.passing(lead(each, 'import', () => clock.monotonic() - start > 6_000)),
      );
    }
    assert.deepEqual(starts, [true, false]);
  });

  test('gives the lock back without running the body if it is stopped during the pause', async () => {
    const shutdown = new AbortController();
    const leading = lead(store, 'import', () => assert.fail(), { signal: shutdown.signal });
    breaks.report();
    await clock.advance(1_000);
    shutdown.abort(cut);
    await assert.rejects(leading, (error) => error === cut);
    assert.equal(store.count('release'), 1);
  });
});
