/** The last release uses the same locks as today's code, in files, Redis and Memcached. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe } from 'node:test';
import * as today from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { MemcacheStore } from 'dlock-js/memcache';
import { RedisStore } from 'dlock-js/redis';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import { loadLastRelease, whyNotReleased } from '../../support/released.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedMemcached, sharedRedis } from '../../support/servers.js';
import { testTwoVersions } from './two-versions.js';

const directory = join(temporaryDirectory(), 'locks');
mkdirSync(directory, { mode: 0o700 });
const client = await createClient({ url: await sharedRedis() }).connect();
after(() => client.destroy());
const memcached = new MemcacheClient({ server: await sharedMemcached(), noDelay: true });
after(() => memcached.shutdown());

const current = { ...today, FileStore, MemcacheStore, RedisStore };
type Version = typeof current;

const stores = {
  files: (version: Version) => new version.FileStore(directory),
  Redis: (version: Version) => new version.RedisStore(client),
  Memcached: (version: Version) => new version.MemcacheStore(memcached),
};

const released = await loadLastRelease();
const old = released ?? current;
const options = { skip: !released && whyNotReleased, concurrency: true };

for (const [kind, open] of Object.entries(stores)) {
  const isFull = kind !== 'Memcached';
  const abilities = { hasFences: isFull, canShare: isFull, canCount: isFull, keepsOrder: true };
  describe(`${kind}: the last release acts first`, options, () =>
    testTwoVersions<Version>(abilities, [old, current], open),
  );
  describe(`${kind}: today’s code acts first`, options, () =>
    testTwoVersions<Version>(abilities, [current, old], open),
  );
}
