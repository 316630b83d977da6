/**
 * A holder that has not noticed the end of its lease may name an heir. That must not give the lock a second holder. A
 * quorum has no queue, and must ignore the heir.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { describe, type TestContext, test } from 'node:test';
import type { LockStore } from 'dlock-js';
import { MemoryStore } from 'dlock-js/memory';
import { eventually } from '../../../../src/testing/fixture.js';
import { everyStore, open } from '../../../support/every-store.js';

const minute = 60_000;
const newToken = () => randomBytes(16).toString('hex');

/** `store` belongs to the process of the stale holder and its heir, and `other` to that of the next holder. */
async function testHeirs(t: TestContext, store: LockStore, other: LockStore): Promise<void> {
  async function replaceHolder() {
    const [name, stale, heir, holder] = [randomUUID(), newToken(), newToken(), newToken()];
    const takeOver = async () => (await other.acquire(name, holder, minute)).granted;
    assert.equal((await store.acquire(name, stale, minute)).granted, true);
    // Like an expiry, this ends the lease without telling its process.
    assert.equal(await other.release(name, stale), true);
    await eventually('the next holder has the lock', takeOver);
    return { name, stale, heir, holder };
  }

  await t.test('the heir gets no reservation', async () => {
    const { name, stale, heir, holder } = await replaceHolder();
    assert.equal(await store.release(name, stale, heir), false);
    assert.equal(await other.release(name, holder), true);
    assert.equal((await other.acquire(name, newToken(), minute)).granted, true);
  });

  // PostgreSQL joins a release and a request of the same tick into one statement.
  for (const when of ['after', 'during', 'before and after']) {
    await t.test(`the heir asks ${when} the release`, async () => {
      const { name, stale, heir, holder } = await replaceHolder();
      const ask = async () => (await store.acquire(name, heir, minute, minute)).granted;
      if (when === 'before and after') assert.equal(await ask(), false);

      const releasing = store.release(name, stale, heir);
      if (when !== 'during') await releasing;
      const [released, granted] = await Promise.all([releasing, ask()]);
      const kept = await other.extend(name, holder, minute);
      assert.deepEqual(
        { released, granted, kept },
        { released: false, granted: false, kept: true },
      );
    });
  }
}

describe('a stale holder cannot pass the lock of the next holder to its heir', () => {
  test('memory', (t) => {
    const store = new MemoryStore();
    return testHeirs(t, store, store);
  });

  for (const { kind, skip = false, start } of everyStore) {
    test(kind, { skip }, async (t) => {
      // The connections of etcd do not keep the process alive.
      const alive = setInterval(() => {}, minute);
      t.after(() => clearInterval(alive));
      await using running = await start();
      await using store = await open(running.url, { timeout: minute });
      await using other = await open(running.url, { timeout: minute });
      await testHeirs(t, store, other);
    });
  }
});
