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
  const stopListening = onAbort(closing, () => stopOnClosedStore(plan));
  onAbort(plan.shutdown.stopping, stopListening);
}

export function stopOnClosedStore(plan: Plan): void {
  const { name, shutdown, terms } = plan;
  if (shutdown.stopping.aborted) return;
  const error = new StoreError(
    `The ${jobNamed(name)} has ended, since its store has been closed. Stop a job before you close its store, and do not open that store with "await using" if the job is to outlast the block`,
    { lock: name, operation: 'acquire', cause: storeClosed() },
  );
  // `close` waits for one timeout. The rest of it is for recording the stop and releasing the lock.
  void shutdown.stop(0.8 * terms.timeout, error);
  void reportError(plan, error);
}
