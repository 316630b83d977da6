/**
 * A daily report that every server schedules, and that is written exactly once. The transaction that writes the report
 * also records that the day is done. If the server dies before the commit, the database has neither, and the next
 * server writes the report.
 */
import { type Lease, once, type Run } from 'dlock-js';
import type { MongoStore } from 'dlock-js/mongodb';
import type { MongoClient } from 'mongodb';

export interface Report {
  readonly _id: string;
  readonly orders: number;
  readonly total: number;
}

/** @param store must use a collection of the same `client`. */
export async function writeReport(
  client: MongoClient,
  store: MongoStore,
  day: string,
): Promise<'written' | 'held' | 'done'> {
  const database = client.db();
  const reports = database.collection<Report>('reports');
  const write = async ({ signal }: Lease, run: Run) => {
    // The slow part stays outside of the transaction, since it only reads.
    const orders = await database.collection('orders').find({ day }, { signal }).toArray();
    const total = orders.reduce((sum, { amount }) => sum + amount, 0);
    await client.withSession((session) =>
      session.withTransaction(async () => {
        await run.recordIn(store.transactionOf(session));
        await reports.insertOne({ _id: day, orders: orders.length, total }, { session });
      }),
    );
  };
  // The other servers must wait, even through an outage. Otherwise none of them is left to take over.
  const outcome = await once(store, 'daily report', day, write, { wait: '1h', waitForStore: true });
  return outcome.ran ? 'written' : outcome.reason;
}
