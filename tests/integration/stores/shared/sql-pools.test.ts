/** What the SQL stores know about a pool: that it is one, and whether it is to blame for a missing answer. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type LockStore, tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore } from 'dlock-js/postgres';
import { createPool } from 'mysql2/promise';
import { Pool } from 'pg';
import { eventually } from '../../../../src/testing/fixture.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { startMysql } from '../../../support/servers.js';
import { startRoute } from '../../open/route.js';

const timeout = 1_000;

const behindProxy = <T extends object>(pool: T) =>
  new Proxy({} as T, { get: (_, name) => Object(pool)[name]?.bind?.(pool) ?? Object(pool)[name] });

const [postgres, mysql] = await Promise.all([startPostgres(), startMysql()]);
const kinds = {
  pg: {
    url: postgres.url,
    create: (connectionString: string) =>
      new Pool({ connectionString, max: 3 }).on('error', () => {}),
    storeOver: (pool: object) => new PostgresStore(pool as never, { timeout }),
  },
  mysql2: {
    url: `${mysql.url}/mysql`,
    create: (uri: string) => createPool({ uri, connectionLimit: 3 }),
    storeOver: (pool: object) => new MysqlStore(pool as never, { timeout }),
  },
};

const crowd = (store: LockStore) =>
  Promise.allSettled([...'abcdef'].map((name) => store.extend(name, 'nobody', 60_000)));

describe('SQL pools', { concurrency: true }, () => {
  for (const [name, { url, create, storeOver }] of Object.entries(kinds)) {
    test(`${name}: a pool behind a Proxy is a pool`, async () => {
      const pool = create(url);
      assert.equal(storeOver(behindProxy(pool)).maxAttemptsInFlight, 2);
      await pool.end();
    });

    test(`${name}: a frozen server is not reported as a busy pool`, async (t) => {
      const routed = new URL(url);
      const route = await startRoute(Number(routed.port));
      routed.port = `${route.port}`;
      const pools = [create(routed.href), create(routed.href)];
      t.after(() => Promise.allSettled(pools.map((pool) => pool.end())).then(route.close));
      await using opened = await openStore(routed, { timeout });
      const stores = [opened, ...pools.map<LockStore>(storeOver)];
      // The last pool has yet to log in.
      for (const store of stores.slice(0, 2))
        await eventually('it works', async () =>
          (await crowd(store)).every((each) => 'value' in each),
        );
      const thaw = route.hold();
      const attempts = stores.map((store) => {
        void crowd(store);
        return tryAcquire(store, 'job').catch((error) => error.message);
      });
      const messages = await Promise.all(attempts).finally(thaw);
      for (const message of messages)
        assert.match(message, /no (answer|connection) within 1000 ms$/);
    });
  }
});
