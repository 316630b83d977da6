/** What every measure asks of a library or a bare client, so that none is measured through more code than another. */
import type { Named } from '../table.js';

export type Server = 'redis' | 'memcached' | 'postgres' | 'mysql' | 'etcd' | 'mongodb' | 'dynamodb';

/** The ports of the servers on 127.0.0.1, and a directory for locks in files. */
export interface Addresses extends Readonly<Record<Server, number>> {
  readonly directory: string;
  /** The connections of a pool of SQL. Default: ten, as in the clients. */
  readonly poolSize?: number;
}

/** One library, or a bare client, on one kind of server. */
export interface Contestant extends Named {
  readonly server: Server | 'file' | 'none';
  /** The bare client of the same kind, to which this one is compared. */
  readonly bare?: string;
  /** Every setting that is not the default, and why. */
  readonly settings: string;
  /** What it cannot do at all, with the reason. */
  readonly lacks: { readonly [ability in Ability]?: string };
  /** The server's key of the lock `name`. */
  key(name: string): string;
  /** Loads the library only now, since a worker needs only one. */
  open(addresses: Addresses): Promise<Session>;
}

/**
 * `waiting`: to wait for a lock that is taken. `processes`: to exclude other processes. `telling`: to renew a
 * lock, and to tell its holder when it is lost.
 */
export type Ability = 'waiting' | 'processes' | 'telling';

/** A contestant, connected. */
export interface Session {
  /** Takes a free lock and gives it back, in the cheapest way that the library documents. */
  cycle(name: string): Promise<void>;
  /** Tries once, and resolves to whether the lock was held. Only for contestants that can renew a lock. */
  isRefused?(name: string): Promise<boolean>;
  /** Runs `body` under the lock, and waits for it as long as necessary. */
  section(name: string, body: () => Promise<void>): Promise<void>;
  /** Takes the lock, waiting if necessary, and renews it; resolves to what gives it back. */
  hold(name: string, ttl: number, onLost: () => void): Promise<() => Promise<void>>;
  /** Waits for one of `limit` places of a shared lock; resolves to what gives it back. */
  share?(name: string, limit: number): Promise<() => Promise<unknown>>;
  /** Takes several free locks with a call that would wait for them, and gives them back. */
  cycleAll?(names: string[]): Promise<void>;
}

/** Why some take no part where several processes do. */
export const oneProcess = 'one process only, no server';

/** The ttl of all locks that a measure gives no other, in milliseconds: long enough to play no part. */
export const ttl = 30_000;

/** Runs a library's "hold the lock while this runs" as a hold that ends when told to. */
export function holdWhile(run: (body: () => Promise<void>) => Promise<unknown>) {
  return new Promise<() => Promise<void>>((resolve, reject) => {
    let end = () => {};
    const ended = new Promise<void>((done) => {
      end = done;
    });
    const running = run(() => {
      resolve(async () => {
        end();
        await running;
      });
      return ended;
    });
    running.catch(reject);
  });
}
