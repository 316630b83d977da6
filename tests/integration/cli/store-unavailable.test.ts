/** With `--wait`, dlock waits for a store that is full, frozen or read-only. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { assertLine, dlock, listenTo, running } from '../../support/command.js';
import { ask } from '../../support/servers/ports.js';
import { startPostgres } from '../../support/servers/postgres.js';
import {
  type OwnServer,
  startEtcd,
  startMemcached,
  startMysql,
  startRedis,
} from '../../support/servers.js';

const ran = ['job', '--', 'echo', 'ran'];

/** Starts dlock with `--wait`, and resolves once it says that it waits for the store. */
async function waitingFor(store: string, reason = '') {
  const started = dlock(['--wait', '5m', ...ran], { store });
  const says = listenTo(started);
  await says('waiting for the store');
  await says(reason);
  return { started };
}

async function assertRuns(started: ReturnType<typeof dlock>): Promise<void> {
  const outcome = await started;
  assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
}

type Started = OwnServer & { store: string };

describe('a server without a free connection', { concurrency: 2 }, () => {
  const full: Record<string, [start: () => Promise<Started>, connections: number]> = {
    Redis: [
      async () => {
        const server = await startRedis(['--maxclients', '3']);
        return { ...server, store: server.url };
      },
      3,
    ],
    Memcached: [
      async () => {
        const server = await startMemcached(['-c', '64']);
        return { ...server, store: `memcache://${server.address}` };
      },
      64,
    ],
    PostgreSQL: [
      async () => {
        const limits = [
          'max_connections=5',
          'superuser_reserved_connections=0',
          'max_wal_senders=0',
        ];
        const server = await startPostgres(limits.flatMap((limit) => ['-c', limit]));
        return { ...server, store: server.url };
      },
      6,
    ],
    MariaDB: [
      async () => {
        const server = await startMysql(['--max-connections=10']);
        return { ...server, store: `${server.url}/mysql` };
      },
      11,
    ],
  };
  for (const [name, [start, connections]] of Object.entries(full)) {
    test(name, async () => {
      await using server = await start();
      const others: Socket[] = [];
      for (let count = 0; count < connections; count++) {
        const other = connect(server.port, '127.0.0.1').on('error', () => {});
        others.push(other);
        await once(other, 'connect');
        // PostgreSQL counts clients that have started to log in.
        if (name === 'PostgreSQL') other.write(postgresStartup());
        if (name === 'Redis') other.write('PING\r\n');
        if (name !== 'Memcached') await Promise.race([once(other, 'data'), once(other, 'close')]);
      }
      const atOnce = await dlock(ran, { store: server.store });
      assert.equal(atOnce.exitCode, 69, String(atOnce.stderr));
      const { started } = await waitingFor(server.store);
      for (const other of others) other.destroy();
      await assertRuns(started);
    });
  }

  function postgresStartup(): Buffer {
    const text = Buffer.from('user\0postgres\0database\0postgres\0\0');
    const head = Buffer.alloc(8);
    head.writeInt32BE(text.length + 8);
    head.writeInt32BE(196_608, 4);
    return Buffer.concat([head, text]);
  }
});

describe('a server that is frozen for a while', { concurrency: 3 }, () => {
  const servers: Record<string, () => Promise<Started>> = {
    async Redis() {
      const server = await startRedis();
      return { ...server, store: server.url };
    },
    async Memcached() {
      const server = await startMemcached();
      return { ...server, store: `memcache://${server.address}` };
    },
    async PostgreSQL() {
      const server = await startPostgres();
      return { ...server, store: server.url };
    },
    async MariaDB() {
      const server = await startMysql();
      return { ...server, store: `${server.url}/mysql` };
    },
    async etcd() {
      const server = await startEtcd();
      return { ...server, store: server.url.replace('http', 'etcd') };
    },
  };
  for (const [name, start] of Object.entries(servers)) {
    test(`${name}, from the start or while another process holds the lock`, async () => {
      await using server = await start();
      const holder = await running(['--ttl', '5m', 'job'], 'exec sleep 600', server);
      const waiting = dlock(['-v', '--wait', '5m', ...ran], server);
      const says = listenTo(waiting);
      await says('another process holds it');
      await server.freeze();
      const late = await waitingFor(server.store);
      await says('waiting for the store');
      await server.thaw();
      process.kill(holder.command);
      await holder.started;
      await assertRuns(waiting);
      await assertRuns(late.started);
    });
  }
});

test('a Redis without free memory', async () => {
  await using server = await startRedis();
  const admin = await createClient({ url: server.url }).connect();
  await admin.sendCommand(['CONFIG', 'SET', 'maxmemory', '1']);
  const atOnce = await dlock(ran, { store: server.url });
  assert.equal(atOnce.exitCode, 69);
  const { started } = await waitingFor(server.url, 'OOM command not allowed');
  await admin.sendCommand(['CONFIG', 'SET', 'maxmemory', '0']);
  admin.destroy();
  await assertRuns(started);
});

describe('a read-only replica of Redis', () => {
  test('dlock explains the error, and waits until the replica becomes a primary', async () => {
    await using primary = await startRedis();
    await using replica = await startRedis(['--replicaof', '127.0.0.1', `${primary.port}`], {
      onHost: true,
    });
    await eventually('the replica is connected', async () =>
      /master_link_status:up/.test(String(await ask(replica.port, 'INFO replication'))),
    );
    const atOnce = await dlock(ran, { store: replica.url });
    assert.equal(atOnce.exitCode, 69);
    assertLine(atOnce, /READONLY .*name its primary/);
    const { started } = await waitingFor(replica.url, 'name its primary');
    const admin = await createClient({ url: replica.url }).connect();
    await admin.sendCommand(['REPLICAOF', 'NO', 'ONE']);
    admin.destroy();
    await assertRuns(started);
  });
});
