/** Takes a lease and drops it without a release; prints the warning that this causes. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { subscribe, tryAcquire } from 'dlock-js';
import { MemoryStore } from 'dlock-js/memory';

// If a busy machine paused this process for the ttl, the lease would expire without a warning.
const store = new MemoryStore({ ttl: 3_000 });
const warnings = [];
process.on('warning', ({ code }) => warnings.push(code));

async function drop() {
  const lease = await tryAcquire(store, 'import');
  assert.equal(lease?.held, true);
}

await drop();
while (warnings.length === 0) {
  globalThis.gc();
  await sleep(20);
}
console.log(warnings.join(' '));
let renewals = 0;
subscribe('renewed', () => renewals++);
while (renewals < 2) await sleep(20);
assert.equal(await tryAcquire(store, 'import'), null);
