/**
 * A closed store never works again. A job that went on would keep its process alive, and so look healthy, without ever
 * running. So the job stops, and reports why.
 */
import { onAbort } from '../base/abort.js';
import { StoreError, storeClosed } from '../base/errors/errors.js';
import { jobNamed, type Plan } from './plan.js';
import { reportError } from './report.js';

/** Stops the job as soon as `close` is called. Behind a wrapper or a quorum, only a failed request reveals that. */
export function watchForClose(plan: Plan): void {
  const { closing } = plan.session.internals;
  if (!closing) return;
  const stopListening = onAbort(closing, () => {
    stopListening();
    stopOnClosedStore(plan);
  });
  // A body may still be running in the grace period of a stop.
  onAbort(plan.shutdown.stopping, () => void plan.shutdown.idle().then(stopListening));
}

export function stopOnClosedStore(plan: Plan): void {
  const { name, shutdown, terms } = plan;
  // `close` waits for one timeout. The rest of it is for recording the stop and releasing the lock.
  const graceMs = 0.8 * terms.timeout;
  if (shutdown.stopping.aborted) {
    void shutdown.stop(graceMs);
    return;
  }
  const error = new StoreError(
    `The ${jobNamed(name)} has ended, since its store has been closed. Stop a job before you close its store, and do not open that store with "await using" if the job is to outlast the block`,
    { lock: name, operation: 'acquire', cause: storeClosed() },
  );
  void shutdown.stop(graceMs, error);
  void reportError(plan, error);
}
