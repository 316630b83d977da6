/** The last release uses the same locks as today's code, in files and in Redis. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe } from 'node:test';
import * as today from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { loadLastRelease, whyNotReleased } from '../../support/released.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedRedis } from '../../support/servers.js';
import { testTwoVersions } from './two-versions.js';

const directory = join(temporaryDirectory(), 'locks');
mkdirSync(directory, { mode: 0o700 });
const client = await createClient({ url: await sharedRedis() }).connect();
after(() => client.destroy());

const current = { ...today, FileStore, RedisStore };
type Version = typeof current;

const stores = {
  files: (version: Version) => new version.FileStore(directory),
  Redis: (version: Version) => new version.RedisStore(client),
};
const abilities = { hasFences: true, canShare: true, canCount: true, keepsOrder: true };

const released = await loadLastRelease();
const old = released ?? current;
const options = { skip: !released && whyNotReleased, concurrency: true };

for (const [kind, open] of Object.entries(stores)) {
  describe(`${kind}: the last release acts first`, options, () =>
    testTwoVersions<Version>(abilities, [old, current], open),
  );
  describe(`${kind}: today’s code acts first`, options, () =>
    testTwoVersions<Version>(abilities, [current, old], open),
  );
}
