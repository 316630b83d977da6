/** Each released version uses the same locks as today's code, in files and in Redis. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe } from 'node:test';
import * as today from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { loadReleased, releases, type Version, whyNotReleased } from '../../support/released.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedRedis } from '../../support/servers.js';
import { testTwoVersions } from './two-versions.js';

const directory = join(temporaryDirectory(), 'locks');
mkdirSync(directory, { mode: 0o700 });
const client = await createClient({ url: await sharedRedis() }).connect();
after(() => client.destroy());

const current: Version = { ...today, FileStore, RedisStore };
const stores = {
  files: (version: Version) => new version.FileStore(directory),
  Redis: (version: Version) => new version.RedisStore(client),
};
const abilities = { hasFences: true, canShare: true, canCount: true, keepsOrder: true };

const pairs: { direction: string; one: Version; two: Version; skip: string | false }[] = [];
for (const [number, release] of Object.entries(releases)) {
  const released = await loadReleased(release);
  const [old, skip] = [released ?? current, !released && whyNotReleased];
  pairs.push({ direction: `${number}, then today’s`, one: old, two: current, skip });
  pairs.push({ direction: `today’s, then ${number}`, one: current, two: old, skip });
}

for (const [kind, open] of Object.entries(stores)) {
  for (const { direction, one, two, skip } of pairs) {
    describe(`${kind}: ${direction}`, { skip, concurrency: true }, () => {
      testTwoVersions(abilities, [one, two], open);
    });
  }
}
