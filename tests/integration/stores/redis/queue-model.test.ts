/** The Lua scripts follow `QueuedLock`. */
import { after } from 'node:test';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { sharedRedis } from '../../../support/servers.js';
import { manyScripts, testQueue } from '../shared/queue-model.js';

const client = await createClient({ url: await sharedRedis() }).connect();
after(() => client.close());
const create = () => new RedisStore(client);
const subject = { create, follows: 'all', scripts: manyScripts } as const;

testQueue({ name: 'Redis', ...subject, watches: true });
testQueue({ name: 'Redis without wake-ups', ...subject, watches: false });
