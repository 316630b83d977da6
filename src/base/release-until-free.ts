/** Repeats a release until the lock is free: after a failed, late or aborted acquire, or after a failed release. */

import type { PendingRequests } from './pending.js';
import { clock, idlePause } from './time/clock.js';
import { growingPauses } from './time/pauses.js';
import { Sleep } from './time/sleep.js';

/** What must be known of a claim, or of a vote in a quorum. */
interface ReleaseTerms {
  readonly acquires: PendingRequests;
  /** After how many milliseconds the lock has expired by itself. */
  readonly ttl: number;
  /** The longest pause between two releases. */
  readonly longestPause: number;
  /** Rejects if there is no answer in time. `pause` is how many milliseconds pass before the next release. */
  readonly release: (pause: number) => Promise<unknown>;
}

/**
 * The first pause, in milliseconds. If a release overtook the acquire on another connection, the acquire has usually
 * arrived by then.
 */
const shortestPause = 50;

/**
 * Releases the lock until it is certainly free. It repeats the release with growing pauses, since a release can fail,
 * or overtake an acquire. The answer is final if the release was sent when no acquire could take effect any more.
 * Without an answer, it stops once the lock has expired by itself. If a client queues an acquire for longer than a ttl,
 * the releases pause, and begin again when that acquire has ended.
 */
export async function releaseUntilFree(terms: ReleaseTerms): Promise<void> {
  const { acquires, ttl, longestPause, release } = terms;
  const begun = clock.monotonic();
  const settled = acquires.settled();
  // With `Promise.race`, each pause would leave a listener on `settled`, for as long as the acquire hangs.
  let sleep: Sleep | undefined;
  void settled.then(() => sleep?.end());
  const pauses = () => growingPauses(shortestPause, longestPause);
  const tryRelease = (pause: number) =>
    release(pause).then(
      () => true,
      () => false,
    );
  // While an acquire is in flight, no answer is final.
  for (const pause of pauses()) {
    if (!acquires.isInFlight || clock.monotonic() >= begun + ttl) break;
    await tryRelease(pause);
    if (!acquires.isInFlight) break;
    sleep = new Sleep(pause, 'idle');
    await sleep.over;
  }
  // If the caller is a lease whose release has failed, its acquires have usually ended. The loop above has then sent
  // nothing, and the loop below sends the first release.
  await settled;
  const expiredAt = Math.max(begun, acquires.end) + ttl;
  for (const pause of pauses()) {
    const isLast = acquires.isOver;
    const answered = await tryRelease(pause);
    if (isLast && (answered || clock.monotonic() >= expiredAt)) return;
    await idlePause(pause);
  }
}
