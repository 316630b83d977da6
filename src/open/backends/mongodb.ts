/** MongoDB: a collection in the database that the URL names. */

import type { MongoClient } from 'mongodb';
import { reasonOf } from '../../base/errors.js';
import { within } from '../../base/time-limit.js';
import type { Backend } from '../backend.js';
import { connectTimeout, loadClient, tooOld, UnusableStore } from '../client.js';
import { UsageError } from '../errors.js';
import { hostsAndPorts } from '../hosts.js';
import { refusePrefix } from '../options.js';
import type { Scheme, StoreUrl } from '../url.js';

const plain: Scheme = {
  names: ['mongodb'],
  form: 'mongodb://[user:password@]host[:port][,host[:port]...][/database]',
  port: 27_017,
  isList: true,
  path: /^[^/]*$/,
  honoured: `collection replicaSet directConnection authSource authMechanism tls ssl tlsCAFile
    tlsCertificateKeyFile`,
  // These tune the application's own queries. They would weaken the locks, starve them, or need further packages.
  skipped: `compressors journal maxPoolSize maxStalenessSeconds minPoolSize readConcernLevel readPreference
    readPreferenceTags socketTimeoutMS w wtimeoutMS`,
  passesOthers: true,
};

const srv: Scheme = {
  ...plain,
  names: ['mongodb+srv'],
  form: 'mongodb+srv://[user:password@]host[/database]',
  isList: false,
  isPortless: true,
};

export const mongodb: Backend = {
  schemes: [plain, srv],
  async load(url, { prefix, ttl, timeout, owner, createTable = true }) {
    refusePrefix(prefix, 'MongoDB', 'collection, with ?collection=');
    const { MongoStore, indexes } = await import('../../stores/mongodb/index.js');
    const library = await loadClient('mongodb');
    // The driver does not export its version. This class was added in version 6.
    if (!library.ClientEncryption) throw tooOld('mongodb', '6');
    const { collection = 'dlock_locks', ...parameters } = url.parameters;
    const query = queryOf(parameters, url.others);
    const createClient = () => {
      try {
        return new library.MongoClient(`${addressOf(url)}?${query}`);
      } catch (error) {
        // Newer drivers name a parameter only by its position.
        const given = `the driver was given: ${[...query.keys()].join(', ')}`;
        throw new UsageError(`the URL of MongoDB is invalid: ${reasonOf(error)} (${given})`);
      }
    };
    const locksOf = (client: MongoClient) => client.db(url.path || 'test').collection(collection);
    const storeOver = (client: MongoClient) =>
      new MongoStore(locksOf(client), { ttl, timeout, owner });
    const prepare = async (client: MongoClient) => {
      await client.connect();
      if (createTable) await locksOf(client).createIndexes(indexes()).catch(unlessHarmless);
    };
    return {
      template: storeOver(createClient()),
      async connect() {
        // A client whose first connection has failed does not try again.
        const client = createClient();
        try {
          await within(connectTimeout, 'not connected', prepare(client));
          const server = { kind: 'mongodb', collection: locksOf(client) } as const;
          return { store: storeOver(client), server, close: () => client.close() };
        } catch (cause) {
          client.close().catch(() => {});
          throw new UnusableStore(reasonOf(cause), { cause });
        }
      },
      transactionOf(session) {
        // The driver accepts a session only from the client that started it.
        const { client } = Object(session) as { client?: MongoClient };
        if (!client) throw new TypeError('transactionOf needs the result of client.startSession()');
        return storeOver(client).transactionOf(session);
      },
    };
  },
};

/** The locks work without the index, which only deletes unused documents. A migration may have created it. */
function unlessHarmless(error: unknown): void {
  const harmless = ['Unauthorized', 'IndexOptionsConflict', 'IndexKeySpecsConflict'];
  if (!harmless.includes(Object(error).codeName)) throw error;
}

/** The URL for the client, without parameters. */
function addressOf({ scheme, credentials, hosts, path }: StoreUrl): string {
  const { username, password } = credentials;
  const secret = password ? `:${encodeURIComponent(password)}` : '';
  const user = username ? `${encodeURIComponent(username)}${secret}@` : '';
  // The ports come from the DNS records of the name.
  const address = scheme === 'mongodb+srv' ? hosts[0]?.host : hostsAndPorts(hosts);
  return `${scheme}://${user}${address}/${encodeURIComponent(path)}`;
}

function queryOf(parameters: StoreUrl['parameters'], others: StoreUrl['others']): URLSearchParams {
  const query = new URLSearchParams(parameters as Record<string, string>);
  for (const [name, value] of others) query.append(name, value);
  const has = (name: RegExp) => [...query.keys()].some((key) => name.test(key));
  // Without `tls`, the driver would ignore certificates, and connect in plain text.
  if (has(/^tls.*File$/i) && !has(/^(tls|ssl)$/)) query.set('tls', 'true');
  if (!has(/^serverSelectionTimeoutMS$/i))
    query.set('serverSelectionTimeoutMS', `${connectTimeout}`);
  return query;
}
