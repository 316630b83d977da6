/**
 * A server with a wrong clock, at the full hour by that clock: it runs the import, or reports why it did not.
 * Arguments: store URL, milliseconds that its clock is ahead, name of the lock, way.
 */
const [url = '', ahead = '', name = '', way = ''] = process.argv.slice(2);
const rightNow = Date.now;
Date.now = () => rightNow() + Number(ahead);

const { once, tryAcquire } = await import('dlock-js');
const { connectStore } = await import('../../../../support/connect.js');
const { store, close } = await connectStore(url);

async function strike(): Promise<string> {
  if (way === 'once') {
    const outcome = await once(store, name, '2026-11-24T05', () => {});
    return outcome.ran ? 'imported' : outcome.reason;
  }
  await using lease = await tryAcquire(store, name, { minHold: 60_000 });
  return lease ? 'imported' : 'held';
}

process.send?.(await strike());
await close();
process.disconnect?.();
