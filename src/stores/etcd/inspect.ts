/** Reads and breaks locks in etcd, for the command. */
import type { WithDurations } from '../../base/arguments/duration.js';
import {
  canBeLock,
  foreignKey,
  holderOf,
  type Inspector,
  isListed,
  type LockStatus,
} from '../shared/inspect.js';
import { Gateway } from './gateway.js';
import { isReservation, LockKeys } from './keys.js';
import { EtcdLeases } from './leases.js';
import { type EtcdStoreOptions, readEtcdOptions } from './options.js';
import { compare, encode, operation, transact } from './transactions.js';

/** How many keys one request lists. Pages are small, since each lock needs two more requests. */
const pageSize = 50;

export function inspectEtcd(
  endpoints: readonly string[],
  options: WithDurations<EtcdStoreOptions>,
): Inspector {
  const { prefix, timeout, tls, credentials } = readEtcdOptions(options);
  const gateway = new Gateway(endpoints, { timeout, tls, credentials });
  const leases = new EtcdLeases(gateway);

  /** @param hash the SHA-256 of a long name, if only the hash is known. Only Dlock writes such a key. */
  async function read(name: string, hash?: string): Promise<LockStatus> {
    const keys = new LockKeys(prefix, name, '', hash);
    const does = [
      operation.read(keys.lock),
      operation.read(keys.owner),
      operation.first(keys.queue, 0),
    ];
    const { results } = await transact(gateway, { does }, 'repeatable');
    const [[held] = [], [owner] = [], places = []] = results;
    if (held && !hash && !canBeLock(name, held.value, held.lease !== undefined))
      return foreignKey(name);
    if (!held || isReservation(held.value))
      return { name, holders: [], waiting: places.length + (held ? 1 : 0) };
    // No fence: an extension to another ttl writes the key again, and changes its revision.
    const holder = holderOf({
      token: held.value,
      expiresIn: await leases.remaining(held.lease),
      record: owner?.value,
    });
    return { name, holders: [holder], waiting: places.length };
  }

  /**
   * Reads the lock of a listed key, or returns nothing if the key does not belong in the list. The key of a long name
   * is a NUL and a hash. Other keys with a NUL are owners, moves, places and periods.
   */
  function readListed(name: string, start: string): Promise<LockStatus>[] {
    const [, hash] = /^\0([0-9a-f]{64})$/.exec(name) ?? [];
    if (!hash) return isListed(name, start) && !/^\0[^\0]/.test(name) ? [read(name)] : [];
    const status = read(`sha256=${hash}`, hash);
    return [status.then((each) => ({ ...each, isNameInexact: true }))];
  }

  return {
    read: (name) => read(name),
    async *list(start) {
      const first = Buffer.from(prefix + start);
      // No text in UTF-8 has this byte.
      const range_end = Buffer.concat([first, Buffer.of(0xff)]).toString('base64');
      for (let key = encode(prefix + start || '\0'); key;) {
        const does = [{ request_range: { key, range_end, limit: pageSize, keys_only: true } }];
        const [pairs = []] = (await transact(gateway, { does }, 'repeatable')).results;
        // The application's keys need not be UTF-8, so the next page begins behind the bytes of the last key.
        const keys = pairs.map((pair) => Buffer.from(pair.key, 'base64'));
        const last = keys[pageSize - 1];
        key = last ? Buffer.concat([last, Buffer.of(0)]).toString('base64') : '';
        const names = keys.map((each) => each.toString().slice(prefix.length));
        yield Promise.all(names.flatMap((name) => readListed(name, start)));
      }
    },
    async replace(name, holder, token) {
      const { lock } = new LockKeys(prefix, name, '');
      const transaction = {
        when: [compare.value(lock, holder.token)],
        does: [operation.replace(lock, token)],
      };
      return (await transact(gateway, transaction)).succeeded;
    },
  };
}
