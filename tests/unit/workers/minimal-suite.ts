/** The conformance suite for a correct store with three methods. The arguments are its kind, and options as JSON. */
import type { LockStore } from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { testStore } from '../../../src/testing/index.js';

const [kind, options = '{}'] = process.argv.slice(2);
const memory = new MemoryStore();
const store: LockStore = {
  async acquire(name, token, ttl) {
    const attempt = await memory.acquire(name, token, ttl);
    return attempt.granted && kind === 'without fences' ? { granted: true } : attempt;
  },
  extend: (name, token, ttl) => memory.extend(name, token, ttl),
  release: (name, token) => memory.release(name, token),
};
if (kind === 'with watch') store.watch = (name, wake) => memory.watch(name, wake);

testStore({ name: 'minimal', create: () => ({ store }), ...JSON.parse(options) });
