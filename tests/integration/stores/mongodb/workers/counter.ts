/**
 * Takes a lock again and again while the primary of a replica set changes, and fails if another process holds it as
 * well. Arguments: URL, directory, rounds.
 */
import { appendFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { LeaseLostError, locked, StoreError } from 'dlock-js';
import { MongoStore } from 'dlock-js/mongodb';
import { MongoClient } from 'mongodb';

const [url = '', directory = '', rounds = ''] = process.argv.slice(2);
const client = new MongoClient(url);
const store = new MongoStore(client.db().collection('locks'), { ttl: 10_000 });
const inside = join(directory, 'inside');

let round = 0;
while (round < Number(rounds)) {
  try {
    await locked(store, 'counter', count, { wait: 60_000 });
  } catch (error) {
    // An outage is not a failure of the test. The lock that was lost by it becomes free again.
    if (!(error instanceof StoreError || error instanceof LeaseLostError)) throw error;
  }
}

async function count({ fence }: { fence?: number | undefined }): Promise<void> {
  await writeFile(inside, '', { flag: 'wx' });
  await delay(5);
  await appendFile(join(directory, 'fences'), `${fence}\n`);
  await rm(inside);
  round += 1;
}
await client.close();
