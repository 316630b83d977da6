/**
 * Uses the store of each URL in the arguments, like two servers, on any runtime. Prints their schemes, and should exit by
 * itself once the stores are closed.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, once, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'none', AWS_SECRET_ACCESS_KEY: 'none' });

export async function useByTwo(store, other) {
  const name = randomUUID();
  const lease = await tryAcquire(store, name);
  assert.equal(await tryAcquire(other, name), null);
  const waiting = acquire(other, name, { wait: '20s' });
  await sleep(300);
  await lease.extend();
  assert.equal(await lease.release(), true);
  assert.equal(await (await waiting).release(), true);
  assert.equal((await once(store, name, '2026-11-24', () => {})).ran, true);
  assert.equal((await once(other, name, '2026-11-24', () => {})).reason, 'done');
}

for (const url of process.argv.slice(2)) {
  const stores = [
    await openStore(url, { timeout: '20s' }),
    await openStore(url, { timeout: '20s' }),
  ];
  await useByTwo(...stores);
  await Promise.all(stores.map((store) => store.close()));
  console.log(url.split(':')[0]);
}
