/** PostgreSQL, through pg. */
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import type { Backend, KeyOptions, OpenStore } from '../backend.js';
import { loadClient, notConnected } from '../client.js';
import { UsageError } from '../errors.js';
import { tlsFiles } from '../tls.js';
import type { Scheme, StoreUrl } from '../url.js';
import { listedUser } from '../user.js';
import { withChannelBinding } from './channel-binding.js';
import { connectionLimit, connectTimeoutOf, openDatabase } from './sql.js';

const files = ['sslrootcert', 'sslcert', 'sslkey'] as const;

/** Knows the parameters of psql, and those that hosting providers and other clients add to a `DATABASE_URL`. */
const scheme: Scheme = {
  names: ['postgres', 'postgresql'],
  form: 'postgres://[user[:password]@]host[:port][/database], or postgres:///database?host=/directory[&port=number] for a socket',
  port: 5_432,
  path: /^[^/]*$/,
  socket: 'host',
  honoured: `table schema host port sslmode ${files.join(' ')} ssl sslaccept channel_binding connect_timeout application_name options`,
  skipped: `binary_parameters client_encoding connection_limit encoding fallback_application_name gssencmode
    keepalives keepalives_count keepalives_idle keepalives_interval load_balance_hosts pgbouncer pool pool_timeout
    prepared_statements socket_timeout sslcompression sslnegotiation sslsni statement_cache_size supa
    target_session_attrs tcp_user_timeout uselibpqcompat workaround`,
  refused: {
    dbname: 'write the database behind the host, as in postgres://host/database',
    'gssencmode=require': 'it encrypts by TLS alone; name an sslmode',
    hostaddr: 'write the address in place of the host',
    password: 'write it before the host, as in postgres://user:password@host',
    sslcrl: 'revoked certificates are not looked for',
    sslpassword: 'the key in sslkey must not be encrypted',
    'target_session_attrs=read-only': 'a lock has to be written; name the primary',
    'target_session_attrs=standby': 'a lock has to be written; name the primary',
    user: 'write it before the host, as in postgres://user:password@host',
  },
};

export const postgres: Backend = {
  schemes: [scheme],
  async load(url, options) {
    const { table, schema, connect_timeout } = url.parameters;
    const readTlsOptions = tlsOptionsOf(url);
    const connectTimeout = connectTimeoutOf(connect_timeout);
    // `schema` is a parameter of Prisma, which keeps its tables there.
    const isInSchema = schema !== undefined && !table?.includes('.');
    const storeOptions = {
      ...options,
      table: isInSchema ? `${schema}.${table ?? 'dlock_locks'}` : table,
    };
    const module = await import('../../stores/postgres/index.js');
    // Checks the options before there is a connection.
    new module.PostgresStore(notConnected, storeOptions);
    const { default: library } = await loadClient('pg', () => import('pg'));
    return () => openPostgres(module, library, url, storeOptions, readTlsOptions(), connectTimeout);
  },
};

type Ssl = ConnectionOptions | false;

/** The values of `sslmode` in psql; `no-verify` is an addition of pg. */
const modes = ['disable', 'allow', 'prefer', 'require', 'no-verify', 'verify-ca', 'verify-full'];

function modeOf({ sslmode, ssl, sslaccept, sslrootcert }: StoreUrl['parameters']): string {
  const mode = sslmode ?? (ssl === 'true' ? 'require' : 'prefer');
  if (!modes.includes(mode)) {
    throw new UsageError(`the sslmode of a postgres:// URL is one of ${modes.join(', ')}`);
  }
  const isStrict = sslaccept === 'strict' || sslrootcert === 'system';
  return isStrict && mode !== 'disable' ? 'verify-full' : mode;
}

/**
 * Returns a function that reads the certificates, and returns the TLS options to try, in the order of psql. False
 * means without TLS, as always for a socket.
 *
 * @throws UsageError; the returned function throws an UnusableStore.
 */
function tlsOptionsOf({ address, parameters }: StoreUrl): () => Ssl[] {
  const mode = modeOf(parameters);
  const { sslrootcert, ...others } = parameters;
  const authority = sslrootcert === 'system' ? undefined : sslrootcert;
  const read = tlsFiles({ ...others, sslrootcert: authority }, files);
  if ('path' in address || mode === 'disable') return () => [false];
  // In libpq, `require` with an authority is `verify-ca`.
  const rejectUnauthorized =
    /^verify/.test(mode) || (mode === 'require' && authority !== undefined);
  // Before 8.23.1, pg checks the certificate of a server with an IP address as if its name were localhost.
  const check: typeof checkServerIdentity = (_, certificate) =>
    mode === 'verify-full' ? checkServerIdentity(address.host, certificate) : undefined;
  return () => {
    const ssl = { ...read(), rejectUnauthorized, checkServerIdentity: check };
    if (mode === 'allow') return [false, ssl];
    return mode === 'prefer' ? [ssl, false] : [ssl];
  };
}

/** The key of the advisory lock under which processes create the table: an arbitrary number. */
const createTableLock = 7_210_563_984_127;

const noSuchTable = '42P01';
/** No line of `pg_hba.conf` allows this connection. Such a line can require TLS, or forbid it. */
const notAllowed = '28000';

function openPostgres(
  { PostgresStore, schema }: typeof import('../../stores/postgres/index.js'),
  { Pool, Client }: Pick<typeof import('pg'), 'Pool' | 'Client'>,
  { address, hosts, path: database, credentials, parameters }: StoreUrl,
  storeOptions: KeyOptions & { readonly table: string | undefined },
  tlsOptions: readonly Ssl[],
  connectTimeout: number,
): Promise<OpenStore> {
  const { port, application_name, options, channel_binding } = parameters;
  const config = {
    host: 'path' in address ? address.path : address.host,
    port: hosts[0]?.port ?? Number(port ?? scheme.port),
    user: credentials.username ?? process.env.PGUSER ?? listedUser()?.username,
    password: credentials.password,
    ...(database && { database }),
    application_name,
    options,
    max: connectionLimit,
    connectionTimeoutMillis: connectTimeout,
    ...(channel_binding === 'require' && { Client: withChannelBinding(Client) }),
  };
  return openDatabase(tlsOptions, connectTimeout, (ssl) => {
    const pool = new Pool({ ...config, ssl });
    // Errors of idle connections. The pool replaces such a connection by itself.
    pool.on('error', () => {});
    return {
      store: new PostgresStore(pool, storeOptions),
      createTable: schema(storeOptions.table),
      isTableMissing: (error) => codeOf(error) === noSuchTable,
      isTlsMismatch: (error) =>
        codeOf(error) === notAllowed || /does not support SSL/.test((error as Error).message),
      // Both statements run in one transaction. The lock is needed, since concurrent CREATE TABLE statements fail.
      run: (statement) =>
        pool.query(`SELECT pg_advisory_xact_lock(${createTableLock}); ${statement}`),
      end: () => pool.end(),
    };
  });
}

function codeOf(error: unknown): unknown {
  return (error as { code?: unknown } | undefined)?.code;
}
