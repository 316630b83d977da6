/** Stands for many processes that wait for a lock: each has a store and connections of its own. */
import { connectStore } from '../../../support/connect.js';
import { joinQueue } from '../join-queue.js';

const [url = '', name = '', count] = process.argv.slice(2);
for (let index = 0; index < Number(count); index++) {
  await joinQueue((await connectStore(url, 30_000)).store, name);
}
process.send?.('waiting');
