/** Simulates a failover of a server, and its effect on the connections of a client. */
import assert from 'node:assert/strict';
import { type LockStore, StoreError, settled, tryAcquire } from 'dlock-js';
import { eventually, isFree } from '../../../../src/testing/fixture.js';
import { startProxy } from '../../../support/proxy/proxy.js';

/**
 * Lets a server vanish without closing its connections, which then get no answers. Asserts that the lock can soon be
 * taken again, even if each connection of a pool of two had a request in flight.
 *
 * @param createStore makes stores with the same client.
 * @param silence makes the server vanish. New connections lead to a server that answers.
 */
export async function assertRecovers(
  createStore: (options: { timeout: number }) => LockStore,
  silence: () => void,
): Promise<void> {
  // Opens and uses each connection.
  const patient = createStore({ timeout: 60_000 });
  await Promise.all(Array.from({ length: 40 }, (_, index) => isFree(patient, `${index}`)));
  await settled(patient);
  silence();
  const store = createStore({ timeout: 2_000 });
  const tries = ['one', 'two'].map((name) => assert.rejects(tryAcquire(store, name), StoreError));
  await Promise.all(tries);
  await assertComesBack(store, 'vanished');
  await settled(store);
}

/** Asserts that the lock can soon be taken, after each connection has had time to notice the failure. */
export async function assertComesBack(store: LockStore, name: string): Promise<void> {
  await Promise.allSettled(Array.from({ length: 20 }, (_, index) => isFree(store, `${index}`)));
  await eventually('the lock can be taken', () => isFree(store, name).catch(() => false), 30_000);
}

/** An address that leads to another server after a failover. Present connections stay with the first server. */
export interface Endpoint extends AsyncDisposable {
  readonly port: number;
  failOver(to: number): void;
}

/** @param first the port of the first server. */
export async function startEndpoint(first: number): Promise<Endpoint> {
  let target = first;
  const proxy = await startProxy(() => target);
  return {
    ...proxy,
    failOver(to) {
      target = to;
    },
  };
}
