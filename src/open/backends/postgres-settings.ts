/** Reads the `PG*` variables and the TLS parameters of a `postgres://` URL, as psql does. */
import { type ConnectionOptions, checkServerIdentity, type SecureVersion } from 'node:tls';
import { UsageError } from '../errors.js';
import { tlsFiles } from '../tls.js';
import { checkChoices, type StoreUrl } from '../url.js';

type Parameters = StoreUrl['parameters'];

/** The variables that stand in for parameters. pg itself reads PGPASSWORD, PGPASSFILE, PGDATABASE and PGAPPNAME. */
const variables = {
  channel_binding: 'PGCHANNELBINDING',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  options: 'PGOPTIONS',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslmode: 'PGSSLMODE',
  sslnegotiation: 'PGSSLNEGOTIATION',
  sslrootcert: 'PGSSLROOTCERT',
};

/** From the weakest to the strictest. `no-verify` is an addition of pg. */
const modes = ['disable', 'allow', 'prefer', 'no-verify', 'require', 'verify-ca', 'verify-full'];

const choices = {
  channel_binding: ['disable', 'prefer', 'require'],
  ssl: ['true', '1', 'false', '0', ...modes],
  ssl_min_protocol_version: ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'],
  sslaccept: ['strict', 'accept_invalid_certs'],
  sslmode: modes,
  sslnegotiation: ['postgres', 'direct'],
};

/** Adds the variables to the parameters of the URL, which take precedence. @throws UsageError. */
export function withVariables(url: StoreUrl): StoreUrl {
  const { env } = process;
  refuseVariables(url);
  const defaults = Object.entries(variables).map(([name, key]) => [name, env[key] || undefined]);
  const parameters = { ...Object.fromEntries(defaults), ...url.parameters };
  if (env.PGREQUIRESSL === '1') parameters.sslmode ??= 'require';
  checkChoices(parameters, choices, (name) =>
    name in url.parameters ? `the ${name} of a postgres:// URL` : Object(variables)[name],
  );
  return { ...url, parameters };
}

/** Refuses the variables that ask for a protection that pg does not have. */
function refuseVariables({ parameters, skipped }: StoreUrl): void {
  const { env } = process;
  const unsupported = ['PGSSLCRL', 'PGSSLCRLDIR', 'PGREQUIREAUTH', 'PGREQUIREPEER'];
  const needsGss = env.PGGSSENCMODE === 'require' && !skipped.includes('gssencmode');
  const refused = needsGss ? 'PGGSSENCMODE' : unsupported.find((name) => env[name]);
  if (refused) throw new UsageError(`dlock cannot honour the variable ${refused}; unset it`);
  if (env.PGSERVICE && parameters.sslmode === undefined) {
    throw new UsageError(
      'dlock does not read the settings of PGSERVICE, which may require TLS; name an sslmode in the URL',
    );
  }
}

/** If parameters disagree, the strictest counts. `ssl` is from pg and postgres.js, `sslaccept` from Prisma. */
function modeOf({ sslmode, ssl, sslaccept, sslrootcert, sslnegotiation }: Parameters): string {
  const isRequired = ssl === 'true' || ssl === '1' || sslnegotiation === 'direct';
  const requested = [sslmode, ssl, isRequired && sslmode !== 'no-verify' && 'require'];
  const mode = modes.findLast((each) => requested.includes(each)) ?? 'prefer';
  const isStrict = sslaccept === 'strict' || sslrootcert === 'system';
  return isStrict && mode !== 'disable' ? 'verify-full' : mode;
}

/**
 * Whether pg would check the certificate and the host name. Unlike psql, it does so whenever TLS is asked for, unless the
 * URL turns that off. This follows pg's order of precedence, so it needs the URL without the variables. Prisma's way to
 * turn it off counts, too.
 */
export function isVerifiedByPg({ address, parameters }: StoreUrl): boolean {
  const { sslmode, ssl, sslrootcert, sslcert, sslkey, sslaccept, uselibpqcompat } = parameters;
  if ('path' in address || sslaccept === 'accept_invalid_certs') return false;
  const unverified = ['disable', 'no-verify'];
  if (sslmode || sslrootcert || sslcert || sslkey) {
    const asInPsql = uselibpqcompat === 'true' ? ['prefer', 'require', 'verify-ca'] : [];
    return ![...unverified, ...asInPsql].includes(`${sslmode}`);
  }
  if (ssl) return ![...unverified, 'false', '0'].includes(ssl);
  const isAskedFor = /^(prefer|require|verify)/.test(process.env.PGSSLMODE ?? '');
  return isAskedFor || parameters.sslnegotiation === 'direct';
}

/** False means without TLS. */
export type Ssl = ConnectionOptions | false;

/**
 * Returns a function that reads the certificates, and returns the TLS options to try, in the order of psql. A socket
 * never uses TLS.
 *
 * @throws UsageError; the returned function throws an UnusableStore.
 */
export function tlsOptionsOf({ address, parameters }: StoreUrl): () => Ssl[] {
  const mode = modeOf(parameters);
  const { sslrootcert, ssl_min_protocol_version: version } = parameters;
  const authority = sslrootcert === 'system' ? undefined : sslrootcert;
  const read = tlsFiles({ ...parameters, authority }, ['authority', 'sslcert', 'sslkey']);
  if ('path' in address || mode === 'disable') return () => [false];
  const options: ConnectionOptions = {
    // In libpq, `require` with an authority is `verify-ca`.
    rejectUnauthorized: /^verify/.test(mode) || (mode === 'require' && authority !== undefined),
    // Before 8.23.1, pg checks the certificate of a server with an IP address as if its name were localhost.
    checkServerIdentity: (_, certificate) =>
      mode === 'verify-full' ? checkServerIdentity(address.host, certificate) : undefined,
    ...(version && { minVersion: version as SecureVersion }),
  };
  return () => {
    const ssl = { ...read(), ...options };
    if (mode === 'allow') return [false, ssl];
    return mode === 'prefer' ? [ssl, false] : [ssl];
  };
}
