/** Goes on where opened.mjs ends: the same URLs, through clients that the application creates. Prints their packages. */
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { GlideClient } from '@valkey/valkey-glide';
import { DynamoStore } from 'dlock-js/dynamodb';
import { IoredisStore } from 'dlock-js/ioredis';
import { MemcacheStore } from 'dlock-js/memcache';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore } from 'dlock-js/postgres';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import Ioredis from 'ioredis';
import Iovalkey from 'iovalkey';
import mariadb from 'mariadb';
import { MemcacheClient } from 'memcache-client';
import { MongoClient } from 'mongodb';
import mongoose from 'mongoose';
import mysql2 from 'mysql2/promise';
import pg from 'pg';
import postgres from 'postgres';
import redis from 'redis';
import { useByTwo } from './opened.mjs';

const urls = Object.fromEntries(
  process.argv
    .slice(2)
    .map((url) => [url.split(':')[0], url])
    .reverse(),
);

/** The class of the store, and its client. */
const clients = {
  async redis() {
    const client = redis.createClient({ url: urls.redis });
    await client.connect();
    return [RedisStore, client];
  },
  ioredis: () => [IoredisStore, new Ioredis(urls.redis)],
  iovalkey: () => [IoredisStore, new Iovalkey(urls.redis)],
  async glide() {
    const addresses = [{ host: '127.0.0.1', port: Number(new URL(urls.redis).port) }];
    const timeouts = {
      requestTimeout: 20_000,
      advancedConfiguration: { connectionTimeout: 10_000 },
    };
    return [GlideStore, await GlideClient.createClient({ addresses, ...timeouts })];
  },
  'memcache-client': () => [
    MemcacheStore,
    new MemcacheClient({ server: new URL(urls.memcache).host }),
  ],
  pg: () => [PostgresStore, new pg.Pool({ connectionString: urls.postgres })],
  postgres: () => [PostgresStore, postgres(urls.postgres)],
  mysql2: () => [MysqlStore, mysql2.createPool(urls.mysql)],
  mariadb: () => [MysqlStore, mariadb.createPool(urls.mysql.replace('mysql', 'mariadb'))],
  mongodb: () => [MongoStore, new MongoClient(urls.mongodb).db().collection('dlock_locks')],
  async mongoose() {
    const connection = await mongoose.createConnection(urls.mongodb).asPromise();
    return [MongoStore, connection.collection('dlock_locks')];
  },
  dynamodb() {
    const endpoint = new URL(urls.dynamodb).searchParams.get('endpoint');
    return [DynamoStore, new DynamoDB({ region: 'local', endpoint })];
  },
};

for (const [name, open] of Object.entries(clients)) {
  const [Store, client] = await open();
  await useByTwo(new Store(client, { timeout: '20s' }), new Store(client, { timeout: '20s' }));
  console.log(name);
}
process.exit();
