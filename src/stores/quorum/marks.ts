/** The marks of finished periods, which nobody renews or releases. */
import { doneToken } from '../../base/token-format.js';
import type { Attempt } from '../../store.js';
import type { Member } from './member.js';

/**
 * A mark with less life than this, in milliseconds, is not restored. Its copies expire a few seconds apart, since some
 * stores count whole seconds, and would otherwise keep restoring each other.
 */
const shortestRestoredLife = 5_000;

/** Whether a majority of the members has refused a lock because it is the mark of a period. */
export function isMarked(answers: readonly Attempt[], majority: number): boolean {
  return answers.filter((each) => !each.granted && each.holder === doneToken).length >= majority;
}

/** Writes a mark in the background to the members that have lost it, for the `life` that it has left at the others. */
export function restoreMark(
  members: readonly Member[],
  { name, life }: { name: string; life: number },
  timeLimit: number,
): void {
  if (life < shortestRestoredLife) return;
  const request = { name, token: doneToken, ttl: Math.floor(life), isShared: false };
  for (const member of members) member.acquire(request, timeLimit).catch(() => {});
}
