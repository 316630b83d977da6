/** `settled` resolves when a process can exit, since no request is left that could still take a lock. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { beforeEach, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { settled } from '../../../src/api/settled.js';
import type { Attempt, LockStore } from '../../../src/store.js';
import type { MemoryStore } from '../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../src/stores/quorum/index.js';
import { assertFree, thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, ScriptedStore } from '../../support/scripted-store.js';
import { gated, memberIn, memories } from '../stores/quorum/members.js';

const clock = useFakeClock();
let store: ScriptedStore;
beforeEach(() => {
  store = new ScriptedStore();
});

const shutdown = new Error('shutdown');

/** Resolves to a function that returns whether the store has settled. */
function watchSettled(of: LockStore = store): () => boolean {
  let has = false;
  void settled(of).then(() => {
    has = true;
  });
  return () => has;
}

describe('settled', () => {
  test('resolves at once if nothing is pending, also while a lease is held', async () => {
    assert.equal(await settled(store), true);
    const lease = await tryAcquire(store, 'import');
    assert.equal(await settled(store), true);
    assert.equal(lease?.held, true);
    await lease?.release();
    assert.equal(await settled(store, { wait: 0 }), true);
  });

  for (const [what, ask] of [
    ['an attempt', tryAcquire],
    ['a wait', acquire],
  ] as const) {
    test(`resolves after ${what} was aborted, when the lock that it still got has been released`, async () => {
      const granted = deferred<Attempt>();
      const released = deferred<boolean>();
      store.answers.acquire = [granted.promise];
      store.answers.release = [() => released.promise];
      const controller = new AbortController();
      const asked = ask(store, 'import', { signal: controller.signal });
      await clock.advance(0);
      controller.abort(shutdown);
      await assert.rejects(asked, shutdown);
      const hasSettled = watchSettled();
      await clock.advance(10);
      assert.equal(hasSettled(), false, 'the request is in flight');
      granted.resolve({ granted: true });
      await clock.advance(10);
      assert.equal(hasSettled(), false, 'the release is in flight');
      released.resolve(true);
      await clock.advance(200);
      assert.equal(hasSettled(), true);
    });
  }

  test('resolves after an error of the store when a release is answered or the ttl has passed', async () => {
    store.answers.acquire = [cut];
    store.answers.release = [cut];
    await assert.rejects(tryAcquire(store, 'import', { ttl: 60_000 }));
    const hasSettled = watchSettled();
    await clock.advance(30_000);
    assert.equal(hasSettled(), false);
    await clock.advance(300_000);
    assert.equal(hasSettled(), true);
    assert.equal(clock.timers.size, 0, 'nothing is left behind');
  });

  for (const [what, answers] of [
    ['the first acquire failed', { acquire: [cut, { granted: true as const }] }],
    ['the release fails', { extend: [cut] }],
  ] as const) {
    test(`does not wait for a lock that stays taken for hours, even if ${what}`, async () => {
      Object.assign(store.answers, answers);
      const lease = await tryAcquire(store, 'import');
      const release = lease?.release({ after: 3 * 3_600_000 });
      await clock.passing(Promise.allSettled([release]));
      assert.equal(await settled(store), true);
    });
  }

  describe('on a quorum', () => {
    const lateIn = (memory: MemoryStore) => gated(memory, 'answers');

    test('resolves when a vote that arrived after the refusal has been released', async () => {
      const [late, ...held] = memories(3);
      await Promise.all(held.map((member) => member.acquire('import', thief, 30_000)));
      const { member, open } = lateIn(late);
      const quorum = new QuorumStore([member, ...held]);
      assert.equal(await clock.passing(tryAcquire(quorum, 'import')), null);
      const hasSettled = watchSettled(quorum);
      await clock.advance(100);
      assert.equal(hasSettled(), false, 'the request is in flight');
      open();
      await clock.advance(200);
      assert.equal(hasSettled(), true);
      await assertFree(late, 'import');
    });

    test('resolves after the usual timeout if one member does not answer', async () => {
      const [silent, ...others] = memories(3);
      const quorum = new QuorumStore([memberIn('silent', silent), ...others]);
      const lease = await clock.passing(tryAcquire(quorum, 'import'));
      await clock.passing(lease?.release() ?? Promise.reject());
      const hasSettled = watchSettled(quorum);
      await clock.advance(1_999);
      assert.equal(hasSettled(), false);
      await clock.advance(1);
      assert.equal(hasSettled(), true);
    });

    test('waits for members that are quorums themselves', async () => {
      const [late, ...held] = memories(3);
      await Promise.all(held.map((member) => member.acquire('import', thief, 30_000)));
      const { member, open } = lateIn(late);
      const quorum = new QuorumStore([new QuorumStore([member, ...held])]);
      assert.equal(await clock.passing(tryAcquire(quorum, 'import')), null);
      const hasSettled = watchSettled(quorum);
      await clock.advance(100);
      assert.equal(hasSettled(), false);
      open();
      await clock.advance(200);
      assert.equal(hasSettled(), true);
    });
  });

  test('resolves to false after its time limit', async () => {
    store.answers.acquire = [cut];
    store.answers.release = [cut];
    await assert.rejects(tryAcquire(store, 'import'));
    const outcome = settled(store, { wait: 2_000 });
    const hasSettled = watchSettled();
    await clock.advance(1_999);
    assert.equal(await Promise.race([outcome, 'waits']), 'waits');
    // Timers have whole milliseconds.
    await clock.advance(2);
    assert.equal(await outcome, false);
    assert.equal(hasSettled(), false);
  });

  test('rejects invalid arguments', async () => {
    const wrong: [unknown, RegExp][] = [
      [{ wait: -1 }, /RangeError: wait of settled must be at least 0, not -1/],
      [{ wait: '1' }, /TypeError: wait of settled must be a number of milliseconds, .* not "1"/],
      [{ timeout: 1 }, /TypeError: Unknown option "timeout" of settled: it takes wait/],
    ];
    for (const [options, message] of wrong) {
      await assert.rejects(settled(store, options as object), (error) => {
        assert.match(String(error), message);
        return true;
      });
    }
    await assert.rejects(settled(undefined as never), {
      name: 'TypeError',
      message: /^The first argument must be a LockStore, .* not undefined$/,
    });
  });

  test('waits only for the given store', async () => {
    const other = new ScriptedStore();
    other.answers.acquire = [cut];
    other.answers.release = [cut];
    await assert.rejects(tryAcquire(other, 'import'));
    await settled(store);
  });
});

test('a process stays alive for settled, but not for background work alone', () => {
  const program = `
    import { settled, tryAcquire } from 'dlock-js';
    const fail = () => Promise.reject(new Error('down'));
    const store = { acquire: fail, extend: fail, release: fail, ttl: 300, timeout: 100 };
    const other = { ...store, ttl: 3_600_000 };
    for (const each of [store, other]) await tryAcquire(each, 'import').catch(() => {});
    console.log(await settled(store), await settled(other, { wait: 100 }));
  `;
  const args = ['--import', 'tsx', '--input-type=module', '--eval', program];
  const cwd = fileURLToPath(new URL('../../../', import.meta.url));
  const { stdout, status, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
  assert.deepEqual([status, stdout], [0, 'true false\n'], stderr);
});
