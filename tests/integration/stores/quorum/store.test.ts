import { after, test } from 'node:test';
import { FileStore } from 'dlock-js/file';
import { MemcacheStore } from 'dlock-js/memcache';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { MemcacheClient } from 'memcache-client';
import { testStore } from '../../../../src/testing/index.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { startMemcached, startRedis } from '../../../support/servers.js';
import { assertUnavailable, connect, cycle, startServers } from './servers.js';

const { members } = await startServers();

testStore({
  name: 'QuorumStore of 3 Redis servers',
  sharing: 'unlimited',
  fence: false,
  async create() {
    const open = async () => new QuorumStore(await members(3), { timeout: 30_000 });
    return { store: await open(), other: await open() };
  },
});

test('quorum: Redis, Memcached and a directory as members', async () => {
  await using redis = await startRedis();
  await using memcached = await startMemcached();
  const directory = temporaryDirectory();
  const client = await connect(redis.url);
  const memcache = new MemcacheClient({ server: memcached.address });
  after(() => memcache.shutdown());
  const open = (timeout: number) =>
    new QuorumStore(
      [new RedisStore(client), new MemcacheStore(memcache), new FileStore(directory)],
      { timeout },
    );
  const store = open(120_000);

  await cycle(store, open(120_000), 'mixed');
  await memcached.freeze();
  await cycle(store, open(120_000), 'without Memcached');
  await redis.kill();
  await assertUnavailable(open(500), 'only the directory is left');
  await memcached.thaw();
  await cycle(store, open(120_000), 'without Redis');
});
