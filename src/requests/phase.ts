/**
 * The state of a request for a lock.
 *
 * - `unsent`: no acquire has been sent. The token may still be an heir, for which a release reserves the lock.
 * - `asking`: an acquire is in flight.
 * - `askingAgain`: the store has refused a try, which has released the suspects. Its second acquire is in flight.
 * - `refused`: the store has certainly given the token nothing.
 * - `unclaimed`: no acquire is in flight, and there is no lease. But the token may have the lock, or a place in the
 *   store's queue.
 * - `granted`: the request has become a lease, which may have ended since.
 */
export type Phase = 'unsent' | 'asking' | 'askingAgain' | 'refused' | 'unclaimed' | 'granted';
