/** Redis and Valkey: a server, a cluster, or a server that sentinels monitor. */
import type { RedisClient } from '../../stores/redis/index.js';
import type { Backend } from '../backend.js';
import { loadClient, tooOld } from '../client.js';
import { UsageError } from '../errors.js';
import { tlsFiles } from '../tls.js';
import type { Scheme } from '../url.js';
import { openRedis } from './redis-clients.js';

const files = ['cacert', 'cert', 'key'] as const;

const server: Scheme = {
  names: ['redis', 'valkey'],
  form: 'redis://[[user]:password@]host[:port][/database]',
  port: 6_379,
  path: /^\d*$/,
  skipped: 'family protocol socket_timeout timeout',
  refused: {
    cacert: 'it is for TLS; begin the URL with rediss://',
    db: 'write the database after the host, as in redis://host/1',
    ssl_cert_reqs: 'certificates are always checked; name their authority in cacert',
  },
};

const cluster: Scheme = {
  names: ['redis+cluster', 'valkey+cluster'],
  form: 'redis+cluster://[[user]:password@]host[:port][,host[:port]...]',
  port: 6_379,
  isList: true,
  // A cluster has only database 0.
  path: /^0?$/,
};

const schemes: readonly Scheme[] = [
  server,
  {
    ...server,
    names: ['rediss', 'valkeys'],
    form: 'rediss://[[user]:password@]host[:port][/database][?cacert=FILE&cert=FILE&key=FILE]',
    honoured: files.join(' '),
    refused: { ...server.refused, cacert: undefined },
  },
  {
    names: ['redis+unix', 'valkey+unix'],
    form: 'redis+unix://[[user]:password@]/path[?db=database]',
    path: /./,
    honoured: 'db',
  },
  cluster,
  {
    ...cluster,
    names: ['rediss+cluster', 'valkeys+cluster'],
    form: 'rediss+cluster://[[user]:password@]host[:port][,host[:port]...][?cacert=FILE&cert=FILE&key=FILE]',
    honoured: files.join(' '),
  },
  {
    names: ['redis+sentinel', 'valkey+sentinel'],
    form: 'redis+sentinel://[[user]:password@]host[:port][,host[:port]...]/master',
    port: 26_379,
    isList: true,
    hasSentinels: true,
    path: /^[^/]+$/,
  },
];

export const redis: Backend = {
  schemes,
  async load(url, { prefix, ttl, timeout, owner }) {
    const { parameters } = url;
    if (/\D/.test(parameters.db ?? '')) {
      throw new UsageError('the db in the URL of a socket of Redis is a number');
    }
    const tls = tlsFiles(parameters, files);
    const { RedisStore } = await import('../../stores/redis/index.js');
    const storeOver = (client: RedisClient) =>
      new RedisStore(client, { prefix, ttl, timeout, owner });
    const library = await loadClient('redis');
    if (!library.createCluster) throw tooOld('redis', '4');
    if (url.scheme === 'redis+sentinel' && !library.createSentinel) throw tooOld('redis', '5');
    return {
      template: storeOver(library.createClient()),
      connect: () => openRedis(library, { ...url, tls }, storeOver),
    };
  },
};
