/** Tests that are the same for every client of Redis and PostgreSQL. */
import assert from 'node:assert/strict';
import type { LockStore } from 'dlock-js';
import { eventually, type StoreUnderTest, thief } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';

export interface Opened {
  readonly store: LockStore;
  close(): unknown;
}

export type Open = () => Opened | Promise<Opened>;

/** Runs the conformance suite, by default its essential cases, with two clients. */
export function testClient(name: string, open: Open, options: Partial<StoreUnderTest> = {}): void {
  const create = async () => {
    const [one, two] = [await open(), await open()];
    const close = async () => void (await Promise.all([one.close(), two.close()]));
    return { store: one.store, other: two.store, close };
  };
  testStore({
    name,
    cases: 'essential',
    watch: true,
    queue: true,
    sharing: true,
    create,
    ...options,
  });
}

/** Asserts that `holder` excludes `waiter`, and that its release wakes it. */
export async function assertWakes(holder: LockStore, waiter: LockStore, name: string) {
  const ask = () => waiter.acquire(name, 'next', 60_000, 60_000);
  const first = await holder.acquire(name, thief, 60_000);
  let wakes = 0;
  await using _watch = await waiter.watch?.(name, () => wakes++);
  assert.equal((await ask()).granted, false);
  assert.equal(await holder.extend(name, thief, 60_000), true);
  wakes = 0;
  assert.equal(await holder.release(name, thief), true);
  await eventually('it is woken', () => wakes > 0);
  const second = await ask();
  assert.ok(first.granted && second.granted && Number.isSafeInteger(second.fence));
  assert.ok(Number(second.fence) > Number(first.fence));
  assert.equal(await waiter.release(name, 'next'), true);
}
