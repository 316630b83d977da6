/** What dlock knows about a store from its URL, before the store is opened. */
import type { LockStore } from '../index.js';
import type { Scheme, StoreUrl } from './url.js';

/** A store that can be used. `timeout` limits each of its answers. */
export type OpenStore = LockStore & { readonly timeout: number };

/** The options that dlock passes on to stores with keys. */
export interface KeyOptions {
  readonly prefix?: string | undefined;
}

/** Connects to a store. @throws UnusableStore. */
export type Connect = () => Promise<OpenStore>;

/** A kind of server, such as Redis: the URLs that name it, and how to open a store on it. */
export interface Backend {
  readonly schemes: readonly Scheme[];
  /** False if its locks cannot be shared. A quorum must know this before it connects to its members. */
  readonly canShare?: boolean | undefined;
  /**
   * Checks the options, and loads the store and its client, without connecting. Returns the store itself if it
   * connects by its first request.
   *
   * @throws UsageError, TypeError or RangeError if the store does not accept the options, and UnusableStore if its
   * client is not installed.
   */
  load(url: StoreUrl, options: KeyOptions): Promise<OpenStore | Connect>;
}

/** A server, or a directory, that the user named. */
export interface Place extends Pick<Backend, 'canShare'> {
  /** Its URL for messages: with the port, and without credentials. */
  readonly name: string;
  /** The parameters of the URL that dlock ignores, since they do not matter to a lock. */
  readonly skipped: readonly string[];
  /**
   * Identifies the servers or the directory, however the URL spells them. Two places with a common identity are the
   * same. All databases of one server have the same identity, since they fail together.
   */
  identities(): string[];
  /** See {@link Backend.load}. */
  load(options: KeyOptions): Promise<OpenStore | Connect>;
}
