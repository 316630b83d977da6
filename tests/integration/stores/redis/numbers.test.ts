/**
 * Numbers that a script passes to commands. Redis 7.2.0 to 7.2.4 (and Valkey up to 7.2.5) formats round numbers from
 * 1e8 on as `1e+8`, and then rejects that as a time. The tests run on Redis 7.2.4 if it is available, and on any other
 * version with scripts that imitate this.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { type RedisClient, RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { redis } from '../../../support/servers/kinds.js';
import { startProcess } from '../../../support/servers/processes.js';
import { sharedRedis } from '../../../support/servers.js';

const variable = 'DLOCK_TEST_REDIS_724_PROGRAM';

/** Formats a number as such a server does: with all digits, unless it ends with more than seven zeros. */
const writing = `
local function written(number)
  if type(number) ~= 'number' then return number end
  local digits, zeros = string.match(string.format('%.0f', number), '^(-?%d-)(0*)$')
  if digits == '' or #zeros < 8 then return string.format('%.17g', number) end
  local others = #digits > 1 and '.' .. string.sub(digits, 2) or ''
  return string.sub(digits, 1, 1) .. others .. 'e+' .. (#digits + #zeros - 1)
end
`;

const likeRedis724 = `${writing}
local real = redis
local function as(command)
  return function(...)
    local words = {...}
    for index, word in ipairs(words) do words[index] = written(word) end
    return command(unpack(words))
  end
end
local redis = {call = as(real.call), pcall = as(real.pcall), sha1hex = real.sha1hex}
`;

type Client = Awaited<ReturnType<typeof connect>>;

async function connect(url: string) {
  const client = await createClient({ url })
    .on('error', () => {})
    .connect();
  after(() => client.destroy());
  return client;
}

/** A client for the store that puts `text` before each script. It never uses the script cache. */
function beginningWith(text: string, client: Client): RedisClient {
  const evaluate: RedisClient['eval'] = (script, options) => client.eval(text + script, options);
  const evalSha = async () => {
    throw new Error('NOSCRIPT No matching script');
  };
  const duplicate = () => client.duplicate();
  return { eval: evaluate, evalSha, duplicate, EVAL: evaluate, connect: evalSha, isReady: true };
}

const [one, two, three] = ['1'.repeat(32), '2'.repeat(32), '3'.repeat(32)];

/** Tests all times that the scripts compute, with values that such a server formats with an exponent. */
function testLives(client: Client, ofStore: RedisClient = client): void {
  const store = new RedisStore(ofStore);
  const lifeOf = (name: string) => client.pTTL(`dlock:${name}`);
  const isNear = (life: number, expected: number) =>
    assert.ok(life <= expected && life > expected - 60_000, `${life}, not ${expected}`);

  for (const life of [100_000_000, 300_000_000, 1_200_000_000]) {
    test(`a shared lock with a ttl of ${life} ms keeps others out, also after an extension`, async () => {
      const lock = `shared for ${life}`;
      assert.equal((await store.acquireShared(lock, one, life, 2)).granted, true);
      isNear(await lifeOf(lock), life);
      assert.equal((await store.acquire(lock, three, 1_000)).granted, false);
      assert.equal((await store.acquireShared(lock, two, 60_000, 2)).granted, true);
      assert.equal(await store.extend(lock, one, 60_000), true);
      assert.equal(await store.extend(lock, two, life), true);
      isNear(await lifeOf(lock), life);
      assert.equal(await store.release(lock, one), true);
      isNear(await lifeOf(lock), life);
      assert.equal((await store.acquire(lock, three, 1_000)).granted, false);
      assert.equal(await store.release(lock, two), true);
      assert.equal(await client.exists(`dlock:${lock}`), 0);
    });

    test(`an exclusive lock with a ttl of ${life} ms, and a place in its queue for the same time`, async (t) => {
      const lock = `alone for ${life}`;
      const watching = await store.watch(lock, () => {});
      t.after(() => watching[Symbol.asyncDispose]());
      assert.equal((await store.acquire(lock, one, life, life)).granted, true);
      isNear(await lifeOf(lock), life);
      const refused = await store.acquire(lock, two, 1_000, life);
      assert.ok(!refused.granted && refused.placeFor === life);
      isNear(await client.pTTL(`\0\0\0\0dlock:${lock}`), life);
      assert.equal(await store.extend(lock, one, life), true);
      assert.equal(await store.release(lock, one), true);
      assert.equal((await store.acquire(lock, two, 1_000, life)).granted, true);
      await store.release(lock, two);
    });
  }
}

const shared = await connect(await sharedRedis());
describe('Redis with scripts that format numbers like 7.2.4', () => {
  testLives(shared, beginningWith(likeRedis724, shared));
});

/** Makes the command with this number fail in each script, if it is a write. */
const failingAt = (number: number) => `
local real, calls = redis, 0
local function call(name, ...)
  calls = calls + 1
  if calls == ${number} and not string.find(name, 'GET') then error('ERR failed half-way') end
  return real.call(name, ...)
end
local redis = {call = call, pcall = real.pcall, sha1hex = real.sha1hex}
`;

test('a script that fails half-way leaves no holder of a shared lock that others could take', async () => {
  const store = new RedisStore(shared);
  let failures = 0;
  for (let number = 1; number <= 15; number++) {
    const failing = new RedisStore(beginningWith(failingAt(number), shared));
    const requests = {
      acquire: async (lock: string) => failing.acquireShared(lock, one, 60_000, 2),
      async extend(lock: string) {
        await store.acquireShared(lock, one, 30_000, 2);
        await failing.extend(lock, one, 60_000);
      },
    };
    for (const [name, request] of Object.entries(requests)) {
      const lock = `half-way ${name} ${number}`;
      await request(lock).catch(() => {
        failures += 1;
      });
      // The lock must not expire before its holder.
      const [life, holder] = await Promise.all([
        shared.pTTL(`dlock:${lock}`),
        shared.zScore(`\0\0\0\0\0\0\0\0dlock:${lock}`, one),
      ]);
      if (holder !== null) assert.ok(Date.now() + life > holder - 1_000, `${name}, ${number}`);
    }
  }
  assert.ok(failures > 5, `${failures} failures`);
});

const program = process.env[variable];
const server = program ? await startProcess({ ...redis, program }, []) : undefined;
after(() => server?.stop());
const client = server && (await connect(`redis://127.0.0.1:${server.port}`));
const reason = `there is no Redis 7.2.4: set ${variable} to its redis-server`;
describe('Redis 7.2.4', { skip: client ? false : reason }, () => {
  if (!client) return;
  testLives(client);

  test('formats numbers as the other tests assume', async () => {
    const numbers = [-1, 0, 7, 1e7, 1e8, 12e7, 12e8, 123456789, 1798051722120, 1798e9, 2 ** 53];
    const script = `${writing}
local answers = {}
for _, number in ipairs({${numbers}}) do
  table.insert(answers, redis.call('ECHO', number))
  table.insert(answers, written(number))
end
return answers`;
    const answers = (await client.eval(script)) as string[];
    assert.ok(answers.includes('1e+8'));
    for (let index = 0; index < answers.length; index += 2) {
      assert.equal(answers[index], answers[index + 1]);
    }
  });
});
