/**
 * Takes batches of locks that other processes want too, and reports them until it is killed. Meanwhile it holds leases of its own.
 * Arguments: the URL, and the client.
 */
import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, locked, StoreError, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { PostgresStore } from 'dlock-js/postgres';
import { Pool } from 'pg';
import postgres from 'postgres4';

/** A time in which a lease was certainly held, in milliseconds of the machine's monotonic clock. */
export interface Section {
  readonly name: string;
  readonly limit: number;
  readonly fence: number;
  readonly begin: number;
  readonly end: number;
}

export interface Report {
  readonly sections: readonly Section[];
  readonly lostLeases: number;
}

// Each broken connection leaves releases in doubt.
process.removeAllListeners('warning');

const [url = '', client] = process.argv.slice(2);
const options = { ttl: 9_000, timeout: 3_000 };
const pool = () => new Pool({ connectionString: url, max: 2 }).on('error', () => {});
const store =
  client === 'openStore'
    ? await openStore(url, { ...options, maxConnections: 2 })
    : new PostgresStore(client === 'pg' ? pool() : (postgres(url, { max: 2 }) as never), options);

const now = () => Number(process.hrtime.bigint()) / 1e6;
const times = <T>(length: number, call: () => Promise<T>) =>
  Promise.all(Array.from({ length }, call));
const own = await times(20, () => acquire(store, randomUUID()));
let sections: Section[] = [];

async function hold(name: string, limit: number): Promise<void> {
  const wait = randomInt(4) === 0 ? 300 : 0;
  await locked(
    store,
    name,
    async (lease) => {
      const [begin, fence] = [now(), Number(lease.fence)];
      await sleep(randomInt(20));
      if (randomInt(2) === 0) await lease.extend();
      const end = now();
      if (lease.held) sections.push({ name, limit, fence, begin, end });
    },
    { limit, wait },
  );
}

// The test keeps the row of this lock locked.
setInterval(() => tryAcquire(store, 'blocked').catch(() => {}), 200);
setInterval(() => {
  const lostLeases = own.filter(({ held }) => !held).length;
  process.send?.({ sections, lostLeases } satisfies Report);
  sections = [];
}, 100);

async function holdAny(): Promise<void> {
  const isShared = randomInt(3) === 0;
  const name = isShared ? `shared ${randomInt(5)}` : `exclusive ${randomInt(300)}`;
  await hold(name, isShared && randomInt(10) > 0 ? 3 : 1).catch((error) => {
    if (!(error instanceof StoreError) && !/^ERR_DLOCK_/.test(error.code)) throw error;
  });
}

for (;;) {
  void times(40, holdAny);
  await sleep(50 + randomInt(100));
}
