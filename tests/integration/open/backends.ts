/** A real server of each kind, behind proxies. */
import { chmodSync, copyFileSync, readFileSync } from 'node:fs';
import { register } from 'node:module';
import { dirname } from 'node:path';
import { createSecureContext } from 'node:tls';
import { createConnection } from 'mysql2/promise';
import { eventually } from '../../../src/testing/fixture.js';
import { startCluster } from '../../support/servers/cluster.js';
import { startDynamodb } from '../../support/servers/dynamodb.js';
import { startMongodb } from '../../support/servers/mongodb.js';
import { ask } from '../../support/servers/ports.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startSentinel } from '../../support/servers/sentinel.js';
import { selfSigned } from '../../support/servers/tls.js';
import { startEtcd, startMemcached, startMysql, startRedis } from '../../support/servers.js';
import { admitSentinels, agreeToTls, type Route, startRoute } from './route.js';

export interface Backend {
  /** Leads through the first of the routes. */
  readonly url: string;
  /** Every connection of a store goes through one of these. */
  readonly routes: readonly [Route, ...Route[]];
  /** The URL for TLS, by the name localhost. It trusts the authority in this file. */
  secureUrl?(authority: string): string;
  /** Gives the server this certificate. Default: the routes use it. */
  present?(files: Files): Promise<void>;
  /** For a server whose helper would otherwise keep the process alive. */
  stop?(): PromiseLike<void>;
}

export type Files = Awaited<ReturnType<typeof selfSigned>>['files'];

/** Makes new connections to a backend use TLS with this certificate. */
export async function present({ routes, present }: Backend, files: Files): Promise<void> {
  if (present) return present(files);
  const [cert, key] = [readFileSync(files.certificate), readFileSync(files.key)];
  for (const route of routes) route.secure(createSecureContext({ cert, key }));
}

function redisBackend(kind: string, routes: Backend['routes'], path = ''): Backend {
  const [{ port }] = routes;
  return {
    routes,
    url: `redis${kind}://127.0.0.1:${port}${path}`,
    secureUrl: (authority) => `rediss${kind}://localhost:${port}${path}?cacert=${authority}`,
  };
}

/** The SDK of AWS is installed for the tests only, where an import in `src/` does not look. */
export function findSdkFromSources(): void {
  const hook = `export const resolve = (name, context, next) =>
    next(name, name === '@aws-sdk/client-dynamodb' ? { ...context, parentURL: ${JSON.stringify(import.meta.url)} } : context)`;
  register(`data:text/javascript,${encodeURIComponent(hook)}`);
}

export const starts = {
  async Redis() {
    return redisBackend('', [await startRoute((await startRedis()).port)]);
  },

  /** Three masters with a replica each. The nodes announce their proxies, by IP address. */
  async 'Redis Cluster'() {
    const { nodes } = await startCluster();
    const routes = await Promise.all(nodes.map(({ port }) => startRoute(port)));
    for (const { target, port } of routes) {
      await ask(target, `CONFIG SET cluster-announce-port ${port}`, 30_000);
    }
    for (const { target } of routes) {
      const knowsProxies = async () => {
        const known = await ask(target, 'CLUSTER NODES');
        return routes.every(({ port }) => known?.includes(`:${port}@`));
      };
      await eventually('the nodes know the proxies', knowsProxies, 120_000);
    }
    return redisBackend('+cluster', routes as [Route, ...Route[]]);
  },

  /** Two sentinels, of which the URL names one. */
  async 'Redis Sentinel'() {
    const master = await startRoute((await startRedis([], { onHost: true })).port, admitSentinels);
    const watch = `sentinel monitor main 127.0.0.1 ${master.port} 2\nsentinel down-after-milliseconds main 600000`;
    const [{ port }] = await Promise.all([startSentinel(watch), startSentinel(watch)]);
    const knowsOther = async () => /sentinels=2/.test(`${await ask(port, 'INFO sentinel')}`);
    await eventually('the sentinels know each other', knowsOther, 60_000);
    return redisBackend('+sentinel', [await startRoute(port), master], '/main');
  },

  async PostgreSQL() {
    const route = await startRoute((await startPostgres()).port, agreeToTls);
    const at = (host: string) => `postgres://postgres@${host}:${route.port}/postgres`;
    return {
      routes: [route],
      url: at('127.0.0.1'),
      secureUrl: (authority) => `${at('localhost')}?sslmode=verify-full&sslrootcert=${authority}`,
    };
  },

  /** Its handshake begins in the middle of the login, so the server itself has to do it. */
  async MySQL() {
    const { files: own } = await selfSigned();
    chmodSync(dirname(own.key), 0o755);
    const server = await startMysql([`--ssl-cert=${own.certificate}`, `--ssl-key=${own.key}`], {
      onHost: true,
    });
    const route = await startRoute(server.port);
    const at = (host: string) => `mysql://root@${host}:${route.port}/mysql`;
    return {
      routes: [route],
      url: at('127.0.0.1'),
      secureUrl: (authority) => `${at('localhost')}?ssl-mode=VERIFY_IDENTITY&ssl-ca=${authority}`,
      async present(files) {
        for (const kind of ['certificate', 'key'] as const) copyFileSync(files[kind], own[kind]);
        await using admin = await createConnection(server.url);
        const [version] = await admin.query('SELECT VERSION()');
        await admin.query(
          /MariaDB/.test(JSON.stringify(version)) ? 'FLUSH SSL' : 'ALTER INSTANCE RELOAD TLS',
        );
      },
    };
  },

  async MongoDB() {
    const replicaSet = await startMongodb();
    const route = await startRoute(Number(replicaSet.members[0]?.port));
    const at = (host: string) => `mongodb://${host}:${route.port}/dlock?directConnection=true`;
    return {
      routes: [route],
      url: at('127.0.0.1'),
      secureUrl: (authority) => `${at('localhost')}&tlsCAFile=${authority}`,
      stop: () => replicaSet[Symbol.asyncDispose](),
    };
  },

  async etcd() {
    const route = await startRoute((await startEtcd()).port);
    return {
      routes: [route],
      url: `etcd://127.0.0.1:${route.port}`,
      secureUrl: (authority) => `etcds://localhost:${route.port}?cacert=${authority}`,
    };
  },

  async Memcached() {
    const route = await startRoute((await startMemcached()).port);
    return { routes: [route], url: `memcache://127.0.0.1:${route.port}` };
  },

  async DynamoDB() {
    findSdkFromSources();
    Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'none', AWS_SECRET_ACCESS_KEY: 'none' });
    const { port, url } = await startDynamodb();
    const route = await startRoute(port);
    return { routes: [route], url: url.replace(`:${port}`, `:${route.port}`) };
  },
} satisfies Record<string, () => Promise<Backend>>;

export type BackendName = keyof typeof starts;
