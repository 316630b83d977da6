/**
 * A BullMQ worker that handles the orders of each customer one at a time and in order, and the orders of different
 * customers in parallel, on any number of workers. A job only names the customer. The worker looks up the next order
 * under the lock, so an order that failed is retried before later ones.
 *
 * Use BullMQ's own features where they fit: `setGlobalConcurrency(1)` handles a whole queue one job at a time, and a
 * `limiter` sets a number of jobs per second. The groups of BullMQ Pro, with a concurrency of 1, replace this example.
 */
import { type ConnectionOptions, DelayedError, type Job, Worker } from 'bullmq';
import { type Lease, type LockStore, locked } from 'dlock-js';

export interface Orders {
  /** Returns the customer's oldest unfinished order. */
  next(customer: string): Promise<string | undefined>;
  /** Handles the order, and marks it as done. Must stop when `signal` aborts. */
  handle(order: string, signal: AbortSignal): Promise<void>;
}

/** These attempts outlast an outage of eight minutes. Without a backoff, a job would use them all up at once. */
export const retries = { attempts: 10, backoff: { type: 'exponential', delay: 1_000 } };

/** Add one job for each order: `queue.add('turn', { customer }, retries)`. */
export function startWorker(
  store: LockStore,
  orders: Orders,
  connection: ConnectionOptions,
): Worker<{ customer: string }> {
  return new Worker<{ customer: string }>(
    'orders',
    async (job, token) => {
      const { customer } = job.data;
      const handleNext = async ({ signal }: Lease) => {
        const order = await orders.next(customer);
        if (order !== undefined) await orders.handle(order, signal);
      };
      // While it waits, the job occupies a slot of the worker. After 2 seconds, the slot goes to another customer.
      const outcome = await locked(store, `customer ${customer}`, handleNext, { wait: 2_000 });
      if (!outcome.ran) await retryLater(job, token);
    },
    { connection, concurrency: 20 },
  );
}

/** Delays the job by a second. This does not count as a failed attempt. */
async function retryLater(job: Job, token?: string): Promise<never> {
  await job.moveToDelayed(Date.now() + 1_000, token);
  throw new DelayedError();
}
