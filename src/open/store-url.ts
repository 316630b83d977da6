/** Reads the value of `--store`: the URL of a store, or a list of them. Also finds the secrets in it. */
import { join } from 'node:path';
import { shown } from '../base/shown.js';
import type { Place } from './backend.js';
import { dynamodb } from './backends/dynamodb.js';
import { etcd } from './backends/etcd.js';
import { placeInDirectory, readDirectory } from './backends/file.js';
import { memcached } from './backends/memcached.js';
import { mongodb } from './backends/mongodb.js';
import { mysql } from './backends/mysql.js';
import { postgres } from './backends/postgres.js';
import { redis } from './backends/redis.js';
import { UsageError } from './errors.js';
import { hostsAndPorts, identityOfFile, identityOfHost } from './hosts.js';
import { readUrl, type Scheme, type StoreUrl } from './url.js';

const backends = [redis, postgres, mysql, mongodb, dynamodb, etcd, memcached];
const schemes = backends.flatMap((backend) =>
  backend.schemes.map((scheme) => ({ backend, scheme })),
);

/**
 * @param list one URL, or several with commas between them.
 * @throws UsageError, whose message contains no password.
 */
export function placesOf(list: string): Place[] {
  return urlsOf(list).map(placeOf);
}

function placeOf(text: string): Place {
  const [, name = ''] = /^([a-z+]+):/i.exec(text) ?? [];
  if (/^file$/i.test(name)) return placeInDirectory(readDirectory(text));
  const known = schemes.find(({ scheme }) => scheme.names.includes(name.toLowerCase()));
  if (!known) throw unknownScheme(text);
  const { backend, scheme } = known;
  const url = readUrl(text, scheme);
  return {
    name: nameOf(url, scheme),
    skipped: url.skipped,
    identities: () => identitiesOf(url, scheme),
    canShare: backend.canShare,
    load: (options) => backend.load(url, options),
  };
}

function nameOf({ scheme, hosts, path, parameters }: StoreUrl, { isPortless }: Scheme): string {
  const query = Object.entries(parameters).map((pair) => pair.join('='));
  const servers = isPortless ? hosts[0]?.host : hostsAndPorts(hosts);
  const server = `${scheme}://${servers}${path && `/${path}`}`;
  return query.length > 0 ? `${server}?${query.join('&')}` : server;
}

function identitiesOf({ hosts, address, path, parameters }: StoreUrl, scheme: Scheme): string[] {
  if ('path' in address) {
    // The path of a PostgreSQL socket is a directory, in which each server has its port.
    return [identityOfFile(join(address.path, parameters.port ?? `${scheme.port ?? ''}`))];
  }
  return hosts.map((host) => `${scheme.hasSentinels ? `${path}@` : ''}${identityOfHost(host)}`);
}

function unknownScheme(text: string): UsageError {
  const names = schemes.map(({ scheme }) => `${scheme.names[0]}://`);
  // Only shows a text that looks like a scheme: without one, the URL may begin with a password.
  const [, beginning] = /^([\w+.-]{1,40}:)\/\//.exec(text) ?? [];
  const found = beginning === undefined ? 'it has no scheme' : `it begins with ${shown(beginning)}`;
  return new UsageError(
    `the URL of the store must begin with ${names.join(', ')} or, for a directory, file:///; ${found}`,
  );
}

/** Splits only at commas before a scheme, since passwords and lists of hosts can contain commas too. */
function urlsOf(list: string): string[] {
  return list.split(/,\s*(?=[a-z][a-z+]*:\/\/|file:\/)/i);
}

/**
 * The texts that no message may show: URLs with a password, and the passwords, both as written in the URL and
 * decoded.
 */
export function secretsOf(list: string): string[] {
  return [list, ...urlsOf(list)].flatMap(secretsOfOne);
}

function secretsOfOne(url: string): string[] {
  // Without a colon before the @, there is a user and no password.
  const [, credentials, password] = /^[a-z+]*:\/*([^:]*:(.*))@/is.exec(url) ?? [];
  if (!password) return [];
  // Hiding a very short password would change ordinary words, and show where it occurs.
  const passwords = [password, decodedIfPossible(password)].filter(({ length }) => length > 3);
  return [url, `${credentials}@`, ...passwords];
}

function decodedIfPossible(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
