/** MemcacheStore accepts only clients of a single server: with several, two processes could use different ones. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { MemcacheClient } from 'memcache-client';
import { tryAcquire } from '../../../../src/api/acquire.js';
import { StoreError } from '../../../../src/base/errors/errors.js';
import { MemcacheStore } from '../../../../src/stores/memcache/index.js';

type Server = ConstructorParameters<typeof MemcacheClient>[0]['server'];

const a = { server: '127.0.0.1:1' };
const b = { server: '127.0.0.1:2', maxConnections: 2 };

/** All forms in which the client accepts its server, including one that only its types have. */
const single: Server[] = [
  '127.0.0.1:1',
  a,
  b,
  { servers: [a] },
  { servers: [a, { ...a, maxConnections: 5 }] },
  { server: a, config: { retryFailedServerInterval: 1_000, failedServerOutTime: 1_000 } },
];
const several: Server[] = [
  { servers: [a, b] },
  { servers: [a, a, b] },
  {
    server: { servers: [a, b] },
    config: { retryFailedServerInterval: 1_000, failedServerOutTime: 1_000 },
  },
];

/** The warnings during `action`. */
async function warningsOf(action: () => void): Promise<(Error & { code?: string })[]> {
  const warnings: Error[] = [];
  const listen = (warning: Error) => warnings.push(warning);
  process.on('warning', listen);
  action();
  // Warnings are emitted in order, so this is the last one.
  process.emitWarning('the last', { code: 'LAST' });
  while ((warnings.at(-1) as { code?: string })?.code !== 'LAST') await once(process, 'warning');
  process.off('warning', listen);
  return warnings.slice(0, -1);
}

test('a client with one server is accepted in any form, without a warning', async () => {
  const warnings = await warningsOf(() => {
    for (const server of single) new MemcacheStore(new MemcacheClient({ server }));
  });
  assert.deepEqual(warnings, []);
});

test('a client with several servers is rejected', () => {
  for (const server of several) {
    assert.throws(() => new MemcacheStore(new MemcacheClient({ server })), {
      name: 'TypeError',
      message: /^MemcacheStore needs a client of one server, not [23]: .*QuorumStore/,
    });
  }
});

test('a server that is added later makes the next attempt fail, before any request', async () => {
  const servers = [a];
  const store = new MemcacheStore(new MemcacheClient({ server: { servers } }));
  servers.push(b);
  await assert.rejects(tryAcquire(store, 'import'), (error: Error) => {
    assert.ok(error instanceof StoreError);
    assert.match(error.message, /needs a client of one server, not 2/);
    return true;
  });
});

test('a client that does not show its servers causes a warning', async () => {
  for (const options of [undefined, {}, { server: undefined }, { server: { servers: [] } }]) {
    const warnings = await warningsOf(() => {
      const client = new MemcacheClient({ server: a });
      new MemcacheStore(Object.assign(client, { options }));
    });
    assert.deepEqual(
      warnings.map(({ name, code }) => [name, code]),
      [['DlockWarning', 'DLOCK_SERVERS_UNKNOWN']],
    );
  }
});
