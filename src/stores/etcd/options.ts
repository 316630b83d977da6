/** Checks the endpoints and options of an EtcdStore. No message contains a password. */
import { checkOptions, requirements } from '../../base/arguments/arguments.js';
import type { WithDurations } from '../../base/arguments/duration.js';
import { checkLength } from '../../base/arguments/lengths.js';
import { shown } from '../../base/errors/shown.js';
import { type KeyedStoreOptions, readOptions } from '../shared/options.js';
import type { Credentials } from './login.js';
import type { EtcdTls } from './transport.js';

/** The options of an `EtcdStore`. `prefix` must be well-formed Unicode, without lone surrogates. */
export interface EtcdStoreOptions extends KeyedStoreOptions {
  /** The user, if etcd requires authentication. Needs `password`. */
  user?: string | undefined;
  /** The password of `user`. */
  password?: string | undefined;
  /** For endpoints with `https:`, such as a private certificate authority or a client certificate. */
  tls?: EtcdTls | undefined;
}

/** The longest lease of etcd, in milliseconds. */
export const maxTtl = 9_000_000_000_000;

const store = 'EtcdStore';
const own = ['user', 'password', 'tls'];
const prefixes = { allowed: /^\P{Cs}*$/u, rule: 'be well-formed' };
const tlsOptions = ['ca', 'cert', 'key', 'passphrase', 'servername'];

/** @throws TypeError or RangeError for invalid options. */
export function readEtcdOptions(options: WithDurations<EtcdStoreOptions> = {}) {
  const common = readOptions(store, options, { maxTtl, prefix: prefixes, others: own });
  const { user, password, tls = {} } = options;
  const must = requirements(store);
  const isUser = user === undefined || (typeof user === 'string' && user !== '');
  must(TypeError, isUser, 'user', 'be a name', user);
  const isPassword = password === undefined || typeof password === 'string';
  must(TypeError, isPassword, 'password', 'be a string', typeof password);
  const isWhole = (user === undefined) === (password === undefined);
  must(TypeError, isWhole, 'user and password', 'be given together', user);
  must(TypeError, typeof tls === 'object' && tls !== null, 'tls', 'be an object', tls);
  checkOptions(`tls of ${store}`, tls, tlsOptions);
  const isKnown = user !== undefined && password !== undefined;
  const credentials: Credentials | undefined = isKnown ? { user, password } : undefined;
  return { ...common, tls, credentials };
}

/** @throws TypeError for invalid URLs, and for URLs with more than scheme, host and port. */
export function readEndpoints(endpoints: string | readonly string[]): readonly string[] {
  const urls = typeof endpoints === 'string' ? [endpoints] : endpoints;
  if (!Array.isArray(urls) || urls.length === 0) {
    throw new TypeError(`${store} needs one URL or a list of them, not ${shown(endpoints)}`);
  }
  const origins = urls.map(originOf);
  const isOneKind = new Set(origins.map((origin) => origin.split(':')[0])).size === 1;
  if (!isOneKind) throw new TypeError(`The endpoints of ${store} must be all http: or all https:`);
  return origins;
}

function originOf(endpoint: unknown): string {
  checkLength(`An endpoint of ${store}`, `${endpoint}`);
  const { protocol = '', origin = '', href } = URL.parse(`${endpoint}`) ?? {};
  if (/^https?:$/.test(protocol) && href === `${origin}/`) return origin;
  // A URL with a user may contain a password, so the message does not show it.
  const given = `${endpoint}`.includes('@') ? 'one with a user' : shown(endpoint);
  throw new TypeError(
    `An endpoint of ${store} must be a URL such as http://127.0.0.1:2379, not ${given}`,
  );
}
