/** Uses the stores of the given URLs, and closes them while they watch a lock. The process must then end by itself. */
import assert from 'node:assert/strict';
import { locked } from 'dlock-js';
import { openStore } from 'dlock-js/open';

const globals = () => [console, process.stdout, process.listeners('uncaughtException').length];
const before = globals();
// A watch alone does not keep a process alive.
const alive = setInterval(() => {}, 60_000);
for (const url of process.argv.slice(2)) {
  await using store = await openStore(url);
  assert.ok((await locked(store, url, () => {})).ran);
  await store.watch?.('job', () => {});
}
clearInterval(alive);
assert.deepEqual(globals(), before);
