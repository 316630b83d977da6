/** Passes each guessed option to each function that takes options, and then follows the hint in its error. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import {
  acquire,
  acquireAll,
  adopt,
  lead,
  locked,
  once,
  settled,
  tryAcquire,
  tryAcquireAll,
} from 'dlock-js';
import { DynamoStore } from 'dlock-js/dynamodb';
import { EtcdStore } from 'dlock-js/etcd';
import { FileStore } from 'dlock-js/file';
import { IoredisStore } from 'dlock-js/ioredis';
import { MemcacheStore } from 'dlock-js/memcache';
import { MemoryStore } from 'dlock-js/memory';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore, schema as mysqlSchema } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { schedule } from 'dlock-js/schedule';
import { GlideStore } from 'dlock-js/valkey-glide';
import { Redis } from 'ioredis';
import { MemcacheClient } from 'memcache-client';
import { MongoClient } from 'mongodb';
import * as ofLocks from '../../../src/base/arguments/guesses.js';
import * as ofJobs from '../../../src/schedule/guesses.js';
import { openGlide } from '../../support/glide.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { localConfig } from '../../support/servers/dynamodb.js';

// No client is ever connected.
const glide = await openGlide('redis://127.0.0.1:1', { lazyConnect: true });
after(() => glide.close());
const ioredis = new Redis({ port: 1, lazyConnect: true });
const memcache = new MemcacheClient({ server: '127.0.0.1:1' });
const collection = new MongoClient('mongodb://127.0.0.1:1/app').db().collection('locks');
const dynamo = new DynamoDB(localConfig(1));
const directory = temporaryDirectory();
const query = () => Promise.reject(new Error('not connected'));
const memory = () => new MemoryStore();
const body = () => {};
const release = (lease: { release(): unknown } | null) => lease?.release();

const functions = {
  acquire: (options) => acquire(memory(), 'a', options).then(release),
  tryAcquire: (options) => tryAcquire(memory(), 'a', options).then(release),
  acquireAll: (options) => acquireAll(memory(), ['a'], options).then(release),
  tryAcquireAll: (options) => tryAcquireAll(memory(), ['a'], options).then(release),
  locked: (options) => locked(memory(), 'a', body, options),
  once: (options) => once(memory(), 'a', 'p', body, options),
  lead: (options) => lead(memory(), 'a', body, options),
  adopt: (options) => adopt(memory(), { name: 'a', token: 'a'.repeat(32), ttl: 30_000 }, options),
  settled: (options) => settled(memory(), options),
  'lease.release': async (options) => {
    await using lease = await acquire(memory(), 'a');
    await lease.release(options);
  },
  'leases.release': async (options) => {
    await using leases = await acquireAll(memory(), ['a']);
    await leases.release(options);
  },
  schedule: (options) => schedule(memory(), 'a', '@daily', body, options).stop(),
  'job.stop': async (options) => {
    await using job = schedule(memory(), 'a', '@daily', body);
    await job.stop(options);
  },
  openStore: async (options) => (await openStore('redis://127.0.0.1:1', options)).close(),
  MemoryStore: (options) => new MemoryStore(options),
  FileStore: (options) => new FileStore(directory, options),
  RedisStore: (options) => new RedisStore(query, options),
  IoredisStore: (options) => new IoredisStore(ioredis, options),
  GlideStore: (options) => new GlideStore(glide, options),
  MemcacheStore: (options) => new MemcacheStore(memcache, options),
  PostgresStore: (options) => new PostgresStore(query, options),
  MysqlStore: (options) => new MysqlStore(query, options),
  MongoStore: (options) => new MongoStore(collection, options),
  DynamoStore: (options) => new DynamoStore(dynamo, options),
  EtcdStore: (options) => new EtcdStore('http://127.0.0.1:1', options),
  'tls of EtcdStore': (tls) => new EtcdStore('https://127.0.0.1:1', { tls }),
  QuorumStore: (options) => new QuorumStore([memory(), memory(), memory()], options),
  'schema of PostgreSQL': (options) => schema(options),
  'schema of MySQL': (options) => mysqlSchema(options),
} satisfies Record<string, (options: object) => unknown>;

const guesses = [ofLocks.lockOptions, ofLocks.remedies, ofJobs.jobOptions, ofJobs.remedies]
  .flatMap((answers) => Object.values(answers).join(' ').split(' '))
  .concat('maxWait', 'lockTtl', 'renewAfter', 'abortSignal', 'maxAttempts')
  .flatMap((guess) => [guess, `${guess}Ms`]);

/** The value of each guess. The user keeps it, unless the hint names one of `otherValues`. */
const value = 60_000;
const otherValues: Record<string, unknown> = {
  waitForStore: true,
  renew: false,
  signal: new AbortController().signal,
  timeZone: 'UTC',
  prefix: 'app:',
};

type Call = (options: object) => unknown;

/** Undefined if the function knows the option, and empty if its error has no hint. */
async function hintOf(call: Call, guess: string): Promise<string | undefined> {
  try {
    await call({ [guess]: value });
    return undefined;
  } catch (error) {
    return /Unknown option .*? it takes [\w, ]+(.*)/.exec(`${error}`)?.[1];
  }
}

/** Passes the options that the hint quotes to the function that it names, or else to the same function. */
async function follow(hint: string, same: Call): Promise<void> {
  const quoted = [...hint.matchAll(/"(\w+)"/g)].map(([, option = '']) => option);
  const options = Object.fromEntries(
    quoted.map((option) => [option, otherValues[option] ?? value]),
  );
  if (hint.includes('add "')) await same(options);
  else if (/\bacquire\b/.test(hint)) await functions.acquire(options);
  else if (/\bschedule\b/.test(hint)) await functions.schedule(options);
  else if (hint.includes('If the store has a prefix')) functions.RedisStore(options);
  else await same(options);
}

for (const [name, call] of Object.entries(functions)) {
  test(`each hint of ${name} works`, async () => {
    assert.equal(await hintOf(call, 'colour'), '');
    for (const guess of guesses) {
      const hint = await hintOf(call, guess);
      if (hint) await assert.doesNotReject(follow(hint, call), `${guess}${hint}`);
    }
  });
}

test('lead and adopt do not send a caller to acquire in order to wait', async () => {
  for (const guess of guesses) {
    for (const call of [functions.lead, functions.adopt]) {
      assert.doesNotMatch(`${await hintOf(call, guess)}`, /"wait/, guess);
    }
  }
});
