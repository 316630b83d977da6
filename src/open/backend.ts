/** The steps from a URL to a store: a target is loaded, and a loaded store is connected. */
import type { Collection } from 'mongodb';
import type { Pool as MysqlPool } from 'mysql2/promise';
import type { Pool } from 'pg';
import type { LockStore, Query, WithDurations } from '../index.js';
import type { EtcdStoreOptions } from '../stores/etcd/index.js';
import type { MemcacheClient } from '../stores/memcache/index.js';
import type { Host } from './hosts.js';
import type { OpenStoreOptions } from './options.js';
import type { Scheme, StoreUrl } from './url.js';

/** A kind of server, such as Redis: the URLs that name it, and how to open a store on it. */
export interface Backend {
  readonly schemes: readonly Scheme[];
  /**
   * Checks the options, and imports the store and its client, without connecting.
   *
   * @throws TypeError or RangeError for invalid options, and UnusableStore if the client is missing or too old.
   */
  load(url: StoreUrl, options: OpenStoreOptions): Promise<LoadedStore>;
}

/** A server, or a directory, that the user named. */
export interface StoreTarget {
  /** Its URL for messages: with the port, and without credentials. */
  readonly name: string;
  /** The parameters of the URL that are ignored, since they do not matter to a lock. */
  readonly skipped: readonly string[];
  /** The texts to remove from the errors of its client. */
  readonly secrets?: readonly string[];
  /**
   * Identifies the servers or the directory, however the URL spells them. Two targets with a common identity are the
   * same. All databases of one server have the same identity, since they fail together.
   */
  identities(): string[];
  /** See {@link Backend.load}. */
  load(options: OpenStoreOptions): Promise<LoadedStore>;
}

export interface LoadedStore {
  /** A store with the same settings and methods as the connected one will have. */
  readonly template: LockStore;
  /** Can be called again after a failure, which leaves nothing open. @throws UnusableStore. */
  connect(): Promise<Connection>;
  transactionOf?(session: object): Query;
}

/** A store whose client reconnects by itself from now on. */
export interface Connection {
  readonly store: LockStore;
  /** Absent for `memory:`. */
  readonly server?: ServerAccess;
  /** Closes the client, if the store has one. */
  close?(): unknown;
}

/** The way to a store's data, for `dlock --status` and `dlock --break`. */
export type ServerAccess =
  | { readonly kind: 'redis'; readonly client: object }
  | { readonly kind: 'postgres'; readonly pool: Pool; readonly table: string | undefined }
  | { readonly kind: 'mysql'; readonly pool: MysqlPool; readonly table: string | undefined }
  | { readonly kind: 'mongodb'; readonly collection: Collection }
  | { readonly kind: 'dynamodb'; readonly client: object; readonly table: string }
  | {
      readonly kind: 'etcd';
      readonly endpoints: string[];
      readonly options: WithDurations<EtcdStoreOptions>;
    }
  | { readonly kind: 'memcached'; readonly client: MemcacheClient; readonly address: Host }
  | { readonly kind: 'file'; readonly directory: string }
  | { readonly kind: 'quorum'; readonly members: readonly Pick<LoadedStore, 'connect'>[] };

/** For a store that needs no preparation: its client, if it has one, connects for the first request. */
export function ready(connection: Connection): LoadedStore {
  return { template: connection.store, connect: async () => connection };
}
