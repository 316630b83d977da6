/** The steps from a URL to a store: a target is loaded, and a loaded store is connected. */
import type { LockStore, Query } from '../index.js';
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
  /** Closes the client, if the store has one. */
  close?(): unknown;
}

/** For a store that needs no preparation: its client, if it has one, connects for the first request. */
export function ready(connection: Connection): LoadedStore {
  return { template: connection.store, connect: async () => connection };
}
