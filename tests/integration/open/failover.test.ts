/** An opened store behind an address that moves to another server, while its connections stay with the old one. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { locked } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { createConnection } from 'mysql2/promise';
import { Client } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { startProxy } from '../../support/proxy/proxy.js';
import { ask } from '../../support/servers/ports.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { type OwnServer, startMysql, startRedis } from '../../support/servers.js';

type Server = OwnServer & { readonly url: string };

const kinds: Record<
  string,
  { start(): Promise<Server>; demote(old: Server, next: Server): Promise<unknown> }
> = {
  Redis: {
    start: () => startRedis([], { onHost: true }),
    demote: (old, next) => ask(old.port, `REPLICAOF 127.0.0.1 ${next.port}`, 30_000),
  },
  'Redis that needs replicas': {
    start: () => startRedis(),
    demote: (old) => ask(old.port, 'CONFIG SET min-replicas-to-write 1', 30_000),
  },
  PostgreSQL: {
    start: () => startPostgres(),
    async demote({ url }) {
      const admin = new Client(url);
      await admin.connect();
      await admin.query('ALTER SYSTEM SET default_transaction_read_only = on');
      await admin.query('SELECT pg_reload_conf()');
      const isReadOnly = async () =>
        (await admin.query('SHOW transaction_read_only')).rows[0].transaction_read_only === 'on';
      await eventually('it only reads', isReadOnly).finally(() => admin.end());
    },
  },
  MySQL: {
    async start() {
      const server = await startMysql();
      await using admin = await createConnection({ uri: server.url, multipleStatements: true });
      // The server lets root write even if it is read-only.
      await admin.query('CREATE DATABASE app; CREATE USER app; GRANT ALL ON app.* TO app');
      return { ...server, url: `mysql://app@127.0.0.1:${server.port}/app` };
    },
    async demote({ port }) {
      await using admin = await createConnection({ host: '127.0.0.1', port, user: 'root' });
      await admin.query('SET GLOBAL read_only = 1');
    },
  },
};

describe('the store finds the new primary', { concurrency: true }, () => {
  for (const [name, { start, demote }] of Object.entries(kinds)) {
    for (const fate of ['refuses writes', 'vanishes']) {
      test(`${name}: if the old one ${fate}`, async () => {
        await using old = await start();
        await using next = await start();
        let target = old.port;
        await using endpoint = await startProxy(() => target);
        await using store = await openStore(old.url.replace(`${old.port}`, `${endpoint.port}`));
        const allRun = async () => {
          const results = await Promise.allSettled(
            [...'abcdefghij'].map((name) => locked(store, name, () => {}, { ttl: '2s' })),
          );
          return results.every((result) => result.status === 'fulfilled' && result.value.ran);
        };
        await eventually('it works', allRun);

        target = next.port;
        if (fate === 'vanishes') endpoint.silence();
        else await demote(old, next);
        await eventually('it works again', allRun);

        await using other = await openStore(next.url);
        const inner = await locked(store, 'job', () => locked(other, 'job', () => {}));
        assert.deepEqual(inner, { ran: true, value: { ran: false, reason: 'held' } });
      });
    }
  }
});
