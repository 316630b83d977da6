/** The conditions of `--break`. The races of the store's own compare-and-swap are in `fairness.test.ts`. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MemcacheClient } from 'memcache-client';
import { inspectMemcached } from '../../../../src/stores/memcache/inspect.js';
import { startMemcached } from '../../../support/servers.js';
import { open, testBreaking } from '../shared/safety-cases.js';

// An inspector keeps its connection until the server ends it, so this file needs a server of its own.
const server = await startMemcached();
const store = await open(`memcache://${server.address}`);
after(async () => {
  await store.close();
  await server.stop();
});

testBreaking(store);

test('a break leaves a holder alone that takes the lock between its read and its write', async (t) => {
  const client = new MemcacheClient({ server: server.address });
  t.after(() => client.shutdown());
  let commands = 0;
  const xsend = async (...request: Parameters<typeof client.xsend>) => {
    if (++commands === 2) {
      await store.release('import', 'a');
      await store.acquire('import', 'b', 60_000);
    }
    return client.xsend(...request);
  };
  const late = Object.create(client, { xsend: { value: xsend } });
  const inspector = inspectMemcached(late, 'dlock:');
  await store.acquire('import', 'a', 60_000);
  assert.equal(await inspector.replace('import', { token: 'a' } as never, 'broken'), false);
  assert.equal(await store.release('import', 'b'), true);
});
