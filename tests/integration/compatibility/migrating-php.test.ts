/**
 * What docs/migrating.md says about the keys of Dlock for PHP (warmans/dlock). The tests send that library's commands,
 * so they need no PHP.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { ask } from '../../support/servers/ports.js';
import { startMemcached, startRedis } from '../../support/servers.js';

const adapters = [
  {
    scheme: 'redis',
    start: startRedis,
    lock: 'SETNX dlock:import 1',
    granted: ':1',
    refused: ':0',
    unlock: 'DEL dlock:import',
  },
  {
    scheme: 'memcache',
    start: startMemcached,
    // PHP's Memcache extension stores an integer with the flags 768.
    lock: 'add dlock:import 768 3600 1\r\n1',
    granted: 'STORED',
    refused: 'NOT_STORED',
    unlock: 'delete dlock:import',
  },
];

for (const { scheme, start, lock, granted, refused, unlock } of adapters) {
  test(`${scheme}: with the default keys, the PHP library and Dlock exclude each other`, async () => {
    await using server = await start();
    await using store = await openStore(`${scheme}://127.0.0.1:${server.port}`);
    const send = async (command: string) => (await ask(server.port, command, 60_000))?.trim();

    assert.equal(await send(lock), granted);
    assert.equal(await tryAcquire(store, 'import'), null);
    await send(unlock);

    await using lease = await tryAcquire(store, 'import');
    assert.ok(lease);
    assert.equal(await send(lock), refused);
    assert.equal(await lease.release(), true);
    assert.equal(await send(lock), granted);
  });
}
