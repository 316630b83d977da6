/** Opens a store many times at once, as the command does. Arguments: the URL, and the number of times. */
import assert from 'node:assert/strict';
import { writeSync } from 'node:fs';
import { placesOf } from '../../../../src/open/store-url.js';

const [url = '', count = ''] = process.argv.slice(2);
const openings = Array.from({ length: Number(count) }, async () => {
  const [place] = placesOf(url);
  const connect = await place?.load({});
  for (;;) {
    try {
      return typeof connect === 'function' ? await connect() : connect;
    } catch (error) {
      // On a busy machine, fifty connections may take longer than the time limit for one.
      if (!/not connected within/.test(String(error))) throw error;
    }
  }
});
const stores = await Promise.all(openings);
for (const store of stores) assert.equal(await store?.release('job', 'nobody'), false);
writeSync(2, `${stores.length} opened`);
process.exit();
