/** Repeats a release until the lock is free: after a failed, late or aborted acquire, or after a failed release. */

import type { PendingRequests } from './pending.js';
import { clock, idlePause } from './time/clock.js';
import { growingPauses } from './time/pauses.js';
import { Sleep } from './time/sleep.js';

/** What must be known of a claim, or of a vote in a quorum. */
interface ReleaseTerms {
  readonly acquires: PendingRequests;
  /** After how many milliseconds the lock has expired by itself. */
  readonly expiresAfter: number;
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
 * Releases the lock with growing pauses while an acquire is in flight, although no answer is final then. If the client
 * queues the acquire for longer than the lock can live, the releases stop. Call `releaseUntilFree` next.
 */
export async function releaseWhileInFlight(terms: ReleaseTerms): Promise<void> {
  const { acquires, expiresAfter, longestPause, release } = terms;
  const end = clock.monotonic() + expiresAfter;
  const noneInFlight = acquires.noneInFlight();
  // With `Promise.race`, each pause would leave a listener on that promise, for as long as the acquire hangs.
  let sleep: Sleep | undefined;
  void noneInFlight.then(() => sleep?.end());
  for (const pause of growingPauses(shortestPause, longestPause)) {
    if (!acquires.isInFlight || clock.monotonic() >= end) break;
    await release(pause).catch(() => {});
    if (!acquires.isInFlight) break;
    sleep = new Sleep(pause, 'idle');
    await sleep.over;
  }
  await noneInFlight;
}

/**
 * Repeats the release with growing pauses, since it can fail, or overtake an acquire that has failed. An answer is final
 * if the release was sent when no acquire could take effect any more. Without one, this stops once the lock has expired.
 */
export async function releaseUntilFree(terms: ReleaseTerms): Promise<void> {
  const { acquires, expiresAfter, longestPause, release } = terms;
  const expiredAt = Math.max(clock.monotonic(), acquires.end) + expiresAfter;
  for (const pause of growingPauses(shortestPause, longestPause)) {
    const isLast = acquires.isOver;
    const isAnswered = await release(pause).then(
      () => true,
      () => false,
    );
    if (isLast && (isAnswered || clock.monotonic() >= expiredAt)) return;
    await idlePause(pause);
  }
}
