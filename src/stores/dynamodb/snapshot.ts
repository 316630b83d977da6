/** Reads a lock of a `DynamoStore` for a compare-and-swap. */
import type { LockSnapshot } from '../shared/cas/cas-locks.js';
import { QueuedLock } from '../shared/cas/queued-lock.js';
import type { Table } from './table.js';

/**
 * How far the time of an answer may be behind the real time, in milliseconds: it is rounded down to whole seconds, and
 * the clocks of the service may differ a little.
 */
const clockError = 1_500;

/** After how many milliseconds without use DynamoDB may delete a lock. */
const day = 24 * 3_600_000;

/** @param id the key of the item. */
export async function findLock(table: Table, id: string): Promise<LockSnapshot> {
  const { state, now } = await table.read(id);
  const { lock, fence } = parseState(state);
  const swap = (granted: number) => {
    // Each write raises the last fence. If a state came back, a late copy of an earlier write would succeed on it.
    const last = Math.max(granted, fence + 1);
    const next = JSON.stringify({
      fence: last,
      holders: [...lock.holders],
      queue: [...lock.queue],
    });
    const all = [...lock.holders.values(), ...lock.queue.values()];
    const end = Math.max(now, ...all.map(({ end }) => end));
    return table.swap(id, state, next, Math.ceil((end + day) / 1_000));
  };
  return { lock, now, fence, swap };
}

export function parseState(state = '{"fence":0}'): Pick<LockSnapshot, 'lock' | 'fence'> {
  // In JSON, a limit of Infinity is null.
  const { fence, holders, queue } = JSON.parse(state, (_, value) => value ?? Infinity);
  return { lock: new QueuedLock(holders, queue, clockError), fence };
}
