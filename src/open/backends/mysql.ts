/** MySQL and MariaDB, through mysql2. */
import { isIP } from 'node:net';
import type { SslOptions } from 'mysql2/promise';
import type { Backend, OpenStore } from '../backend.js';
import { loadClient, notConnected } from '../client.js';
import { UsageError } from '../errors.js';
import { tlsFiles } from '../tls.js';
import type { Scheme, StoreUrl } from '../url.js';
import { listedUser } from '../user.js';
import { connectionLimit, connectTimeoutOf, openDatabase } from './sql.js';

const files = ['ssl-ca', 'ssl-cert', 'ssl-key'] as const;

/** Knows the parameters of `mysql`, and those that hosting providers and other clients add to a `DATABASE_URL`. */
const scheme: Scheme = {
  names: ['mysql', 'mariadb'],
  form: 'mysql://[user[:password]@]host[:port]/database, or mysql:///database?socket=/path for a socket',
  port: 3_306,
  path: /^[^/]+$/,
  socket: 'socket',
  honoured: `table socket ssl-mode ${files.join(' ')} ssl sslaccept connect_timeout`,
  skipped: `allowPublicKeyRetrieval characterEncoding charset collation connection_limit encoding parseTime pool
    pool_timeout reconnect serverTimezone socket_timeout statement_cache_size timezone useUnicode`,
  refused: {
    'ssl=false': 'write ssl-mode=DISABLED',
    sslMode: 'write it as ssl-mode',
    sslcert: 'name the authority in ssl-ca',
    sslmode: 'write it as ssl-mode',
    tls: 'name an ssl-mode',
    useSSL: 'name an ssl-mode',
  },
};

export const mysql: Backend = {
  schemes: [scheme],
  canShare: false,
  async load(url, { prefix }) {
    const { table, connect_timeout } = url.parameters;
    const readTlsOptions = tlsOptionsOf(url);
    const connectTimeout = connectTimeoutOf(connect_timeout);
    if (prefix !== undefined) {
      throw new UsageError(
        '--prefix is not for MySQL; to keep locks apart, name another table with ?table=',
      );
    }
    const module = await import('../../stores/mysql/index.js');
    // Checks the options before there is a connection.
    new module.MysqlStore(notConnected, { table });
    const library = await loadClient('mysql2', () => import('mysql2/promise'));
    return () => openMysql(module, library, url, readTlsOptions(), connectTimeout);
  },
};

/** The values of `--ssl-mode` of `mysql`. */
const modes = ['DISABLED', 'PREFERRED', 'REQUIRED', 'VERIFY_CA', 'VERIFY_IDENTITY'];

/** @param parameters `ssl` is an option of mysql2, in JSON; `sslaccept` is an option of Prisma. */
function modeOf(parameters: StoreUrl['parameters']): string {
  const { ssl, sslaccept } = parameters;
  if (
    sslaccept === 'strict' ||
    (ssl?.startsWith('{') && !/"rejectUnauthorized":\s*false/.test(ssl))
  ) {
    return 'VERIFY_IDENTITY';
  }
  const defaultMode = parameters['ssl-ca'] !== undefined ? 'VERIFY_CA' : 'PREFERRED';
  const mode = parameters['ssl-mode'] ?? (ssl || sslaccept ? 'REQUIRED' : defaultMode);
  if (modes.includes(mode)) return mode;
  throw new UsageError(`the ssl-mode of a mysql:// URL is one of ${modes.join(', ')}`);
}

/**
 * Returns a function that reads the certificates, and returns the TLS options to try, in the order of `mysql`.
 * Undefined means without TLS.
 *
 * @throws UsageError; the returned function throws an UnusableStore.
 */
function tlsOptionsOf({ address, parameters }: StoreUrl): () => (SslOptions | undefined)[] {
  const mode = modeOf(parameters);
  const read = tlsFiles(parameters, files);
  if (mode === 'VERIFY_IDENTITY' && 'host' in address && isIP(address.host)) {
    throw new UsageError(
      'mysql2 cannot check the certificate of an IP address; write the name of the server in its URL, or ssl-mode=VERIFY_CA',
    );
  }
  return () => {
    if (mode === 'DISABLED') return [undefined];
    const ssl = {
      ...read(),
      rejectUnauthorized: mode.startsWith('VERIFY'),
      verifyIdentity: mode === 'VERIFY_IDENTITY',
    } as SslOptions;
    if (mode !== 'PREFERRED') return [ssl];
    return 'path' in address ? [undefined] : [ssl, undefined];
  };
}

const noSuchTable = 1146;
const noTls = 'HANDSHAKE_NO_SSL_SUPPORT';

function openMysql(
  { MysqlStore, schema }: typeof import('../../stores/mysql/index.js'),
  { createPool }: typeof import('mysql2/promise'),
  { address, path: database, credentials, parameters }: StoreUrl,
  tlsOptions: readonly (SslOptions | undefined)[],
  connectTimeout: number,
): Promise<OpenStore> {
  const { table } = parameters;
  const { username: user = listedUser()?.username, password } = credentials;
  return openDatabase(tlsOptions, connectTimeout, (ssl) => {
    const pool = createPool({
      ...('path' in address ? { socketPath: address.path } : address),
      ...(user !== undefined && { user }),
      ...(password !== undefined && { password }),
      ...(ssl && { ssl }),
      database,
      connectionLimit,
      connectTimeout,
    });
    return {
      store: new MysqlStore(pool, { table }),
      createTable: schema(table),
      isTableMissing: (error) => (error as { errno?: unknown }).errno === noSuchTable,
      isTlsMismatch: (error) => (error as { code?: unknown }).code === noTls,
      run: (statement) => pool.query(statement),
      end: () => pool.end(),
    };
  });
}
