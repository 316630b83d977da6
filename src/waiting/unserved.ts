/**
 * Explains a wait that has run out although the lock was not known to be held. Either the store has not answered, or it
 * was busy with callers that came earlier.
 */

import type { Moment } from '../base/time/clock.js';
import type { Claim } from '../claim/claim.js';
import { noAnswer } from '../claim/store-errors.js';
import type { Session } from '../session/session.js';
import type { Waiter } from './waiter.js';

/**
 * Blames the store if it has been silent for most of the wait.
 *
 * @param grantedAt when the local queue last got a shared lease.
 * @param claim the last claim that has asked alone.
 */
export function whyUnserved(
  { store, admission }: Session,
  { since, options: { wait } }: Waiter,
  grantedAt: Moment,
  claim: Claim | undefined,
): Error {
  // Until a request is sent, it waits for admission, and the answers for other locks bring that nearer.
  const sentAt = claim?.isSent ? claim.sentAt : Infinity;
  // Not `now()`: while the event loop is blocked, the store's answers stay unread.
  const silence = since + wait - Math.max(grantedAt, Math.min(sentAt, admission.answeredAt));
  if (silence > wait / 2) return noAnswer(store, Math.min(silence, wait));
  return new Error(
    `not served within ${Math.ceil(wait)} ms: the store was busy with earlier callers`,
  );
}
