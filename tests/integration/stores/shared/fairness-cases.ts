/** Tests of the queue that all stores with a queue share. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LockStore } from 'dlock-js';
import { thief } from '../../../../src/testing/fixture.js';
import { assertInOrder, lineUp, startTaker } from './turn-taker.js';

export interface Engine {
  readonly store: LockStore;
  readonly url: string;
  /** The number of processes that wait for a lock. */
  waiting(name: string): Promise<number>;
}

/** Holds the lock while processes begin to wait for it, in this order. */
export async function lineUpFor({ store, url, waiting }: Engine, name: string, count: number) {
  assert.equal((await store.acquire(name, thief, 600_000)).granted, true);
  const starts = Array.from({ length: count }, () => () => startTaker('', url, name));
  return lineUp(starts, () => waiting(name));
}

/** @param engineOf is called when a test begins. */
export function testInTurn(engineOf: () => Engine): void {
  test('processes are served in the order in which they began to wait', async () => {
    const engine = engineOf();
    const takers = await lineUpFor(engine, 'order', 4);
    await assertInOrder(takers, () => engine.store.release('order', thief));
  });

  test('if the next process is killed, the one after it is served', async () => {
    const engine = engineOf();
    const [next, behind] = await lineUpFor(engine, 'killed', 2);
    await next.end('SIGKILL');
    await engine.store.release('killed', thief);
    assert.equal((await behind.outcome()).fences.length, 1);
  });

  test('if the next process is frozen, others are served, and it joins the queue again when it wakes', async () => {
    const engine = engineOf();
    const [next, behind] = await lineUpFor(engine, 'frozen', 2);
    next.child.kill('SIGSTOP');
    await engine.store.release('frozen', thief);
    const [fence = NaN] = (await behind.outcome()).fences;
    next.child.kill('SIGCONT');
    assert.ok(Number((await next.outcome()).fences[0]) > fence);
  });
}
