/**
 * Parses the URLs of servers. All have the form `scheme://user:password@host:port,host:port/path?name=value`. Each
 * scheme says which of these parts it takes.
 */
import { UsageError } from './errors.js';
import type { Host, Socket } from './hosts.js';

export interface Scheme {
  /** The scheme and its aliases, without `://`. Messages and the parsed URL have the first one. */
  readonly names: readonly [string, ...string[]];
  /** The form of the whole URL, for messages. */
  readonly form: string;
  /** The default port. Undefined if the URL has no hosts, and its path is that of a socket. */
  readonly port?: number;
  /** Whether the URL may name several hosts. */
  readonly isList?: boolean;
  /** Whether the URL has no port, since its host is no single server: a DNS name for several, or a region of AWS. */
  readonly isPortless?: boolean;
  /** Whether the hosts are sentinels, and the path names one of the servers that they monitor. */
  readonly hasSentinels?: boolean;
  /** Matches the valid paths, without the leading slash. Default: no path. */
  readonly path?: RegExp;
  /** The parameter that names a socket instead of a host. */
  readonly socket?: string;
  /** The parameters that dlock uses, separated by spaces. */
  readonly honoured?: string;
  /** The parameters that dlock ignores, since they do not matter to a lock. */
  readonly skipped?: string;
  /** The parameters that dlock cannot honour, as `name` or `name=value`, and what to do instead. */
  readonly refused?: Readonly<Record<string, string | undefined>>;
}

export interface Credentials {
  readonly username?: string;
  readonly password?: string;
}

export interface StoreUrl {
  /** The first name of its scheme. */
  readonly scheme: string;
  readonly credentials: Credentials;
  readonly hosts: readonly Host[];
  /** The first host, or the socket that the URL names instead. */
  readonly address: Host | Socket;
  /** The path, without the leading slash. */
  readonly path: string;
  /** The parameters that dlock uses. */
  readonly parameters: Readonly<Record<string, string | undefined>>;
  /** The names of the parameters that dlock ignores. */
  readonly skipped: readonly string[];
}

const grammar =
  /^[a-z+]+:\/\/(?:(?<user>[^:/?#]*)(?::(?<secret>[^/?#]*))?@)?(?<hosts>[^@/?#]*)(?:\/(?<path>[^@?#]*))?(?:\?(?<query>[^@#]*))?#?$/i;

/** @throws UsageError, whose message shows nothing that may be part of a password. */
export function readUrl(url: string, scheme: Scheme): StoreUrl {
  const { names, form, port, isList, isPortless, path: allowed = /^$/, socket } = scheme;
  const malformed = new UsageError(
    `the URL of the store is not of the form ${form}; in a password or a path, @ is written %40, # %23 and ? %3F`,
  );
  const parts = grammar.exec(url)?.groups;
  if (!parts) throw malformed;
  const { user = '', secret = '', hosts: list = '', path = '', query = '' } = parts;
  const read = readParameters(query, scheme);
  const defaultPort = Number(read.parameters.port ?? port ?? 1);
  const hosts = list === '' ? [] : list.split(',').map((host) => readHost(host, defaultPort));
  const mostHosts = port === undefined ? 0 : isList ? Infinity : 1;
  const file = port === undefined ? `/${decoded(path)}` : read.parameters[socket ?? ''];
  const address = file === undefined ? hosts[0] : { path: file };
  const isValid =
    hosts.length <= mostHosts &&
    (file === undefined || file.startsWith('/')) &&
    allowed.test(path) &&
    defaultPort > 0 &&
    !(isPortless && hosts.some((host) => host.port !== port));
  if (!address || !isValid) throw malformed;
  const username = user && { username: decoded(user) };
  const password = secret && { password: decoded(secret) };
  const credentials = { ...username, ...password };
  return { scheme: names[0], credentials, hosts, address, path: decoded(path), ...read };
}

function readHost(text: string, defaultPort: number): Host {
  // The parser of URLs validates the host, and normalises IPv6 addresses.
  const { hostname = '', port = '' } = URL.canParse(`tcp://${text}`)
    ? new URL(`tcp://${text}`)
    : {};
  const host = { host: hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(port || defaultPort) };
  if (hostname !== '' && host.port > 0) return host;
  throw new UsageError(
    'the URL of the store names no valid host and port; in a password, the characters @ : / ? # % must be percent-encoded',
  );
}

function readParameters(
  query: string,
  { names, honoured = '', skipped = '', refused = {} }: Scheme,
): Pick<StoreUrl, 'parameters' | 'skipped'> {
  const known = honoured.split(/\s+/);
  const parameters: Record<string, string> = {};
  const ignored: string[] = [];
  for (const pair of query.split('&').filter(Boolean)) {
    const [, name, value] = /^([\w-]{1,40})=(.+)$/.exec(pair) ?? [];
    if (name === undefined || value === undefined) {
      throw new UsageError(
        'the parameters in the URL of a store are not of the form name=value; in a password, ? is written %3F',
      );
    }
    const [, remedy] = Object.entries(refused).find(([key]) => key === pair || key === name) ?? [];
    if (remedy !== undefined) {
      throw new UsageError(`dlock cannot honour ${name} in ${names[0]}:// URLs: ${remedy}`);
    }
    if (known.includes(name)) parameters[name] = decoded(value);
    else if (skipped.split(/\s+/).includes(name)) ignored.push(name);
    else {
      throw new UsageError(
        `dlock does not know the parameter ${name} of ${names[0]}:// URLs; it knows ${known.join(' ') || 'none'}`,
      );
    }
  }
  return { parameters, skipped: ignored };
}

/** @throws UsageError for an invalid percent-encoding. */
export function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new UsageError(
      'the URL of the store has an invalid percent-encoding; a % in a password or a path is written %25',
    );
  }
}
