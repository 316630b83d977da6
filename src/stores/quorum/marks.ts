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

/** The refusals that name the mark of a period. */
export function marksIn(answers: readonly Attempt[]): (Attempt & { granted: false })[] {
  return answers.flatMap((each) => (!each.granted && each.holder === doneToken ? each : []));
}

/**
 * Writes a mark again to the members that have lost it, and have therefore granted the lock to `candidate`. It lasts as
 * long as the shortest mark among `refusals`.
 *
 * This happens in the background, as the answers arrive. If it overtakes the release of the candidate's vote, it is
 * refused, and the next attempt tries again.
 */
export function restoreMark(
  candidate: Candidate,
  refusals: readonly Attempt[],
  timeLimit: number,
): void {
  const lives = marksIn(refusals).flatMap(({ retryAfter }) => retryAfter ?? []);
  if (lives.length === 0) return;
  const end = clock.monotonic() + Math.min(...lives);
  const restore = async (member: Member, answer: Promise<Attempt>) => {
    if (!(await answer).granted) return;
    const ttl = Math.floor(end - clock.monotonic());
    const request = { name: candidate.request.name, token: doneToken, ttl, isShared: false };
    if (ttl >= shortestRestoredLife) await member.acquire(request, timeLimit);
  };
  for (const [member, answer] of candidate.answers) restore(member, answer).catch(() => {});
}
