/**
 * An AWS Lambda function that EventBridge calls each hour. EventBridge delivers each event at least once, so the
 * function may be called twice for the same hour. Between two calls Lambda freezes the machine: leases are not
 * renewed, and no timer runs.
 *
 * Lambda repeats a call that throws or dies, but only twice. Set an on-failure destination to learn of a lost hour.
 *
 * If DynamoDB stops answering after the lock was granted, recording the hour or releasing the lock can outlast the
 * function's time limit. Lambda then ends the call, and the lock expires before Lambda repeats it.
 *
 * The locks are in DynamoDB, which a Lambda function can reach without a VPC. With any other store, the rest stays the
 * same.
 */
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { type Lease, once, settled } from 'dlock-js';
import { DynamoStore } from 'dlock-js/dynamodb';

// Lambda provides the region and the credentials. Later calls on the same machine reuse this client.
const client = new DynamoDB();
const store = new DynamoStore(client, { table: 'dlock_locks' });

/** The parts of `ScheduledEvent` and `Context` of `@types/aws-lambda` that this example needs. */
export interface ScheduledEvent {
  /** The scheduled time, which is the same in every delivery: `2026-11-24T05:00:00Z`. */
  readonly time: string;
}
export interface Context {
  getRemainingTimeInMillis(): number;
}

export async function handler({ time }: ScheduledEvent, context: Context): Promise<string> {
  const left = context.getRemainingTimeInMillis();
  // Stops the work two seconds before Lambda ends the call, which leaves time for the release and for `settled`.
  const deadline = AbortSignal.timeout(Math.max(left - 2_000, 0));
  // If the machine dies, the lock must be free before Lambda repeats the call a minute later.
  const options = { ttl: '20s', signal: deadline };
  try {
    const outcome = await once(
      store,
      'import',
      time,
      (lease) => work(time, lease, deadline),
      options,
    );
    if (outcome.ran) return 'imported';
    if (outcome.reason === 'done') return 'done';
    // The holder may still fail, or be importing another hour, so this call must be repeated.
    throw new Error('Another call is importing');
  } finally {
    // If an attempt has failed, Dlock may still be releasing its lock in the background, which would freeze too.
    await settled(store, { wait: 1_000 });
  }
}

/** Awaits everything that it starts. Lambda would freeze unfinished work, and resume it during the next call. */
async function work(time: string, lease: Lease, deadline: AbortSignal): Promise<void> {
  const signal = AbortSignal.any([lease.signal, deadline]);
  const response = await fetch(`${process.env.ORDERS_URL}?hour=${time}`, { signal });
  if (!response.ok) throw new Error(`The server of the orders answered ${response.status}`);
  const orders = await response.text();
  // After a freeze, `assertHeld` checks the clock, and throws even if no timer has fired yet.
  lease.assertHeld();
  const Item = { hour: { S: time }, orders: { S: orders } };
  await client.putItem({ TableName: 'orders', Item }, { abortSignal: signal });
}
