/** Chooses how to read the settings of a store. */
import { internalsOf } from '../../base/internals.js';
import type { ServerAccess } from '../../stores/shared/server-access.js';
import { finding, unread } from '../findings.js';
import type { Subject } from '../subject.js';
import { readDynamo } from './dynamodb.js';
import { readEtcd } from './etcd.js';
import { readDirectory } from './file.js';
import { readMemcached } from './memcached.js';
import { readMongo } from './mongodb.js';
import { isMysqlReplica, readMysql } from './mysql.js';
import { isPostgresReplica, readPostgres } from './postgres.js';
import type { Reading } from './reading.js';
import { isRedisReplica, readRedis } from './redis.js';

/** @throws StoreError if the server does not answer, and the client's error if it refuses. */
export async function readServer(
  server: ServerAccess | undefined,
  subject: Subject,
): Promise<Reading> {
  switch (server?.kind) {
    case 'redis':
      return readRedis(server, subject);
    case 'postgres':
      return readPostgres(server, subject);
    case 'mysql':
      return readMysql(server, subject);
    case 'mongodb':
      return readMongo(server, subject);
    case 'dynamodb':
      return readDynamo(server, subject);
    case 'etcd':
      return readEtcd(server, subject);
    case 'memcached':
      return readMemcached(server, subject);
    case 'file':
      return subject.answer(readDirectory(server));
    default:
      return internalsOf(subject.store).isInMemory ? inMemory() : custom();
  }
}

/** Asks only the kinds of servers whose replicas can accept writes. The others refuse the trial lock. */
export async function isReplica(
  server: ServerAccess | undefined,
  subject: Subject,
): Promise<boolean> {
  if (server?.kind === 'redis') return isRedisReplica(server, subject);
  if (server?.kind === 'postgres') return isPostgresReplica(server, subject);
  return server?.kind === 'mysql' && isMysqlReplica(server, subject);
}

function inMemory(): Reading {
  const message =
    'These locks exclude only callers in this process. For several processes, choose another store.';
  return {
    location: `the memory of process ${process.pid}`,
    findings: [finding('one-process', message)],
    reachesOneServer: true,
  };
}

function custom(): Reading {
  const remedy =
    'If it wraps a store of Dlock, check that one, too. Otherwise test it with dlock-js/testing.';
  return {
    location: 'a custom store',
    findings: [unread('the settings or the servers', 'this is a custom store', remedy)],
    reachesOneServer: true,
  };
}
