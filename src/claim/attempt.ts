/** The way of an attempt to the store: under one time limit, through the shared tries and the admission. */
import type { StoreError } from '../base/errors/errors.js';
import type { Moment } from '../base/time/clock.js';
import type { Caller } from '../session/load/admission.js';
import type { Attempt, PreviousAttempt } from '../store.js';
import { type Requester, request } from './request.js';

export interface AttemptOptions {
  readonly signal?: AbortSignal | undefined;
  /** Whether a refusal ends the call. The refusal must then not be caused by a failed request of this process. */
  readonly isTry?: boolean;
  /** Whether the attempt only looks at the store, so that a refusal or an abort is not published as an event. */
  readonly isProbe?: boolean;
  /** For a caller that waits: within how many milliseconds it asks again, if refused. */
  readonly patience?: number | undefined;
  /** For a caller that waits: false once it has left. An attempt that is not sent by then rejects with `withdrawn`. */
  readonly isWanted?: () => boolean;
  /** The store skips the attempt unless this other one has got its lock. See `ChainedAcquire`. */
  readonly previous?: PreviousAttempt | undefined;
}

/** The token that asks, and the terms of its attempt. */
interface Asker extends Requester {
  readonly ttl: number;
  readonly limit: number;
  readonly isSent: boolean;
  readonly sentAt: Moment;
}

/**
 * Calls `acquire` as soon as that leaves room for the requests of held leases. If it fails, it is called once more: if
 * only the reply was lost, the store grants the lock again.
 */
export function attempt(
  asker: Asker,
  acquire: () => Promise<Attempt>,
  { signal, isTry, isWanted, previous }: AttemptOptions,
): Promise<Attempt> {
  const { name, session } = asker;
  const { admission, suspects } = session;

  const send = (caller: Caller): Promise<Attempt> => {
    // A repetition shares no request: only its own answer tells whether the first one has taken the lock.
    if (asker.isSent) return admission.enter('repetition', caller, acquire);
    if (isWanted) return admission.enter('attempt', whileWanted(caller, isWanted), acquire);
    const sendOwn = () => admission.enter('attempt', caller, acquire);
    if (!session.store.sharesRefusals || previous) return sendOwn();
    return session.sharedTries.share({ request: asker, caller, send: sendOwn });
  };

  /** Asks before it releases any suspect, so that a free lock never waits for a release that hangs. */
  const sendTry = async (caller: Caller): Promise<Attempt> => {
    const isInDoubt = suspects.doubtFromNow(name);
    const answer = await send(caller);
    if (answer.granted || !caller.isWaiting() || !isInDoubt()) return answer;
    // The caller's error must name the operation `acquire`, so only the cause is passed on.
    await Promise.all(suspects.release(name)).catch(({ cause }: StoreError) =>
      Promise.reject(cause),
    );
    return caller.isWaiting() ? send(caller) : answer;
  };

  return request(asker, 'acquire', isTry ? sendTry : send, { signal, mostSends: 2 });
}

/** A copy of `caller` that also stops waiting once `isWanted` returns false. */
function whileWanted(caller: Caller, isWanted: () => boolean): Caller {
  return { ...caller, isWaiting: () => caller.isWaiting() && isWanted() };
}
