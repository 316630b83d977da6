/** The limit on prefixes, URLs, paths and patterns, wherever a caller can pass one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openStore } from '../../../../src/open/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import { DynamoStore } from '../../../../src/stores/dynamodb/index.js';
import { EtcdStore } from '../../../../src/stores/etcd/index.js';
import { FileStore } from '../../../../src/stores/file/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { PostgresStore } from '../../../../src/stores/postgres/index.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';

const limit = 100_000;
const send = () => assert.fail('a request was sent');
const job = (pattern: string, timeZone?: string) =>
  schedule(new MemoryStore(), 'import', pattern, () => {}, { timeZone }).stop();

/** The start of a text, and a function that takes the whole text. */
const entrances: Record<string, [start: string, use: (text: string) => unknown]> = {
  'the prefix of RedisStore': ['', (prefix) => new RedisStore(send, { prefix })],
  'the prefix of PostgresStore': ['', (prefix) => new PostgresStore(send, { prefix })],
  'the prefix of EtcdStore': ['', (prefix) => new EtcdStore('http://127.0.0.1:1', { prefix })],
  'an endpoint of EtcdStore': ['http://user:', (url) => new EtcdStore(['http://127.0.0.1:1', url])],
  'the directory of FileStore': ['/', (directory) => new FileStore(directory)],
  'the table of DynamoStore': [
    'arn:aws:table/',
    (table) => new DynamoStore({} as never, { table }),
  ],
  'the URL of openStore': ['redis://user:', openStore],
  'a prefix in a URL': ['redis://127.0.0.1:1?prefix=', openStore],
  'a URL object': ['file:///', (url) => openStore(new URL(url))],
  'the prefix of openStore': [
    '',
    (prefix) => openStore('redis://127.0.0.1:1?prefix=a', { prefix }),
  ],
  'a pattern': ['', job],
  'a time zone': ['', (timeZone) => job('@daily', timeZone)],
};

for (const [entrance, [start, use]] of Object.entries(entrances)) {
  test(`${entrance} is refused above the limit, and the message leaves it out`, async () => {
    await assert.rejects(async () => use(start.padEnd(limit + 1, 'secret')), {
      name: 'RangeError',
      message: /^(?!.*secret).* must have at most 100000 characters, not 100001$/,
    });
  });
}

test('a prefix, a URL and a pattern may be as long as the limit', async () => {
  assert.ok(new RedisStore(send, { prefix: 'x'.repeat(limit) }));
  await using _store = await openStore('redis://127.0.0.1:1?prefix='.padEnd(limit, 'x'));
  await job('0 0 * * *'.padEnd(limit));
});
