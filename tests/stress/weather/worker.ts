/** The process whose store is tested. It holds one long lease, except in a lull, and does what its parent tells it. */
import { randomUUID } from 'node:crypto';
import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, type Lease, settled, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { clock, useClock } from '../../../src/base/time/clock.js';
import { collectGarbage } from '../../support/gc.js';

const sockets: WeakRef<Socket>[] = [];
const { connect } = Socket.prototype;
Socket.prototype.connect = function (this: Socket, ...args: unknown[]) {
  sockets.push(new WeakRef(this));
  return Reflect.apply(connect, this, args);
};

const system = clock;
let skipped = 0;
useClock({ ...system, wall: () => system.wall() + skipped });

const store = await openStore(process.argv[2], JSON.parse(`${process.argv[3]}`));
const stop = new AbortController();
const { signal } = stop;
let lease: Lease;
let shortLeases: Lease[] = [];
let isExtending = false;

async function takeAndRelease(): Promise<void> {
  const taken = await tryAcquire(store, randomUUID(), { signal, ttl: '30s' });
  if (!taken) throw new Error('a free lock was called held');
  await taken.release();
}

async function extend(): Promise<void> {
  if (isExtending) return;
  isExtending = true;
  await lease.extend().finally(() => {
    isExtending = false;
  });
}

const orders = {
  async hold(name: string) {
    lease = await acquire(store, name, { ttl: '2h' });
  },

  async letGo() {
    await lease.release();
    await orders.settle();
  },

  /** Takes leases with the ttl of the store, which are renewed in the background. */
  async takeShortLeases() {
    shortLeases = [];
    while (shortLeases.length < 5) shortLeases.push(await acquire(store, randomUUID()));
  },

  /** Resolves to how many of them were lost. */
  async releaseShortLeases(): Promise<number> {
    const leases = shortLeases.splice(0);
    const lost = leases.filter(({ held }) => !held).length;
    for (const each of leases) each.release().catch(() => {});
    return lost;
  },

  isHolding: async () => lease.held,

  /** Takes free locks, and extends the lease. Resolves to the messages of the errors. */
  async round(callers: number): Promise<string[]> {
    const calls = [extend(), ...Array.from({ length: callers }, takeAndRelease)];
    const results = await Promise.allSettled(calls);
    return results.flatMap((result) =>
      result.status === 'rejected' ? [`${result.reason.message}`] : [],
    );
  },

  /** Waits again after each error. */
  async waitFor(name: string): Promise<void> {
    while (!signal.aborted) {
      const served = await acquire(store, name, { signal, ttl: '4s' }).catch(() => undefined);
      if (served) return void served.release().catch(() => {});
      await sleep(250);
    }
  },

  settle: () => settled(store, { wait: '2m' }),

  /** The system time jumps, as it does for a process that was frozen while it had no request in flight. */
  async skipMinute() {
    await orders.settle();
    skipped += 60_000;
  },

  /** How many closed sockets cannot be collected. */
  async countRetained(): Promise<number> {
    for (let round = 0; round < 3; round++) await sleep(50).then(() => collectGarbage());
    return sockets.filter((socket) => socket.deref()?.destroyed).length;
  },

  async close() {
    stop.abort();
    await store.close();
  },
};

export type Orders = typeof orders;

process.on('message', async ([id, order, argument]: [number, keyof Orders, never]) => {
  const result = await orders[order](argument);
  process.send?.([id, result], () => {}); // fails once the parent has closed the channel
});
process.send?.([0]);
