/** Watches a lease, and reports when the command must be stopped so that it ends before the lease does. */
import { Alarm } from '../../base/time/alarm.js';
import { now } from '../../base/time/clock.js';
import { type Lease, type LeaseLostError, type Leases, subscribe } from '../../index.js';

/**
 * Why the command must be stopped: the lease is lost, no renewal has succeeded in time, or `maxHold` is nearly
 * over.
 */
export type StopReason = LeaseLostError | 'unrenewed' | 'max-hold';

export interface Guard {
  /** Resolves when the command must be stopped. */
  readonly danger: Promise<StopReason>;
  /** How long the command may take to end, in milliseconds. Less than usual if the danger was noticed late. */
  grace(): number;
  cancel(): void;
}

/**
 * A lease is renewed when a third of its ttl has passed, and the grace takes at most the last third. In between, a
 * failed renewal is retried before the command must be stopped.
 *
 * @param ttl at most `maxHold`.
 * @param grace how long the command may take to end, in milliseconds; capped at a third of the ttl.
 * @param onDeadline is called at once and after each renewal, with the milliseconds until SIGKILL would be due.
 */
export function guard(
  lease: Lease | Leases,
  ttl: number,
  grace: number,
  maxHold = Infinity,
  onDeadline: (timeLeft: number, grace: number) => void = () => {},
): Guard {
  const { signal } = lease;
  const cappedGrace = Math.min(grace, Math.floor(ttl / 3));
  // How long killing the processes may take on a busy machine.
  const killTime = Math.min(500, ttl / 10);
  const { promise: danger, resolve: report } = Promise.withResolvers<StopReason>();
  // A renewal for less than the ttl means that `maxHold` ends the lease.
  let endsByMaxHold = maxHold === ttl;
  const reportDeadline = () => onDeadline(lease.remaining - killTime, cappedGrace);
  const unsubscribe = subscribe('renewed', (event) => {
    endsByMaxHold = event.ttl < ttl;
    reportDeadline();
  });
  const onLost = () => report(signal.reason);
  const check = () => {
    const left = lease.remaining - cappedGrace - killTime;
    if (left > 0) alarm.set(now() + left);
    else report(lossOf(lease) ?? (endsByMaxHold ? 'max-hold' : 'unrenewed'));
  };
  const alarm = new Alarm(check);
  signal.addEventListener('abort', onLost, { once: true });
  reportDeadline();
  check();
  return {
    danger,
    grace: () =>
      lease.held ? Math.max(0, Math.min(cappedGrace, lease.remaining - killTime)) : cappedGrace,
    cancel: () => {
      alarm.cancel();
      unsubscribe();
      signal.removeEventListener('abort', onLost);
    },
  };
}

/** If this process was suspended, the lease may have expired without having reported it yet. */
function lossOf(lease: Lease | Leases): LeaseLostError | undefined {
  try {
    lease.assertHeld();
    return undefined;
  } catch (error) {
    return error as LeaseLostError;
  }
}
