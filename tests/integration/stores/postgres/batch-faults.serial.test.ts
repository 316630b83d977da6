/** Several processes send batches for the same locks, while connections break, rows are locked and processes die. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Pool } from 'pg';
import { passOnAfter, startProxy } from '../../../support/proxy/proxy.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { ended, nextMessage, startWorker } from '../../../support/workers.js';
import type { Report, Section } from './workers/batches.js';

const file = new URL('workers/batches.ts', import.meta.url);
const clients = ['pg', 'openStore', 'postgres.js'];

function assertExclusion(sections: readonly Section[]): void {
  for (const ofLock of Map.groupBy(sections, ({ name }) => name).values()) {
    assert.equal(new Set(ofLock.map(({ fence }) => fence)).size, ofLock.length);
    for (const section of ofLock) {
      const earlier = ofLock.filter(({ begin }) => begin <= section.begin);
      const holders = earlier.filter(({ end }) => end >= section.begin);
      assert.ok(
        holders.every(({ limit }) => holders.length <= limit),
        JSON.stringify(holders),
      );
      const before = earlier.filter((each) => !holders.includes(each));
      if (section.limit === 1) assert.ok(before.every(({ fence }) => fence < section.fence));
    }
  }
}

test('batches give no lock two holders, hold up no other lock and cost no lease', async (t) => {
  await using server = await startPostgres();
  await using proxy = await startProxy(server.port, passOnAfter(2));
  await using cleanUp = new AsyncDisposableStack();
  const admin = cleanUp.adopt(new Pool({ connectionString: server.url }), (pool) => pool.end());
  await admin.query(schema());
  await (await tryAcquire(new PostgresStore(admin), 'blocked'))?.release();
  const blocker = cleanUp.adopt(await admin.connect(), (client) => client.release(true));
  await blocker.query('BEGIN; SELECT FROM dlock_locks FOR UPDATE');

  const sections: Section[] = [];
  let lostLeases = 0;
  const start = async (client: string) => {
    const worker = startWorker(
      file,
      `postgres://postgres@127.0.0.1:${proxy.port}/postgres`,
      client,
    );
    const state = { worker, sections: 0 };
    cleanUp.defer(() => void worker.kill('SIGKILL'));
    worker.on('message', (report: Report) => {
      sections.push(...report.sections);
      state.sections += report.sections.length;
      lostLeases = Math.max(lostLeases, report.lostLeases);
    });
    await nextMessage(worker);
    return state;
  };
  const workers = await Promise.all(clients.map(start));
  let victim = await start('pg');

  const faults = [
    () => proxy.cutOne(),
    () => proxy.cutOne(),
    () =>
      admin.query(`SELECT pg_cancel_backend(pid) FROM pg_stat_activity
        WHERE query LIKE '%batch AS%' AND pid <> pg_backend_pid() ORDER BY random() LIMIT 1`),
    () =>
      admin.query(`SELECT FROM dlock_locks WHERE name ~ ':(shared|exclusive) ' ORDER BY random() LIMIT 20
        FOR UPDATE SKIP LOCKED; SELECT pg_sleep(${randomInt(400) / 1_000})`),
    async () => {
      victim.worker.kill('SIGKILL');
      await ended(victim.worker);
      victim = await start('pg');
    },
  ];
  // For longer than a ttl, so that leases without renewals would be lost.
  const end = performance.now() + 12_000;
  while (performance.now() < end || workers.some((each) => each.sections < 500)) {
    assert.ok(performance.now() < end + 60_000, `only ${workers.map((each) => each.sections)}`);
    await faults[randomInt(faults.length)]?.();
    await sleep(randomInt(300));
  }

  t.diagnostic(`${sections.length} sections`);
  for (const { worker } of workers) assert.equal(worker.exitCode, null);
  assert.equal(lostLeases, 0);
  assertExclusion(sections);
});
