/** MongoDB: a collection in the database that the URL names. */
import { reasonOf } from '../../base/errors.js';
import { within } from '../../base/time-limit.js';
import type { Backend, OpenStore } from '../backend.js';
import { connectTimeout, loadClient, UnusableStore } from '../client.js';
import { UsageError } from '../errors.js';
import { hostsAndPorts } from '../hosts.js';
import type { Scheme, StoreUrl } from '../url.js';

const plain: Scheme = {
  names: ['mongodb'],
  form: 'mongodb://[user:password@]host[:port][,host[:port]...][/database]',
  port: 27_017,
  isList: true,
  path: /^[^/]*$/,
  honoured: `collection replicaSet directConnection authSource authMechanism tls ssl tlsCAFile
    tlsCertificateKeyFile`,
  skipped: `appName compressors connectTimeoutMS journal maxIdleTimeMS maxPoolSize minPoolSize readConcernLevel
    readPreference retryReads retryWrites serverSelectionTimeoutMS socketTimeoutMS w wtimeoutMS`,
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
  async load(url, { prefix }) {
    if (prefix !== undefined) {
      throw new UsageError(
        '--prefix is not for MongoDB; to keep locks apart, name another collection with ?collection=',
      );
    }
    const module = await import('../../stores/mongodb/index.js');
    const library = await loadClient('mongodb', () => import('mongodb'));
    return () => openMongodb(module, library, url);
  },
};

async function openMongodb(
  { MongoStore, indexes }: typeof import('../../stores/mongodb/index.js'),
  { MongoClient }: typeof import('mongodb'),
  url: StoreUrl,
): Promise<OpenStore> {
  const { collection = 'dlock_locks', ...parameters } = url.parameters;
  let client: import('mongodb').MongoClient | undefined;
  try {
    client = new MongoClient(uriOf(url, parameters), { serverSelectionTimeoutMS: connectTimeout });
    const locks = client.db().collection(collection);
    // Users of the command have no migrations. This is a no-op if the indexes exist.
    await within(connectTimeout, 'not connected', locks.createIndexes(indexes()));
    return new MongoStore(locks);
  } catch (cause) {
    client?.close().catch(() => {});
    throw new UnusableStore(reasonOf(cause), { cause });
  }
}

/** The URL for the client, without the parameters that only dlock knows. */
function uriOf(
  { scheme, credentials: { username, password = '' }, hosts, path }: StoreUrl,
  parameters: StoreUrl['parameters'],
): string {
  const user = username && `${[username, password].map(encodeURIComponent).join(':')}@`;
  // The ports come from the DNS records of the name.
  const address = scheme === 'mongodb+srv' ? hosts[0]?.host : hostsAndPorts(hosts);
  const query = new URLSearchParams(parameters as Record<string, string>);
  return `${scheme}://${user ?? ''}${address}/${encodeURIComponent(path)}?${query}`;
}
