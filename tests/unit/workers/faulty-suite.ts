/** The conformance suite for a store that stalls at its start, and grants its first held lock twice. */
import { setTimeout as delay } from 'node:timers/promises';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { altered } from '../../../src/testing/fixture.js';
import { testStore } from '../../../src/testing/index.js';

const memory = new MemoryStore();
let stall: Promise<void> | undefined;
let refusals = 0;
const store = altered(memory, {
  async acquire(...request) {
    stall ??= delay(700);
    await stall;
    const attempt = await memory.acquire(...request);
    return !attempt.granted && ++refusals === 1 ? { granted: true } : attempt;
  },
});

// Like the connections of some clients, `create` does not keep the process alive.
const create = () => delay(50, { store }, { ref: false });
testStore({ name: 'faulty', create, sharing: true, watch: false });
