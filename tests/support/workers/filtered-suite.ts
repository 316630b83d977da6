/** A test file with a conformance suite, to be run with a filter. */
import { setTimeout as sleep } from 'node:timers/promises';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { testStore } from '../../../src/testing/index.js';

testStore({
  name: 'filtered',
  async create() {
    // Does not keep the process alive, like the timers and connections of some clients.
    await sleep(50, undefined, { ref: false });
    return { store: new MemoryStore() };
  },
  sharing: true,
});
