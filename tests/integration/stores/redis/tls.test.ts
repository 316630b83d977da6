/** Redis over TLS, with both clients: requests and wake-ups. */

import { test } from 'node:test';
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { startTlsRedis } from '../../../support/servers/tls.js';
import { assertWakes } from '../shared/client-cases.js';

test('node-redis and ioredis exclude and wake each other over TLS', async (t) => {
  const { url, certificate: ca, stop } = await startTlsRedis();
  const nodeRedis = await createClient({ url, socket: { tls: true, ca } }).connect();
  const ioredis = new Redis(url, { tls: { ca } });
  t.after(() => Promise.all([nodeRedis.destroy(), ioredis.disconnect(), stop()]));
  const [one, two] = [new RedisStore(nodeRedis), new IoredisStore(ioredis)];
  await assertWakes(one, two, 'import');
  await assertWakes(two, one, 'import');
});
