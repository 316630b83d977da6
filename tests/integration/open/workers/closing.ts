/** Uses the stores of the given URLs, and closes them when stdin ends. The process must then end by itself. */
import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { locked } from 'dlock-js';
import { openStore } from 'dlock-js/open';

const globals = () => [console, process.stdout, process.listeners('uncaughtException').length];
const before = globals();
const stores = await Promise.all(process.argv.slice(2).map((url) => openStore(url)));
// A watch alone does not keep a process alive.
const alive = setInterval(() => {}, 60_000);
for (const [index, store] of stores.entries()) {
  assert.ok((await locked(store, `${process.pid} ${index}`, () => {})).ran);
  await store.watch?.('job', () => {});
}
clearInterval(alive);
console.log('open');
await text(process.stdin);
await Promise.all(stores.map((store) => store.close()));
assert.deepEqual(globals(), before);
setTimeout(() => assert.fail(`still open: ${process.getActiveResourcesInfo()}`), 30_000).unref();
