/** The marks of finished periods, which nobody renews or releases. */
import { clock } from '../../base/time/clock.js';
import { doneToken } from '../../base/token-format.js';
import type { Attempt } from '../../store.js';
import type { Candidate } from './candidate.js';
import type { Member } from './member.js';

/**
 * A mark with less life than this, in milliseconds, is not restored. Its copies expire a few seconds apart, since some
 * stores count whole seconds, and would otherwise keep restoring each other.
 */
const shortestRestoredLife = 5_000;

/** How many members have refused a lock because it is the mark of a period. */
export function countMarks(answers: readonly Attempt[]): number {
  return answers.filter((each) => !each.granted && each.holder === doneToken).length;
}

/**
 * Writes a mark again to the members that have lost it, and have therefore granted the lock to `candidate`. This happens
 * in the background, as their answers arrive.
 *
 * @param life for how many milliseconds the other members keep the mark.
 */
export function restoreMark(candidate: Candidate, life: number, timeLimit: number): void {
  const end = clock.monotonic() + life;
  const restore = async (member: Member, answer: Promise<Attempt>) => {
    if (!(await answer).granted) return;
    const ttl = Math.floor(end - clock.monotonic());
    const request = { name: candidate.request.name, token: doneToken, ttl, isShared: false };
    if (ttl >= shortestRestoredLife) await member.acquire(request, timeLimit);
  };
  for (const [member, answer] of candidate.answers) restore(member, answer).catch(() => {});
}
