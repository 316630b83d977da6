/**
 * The text in which stores keep the owner of a lease: the start of the holder's token, the time of the grant, and the
 * label, percent-encoded. The text may outlive its lease, so it counts only while that token holds the lock. It is
 * ASCII, which every encoding of a database can store.
 */
import type { LeaseOwner } from '../../store.js';

/** Returns the text to store for an owner. `token` must be in the form in which the store keeps it. */
export function ownerRecord(token: string, owner: LeaseOwner | undefined): string | undefined {
  if (!owner) return undefined;
  return `${token.slice(0, 8)} ${owner.since} ${encodeURIComponent(owner.label.toWellFormed())}`;
}

/** Parses the text of `ownerRecord`. Returns undefined if it is malformed, or belongs to another token. */
export function readOwner(token: string, record: unknown): LeaseOwner | undefined {
  const [, id, since, label = ''] = /^(\S+) (\d+) (\S+)$/.exec(`${record}`) ?? [];
  if (id !== token.slice(0, 8)) return undefined;
  try {
    return { label: decodeURIComponent(label), since: Number(since) };
  } catch {
    return undefined;
  }
}
