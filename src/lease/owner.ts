/** Describes the process that holds a lease. Renewals send this owner to the store, and `dlock --status` shows it. */
import { hostname } from 'node:os';
import { clock } from '../base/time/clock.js';
import type { LeaseOwner, LockStore } from '../store.js';

/** The owner of a lease that was granted `heldFor` milliseconds ago. Undefined if the store records no owners. */
export function ownerOf({ ownerLabel }: LockStore, heldFor: number): LeaseOwner | undefined {
  if (!ownerLabel) return undefined;
  const label = ownerLabel === true ? thisProcess() : ownerLabel;
  return { label, since: Math.round(clock.wall() - heldFor) };
}

function thisProcess(): string {
  try {
    return `${hostname()} pid ${process.pid}`;
  } catch {
    return `pid ${process.pid}`; // Deno needs a permission for the host name.
  }
}
