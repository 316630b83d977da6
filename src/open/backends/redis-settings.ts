/** Reads what the URL of a Redis says about TLS, the login and the database. */
import { isIP } from 'node:net';
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import type { Advice } from '../advice.js';
import { UsageError } from '../errors.js';
import { tlsFiles } from '../tls.js';
import { type Credentials, checkChoices, type StoreUrl } from '../url.js';

/** The parameters that name the certificate files. */
export const files = ['cacert', 'cert', 'key'] as const;

/** The parameters by which other tools turn the check of the certificate on or off, and their values in lower case. */
const checks: Readonly<Record<string, { on: readonly string[]; off: readonly string[] }>> = {
  // redis-py and Celery. For a client, `optional` is the same as `required`.
  ssl_cert_reqs: {
    on: ['required', 'cert_required', 'optional', 'cert_optional'],
    off: ['none', 'cert_none'],
  },
  ssl_check_hostname: { on: ['true'], off: [] },
  // Node.js, go-redis, Lettuce and redis-cli.
  rejectUnauthorized: { on: ['true'], off: ['false'] },
  skip_verify: { on: ['false'], off: ['true'] },
  verifyPeer: { on: ['full'], off: ['none'] },
  insecure: { on: ['false'], off: ['true'] },
};

/** The parameters of URLs with TLS, separated by spaces. `ssl` and `tls` only repeat what the scheme says. */
export const tlsParameters = [...files, ...Object.keys(checks), 'ssl', 'tls'].join(' ');

/** The options of `tls.connect` for a node. They are empty without TLS. */
export type TlsOf = (host: string) => ConnectionOptions & { tls?: true };

/**
 * @returns a function that reads the certificate files. It throws an UnusableStore if it cannot.
 * @throws UsageError.
 */
export function tlsOf(url: StoreUrl): () => TlsOf {
  if (!isSecure(url)) return () => () => ({});
  const read = tlsFiles(url.parameters, files);
  const rejectUnauthorized = isChecked(url) ? {} : { rejectUnauthorized: false };
  const named = url.hosts.map(({ host }) => host);
  return () => {
    const contents = read();
    return (host) => {
      // Hosted clusters announce their nodes by IP address, and have one certificate, for the name in the URL.
      const names = [host, ...named];
      const servername = names.find((name) => !isIP(name));
      return {
        tls: true,
        ...contents,
        ...rejectUnauthorized,
        ...(servername && { servername }),
        checkServerIdentity(_, certificate) {
          const mismatches = names.map((name) => checkServerIdentity(name, certificate));
          return mismatches.every(Boolean) ? mismatches[0] : undefined;
        },
      };
    };
  };
}

/** Whether to check the server's certificate. If parameters disagree, it is checked. */
function isChecked({ scheme, parameters }: StoreUrl): boolean {
  const values = Object.fromEntries(
    Object.entries(parameters).map(([name, value]) => [name, value?.toLowerCase()]),
  );
  const choices = Object.entries(checks).map(([name, { on, off }]) => [name, [...on, ...off]]);
  const all = { ...Object.fromEntries(choices), ssl: ['true'], tls: ['true'] };
  checkChoices(values, all, (name) => `the ${name} of a ${scheme}:// URL`);
  const given = Object.entries(checks).filter(([name]) => name in values);
  return given.length === 0 || given.some(([name, { on }]) => on.includes(`${values[name]}`));
}

function isSecure({ scheme }: StoreUrl): boolean {
  return scheme.startsWith('rediss');
}

/**
 * The logins to try. A single word before the `@` is a password for redis-cli, but for node-redis it is a user who
 * needs no password.
 */
export function loginsOf({ credentials }: StoreUrl): readonly Credentials[] {
  const { username, password } = credentials;
  if (!username || password) return [credentials];
  // node-redis logs in only if it has a password. The server takes any password for a user who needs none.
  return [{ password: username }, { username, password: 'none' }];
}

/** The `RESP` option of node-redis. Version 2 of the protocol needs no HELLO, which node-redis 6 sends otherwise. */
export function protocolOf({ parameters }: StoreUrl): { RESP?: 2 } {
  return parameters.protocol === '2' ? { RESP: 2 } : {};
}

/** @throws UsageError. */
export function databaseOf({ scheme, address, segments, parameters }: StoreUrl): number {
  if (!('path' in address)) return Number(segments[scheme.endsWith('+sentinel') ? 1 : 0] ?? 0);
  if (!/\D/.test(parameters.db ?? '')) return Number(parameters.db ?? 0);
  throw new UsageError('the db in the URL of a socket of Redis is a number');
}

export function adviceFor(url: StoreUrl): readonly Advice[] {
  const { scheme, address } = url;
  const sentinels: Advice = [
    /^the sentinel .*(NOAUTH|WRONGPASS)/,
    'give the login of the sentinels in the parameters sentinel_password and sentinel_username',
  ];
  if (isSecure(url)) {
    const plain = scheme.replace('rediss', 'redis');
    return [
      sentinels,
      [
        /self.signed certificate|unable to (verify|get).* certificate|does not match certificate/,
        'name the authority of the certificate with ?cacert=FILE, or accept any certificate with ?ssl_cert_reqs=none, which lets others on the network pose as the server',
      ],
      [/wrong version number/, `this port does not use TLS: begin the URL with ${plain}://`],
    ];
  }
  if ('path' in address) return [];
  const secure = scheme.replace('redis', 'rediss');
  const proxy =
    url.parameters.protocol === '2' ? '' : '; for a proxy such as twemproxy, add ?protocol=2';
  return [
    sentinels,
    [
      /Socket closed unexpectedly|ECONNRESET/,
      `if this port uses TLS, begin the URL with ${secure}://${proxy}`,
    ],
  ];
}
