/**
 * Takes a lock, changes the clocks of this machine, and reports what the lease says at once, and when another client
 * got the lock. Arguments: store URL, name, ttl, change.
 */
const [url = '', name = '', ttl = '', event = ''] = process.argv.slice(2);

const clocks = { wall: Date.now, monotonic: performance.now.bind(performance) };
const hour = 3_600_000;
let ahead = 0;
let stoppedAt = Infinity;
// The clock goes on again, as after a suspend: the other client shares it, and a quorum pauses after a split vote.
const standstill = Number(ttl) + 2000;
// The library uses the clocks that it finds when it is loaded.
Date.now = () => clocks.wall() + ahead;
performance.now = () => {
  const now = clocks.monotonic();
  return Math.max(Math.min(now, stoppedAt), now - standstill);
};
const events: Record<string, () => void> = {
  forth: () => {
    ahead = hour;
  },
  back: () => {
    ahead = -hour;
  },
  stopped: () => {
    stoppedAt = clocks.monotonic();
  },
};

const { tryAcquire } = await import('dlock-js');
const { connectStore } = await import('../../../support/connect.js');
const [mine, others] = [await connectStore(url), await connectStore(url)];
const renewed = await tryAcquire(mine.store, `${name}, renewed`, { ttl: Number(ttl) });
const lease = await tryAcquire(mine.store, name, { ttl: Number(ttl), renew: false });
if (!lease || !renewed) throw new Error(`${name} should be free`);
const { signal } = lease;
const start = clocks.monotonic();

events[event]?.();
const heldAtOnce = lease.held;

// A FileStore uses the wall clock of the machine. After that was set back, no lock expires for an hour.
const expires = event !== 'back' || !url.startsWith('file:');
const end = start + Number(ttl) + 500;
let taken = false;
let heldWhenTaken = false;
while (!taken && clocks.monotonic() < end + (expires ? 30_000 : 0)) {
  taken = (await others.store.acquire(name, 'f'.repeat(32), hour)).granted;
  heldWhenTaken = taken && lease.held;
  await new Promise((resolve) => setTimeout(resolve, 10));
}
while (clocks.monotonic() < end) await new Promise((resolve) => setTimeout(resolve, 50));
const isReported = signal.aborted;
const renewedHeld = renewed.held;
const released = [await lease.release(), await renewed.release()];
process.send?.({ heldAtOnce, taken, heldWhenTaken, isReported, renewedHeld, released });
await mine.close();
await others.close();
process.disconnect?.();
