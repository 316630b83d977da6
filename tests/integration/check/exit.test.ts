/** The further connections of a check must not keep the process alive, even if they get no answer. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { stores } from '../../support/every-store.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';
import { withPort } from './findings.js';

describe('a process ends after a check whose further connections hang', { concurrency: 3 }, () => {
  for (const { kind, start } of [stores.redis, stores.postgres, stores.memcache]) {
    test(kind, async () => {
      await using running = await start();
      await using creator = await openStore(running.url);
      await (await tryAcquire(creator, 'import'))?.release();
      let connections = 0;
      await using proxy = await startProxy(running.servers[0]?.port ?? 0, (link) => {
        if (connections++ < 2) passOn(link);
      });
      const file = new URL('./workers/start-up.ts', import.meta.url);
      const worker = startWorker(file, withPort(running.url, proxy));
      assert.ok((await nextMessage<string[]>(worker)).includes('one-connection'));
      assert.equal(await ended(worker), 0);
    });
  }
});

test('a process ends although PostgreSQL never closes its side of the further connections', async () => {
  await using running = await stores.postgres.start();
  await using creator = await openStore(running.url);
  await (await tryAcquire(creator, 'import'))?.release();
  let connections = 0;
  await using proxy = await startProxy(running.servers[0]?.port ?? 0, (link) => {
    // The first two connections are those of the pool and its listener.
    if (connections++ < 2) return passOn(link);
    Object.assign(link.client, { allowHalfOpen: true });
    link.client.pipe(link.server).pipe(link.client, { end: false });
  });
  const file = new URL('./workers/start-up.ts', import.meta.url);
  const worker = startWorker(file, withPort(running.url, proxy));
  assert.ok(!(await nextMessage<string[]>(worker)).includes('one-connection'));
  assert.equal(await ended(worker), 0);
});
