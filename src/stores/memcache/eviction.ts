/**
 * Refuses a server that has evicted items of a lock's size. Memcached has no setting to read: each server evicts once it
 * is full. So the store reads the counters of `stats`.
 */
import { reasonOf } from '../../base/errors/errors.js';
import { CachedReading } from '../shared/eviction.js';
import { Exchange, type MemcacheClient } from './client/exchange.js';
import { ReopenedConnections } from './client/reopened.js';
import { canCopy, copyOf } from './client/servers.js';
import { Items } from './items.js';

export type Stats = Partial<Record<string, string>>;

/** The size of the chunk for a lock with the longest key, with the default growth factor. With `-n`, even the first size can be larger. */
const maxLockBytes = 384;

/** The counters in the client's reply to `stats`, with or without an argument. */
export function statsIn(reply: unknown): Stats {
  return Object.fromEntries(Object(reply).STAT ?? []);
}

/**
 * Counts the evicted items that may have been locks. Each size of item has an LRU list of its own, so the eviction of large
 * items leaves locks alone. But a page that moves to another size loses items of any kind.
 *
 * @param stats the replies to `stats`, `stats items` and `stats slabs`.
 */
export function countEvictedLocks(stats: Stats): number {
  const slabs = Object.keys(stats).flatMap((key) => /^(\d+):chunk_size$/.exec(key)?.[1] ?? []);
  return slabs
    .filter((slab) => slab === '1' || Number(stats[`${slab}:chunk_size`]) <= maxLockBytes)
    .map((slab) => Number(stats[`items:${slab}:evicted`] ?? 0))
    .reduce((sum, evicted) => sum + evicted, Number(stats.slab_reassign_evictions_nomem ?? 0));
}

export const evictionRemedy =
  'Give the locks a server whose memory never fills up. After you have made room, restart the server or send it "stats reset"';

/** An application may create a store for each request, so all stores of a client share one reading. */
const readings = new WeakMap<MemcacheClient, CachedReading>();

/** Returns undefined for a wrapper that hides the client or its server, since that cannot be copied. */
export function evictionReadingOf(
  client: MemcacheClient,
  timeoutMs: number,
): CachedReading | undefined {
  if (!readings.has(client) && canCopy(client)) {
    // Two copies may time out, and the client must still answer within the attempt's timeout.
    const reader = new StatsReader(client, Math.ceil(timeoutMs / 3));
    readings.set(client, new CachedReading(() => reader.findFault(), timeoutMs / 5));
  }
  return readings.get(client);
}

/**
 * twemproxy hangs up on `stats`, which would fail the application's commands. So a copy of the client asks first. The
 * client itself asks once the copy has got an answer, or if no copy can reach the server.
 */
class StatsReader {
  readonly #client: MemcacheClient;
  readonly #timeoutMs: number;
  #peer: 'unknown' | 'server' | 'proxy' = 'unknown';

  constructor(client: MemcacheClient, timeoutMs: number) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  /** A proxy that does not tell passes. An outage rejects. */
  async findFault(): Promise<string | undefined> {
    const evicted = await (this.#peer === 'server'
      ? this.#countByClient()
      : this.#identifyAndCount());
    if (evicted === 0) return undefined;
    return `Memcached has filled its memory, and evicted ${evicted} items that may have been locks, so a lock can get two holders. ${evictionRemedy}`;
  }

  async #identifyAndCount(): Promise<number> {
    // The ping opens the client's connection at once. Later, the application may already have called `shutdown()`.
    const [evicted] = await Promise.all([this.#countByCopy(), ping(this.#client)]);
    return evicted ?? (this.#peer === 'proxy' ? 0 : this.#countByClient());
  }

  /** Resolves to undefined if the copy gets no answer at all, as from a server that takes no more connections. */
  async #countByCopy(isRetry = false): Promise<number | undefined> {
    const copy = copyOf(this.#client, this.#timeoutMs);
    let isReachable = false;
    try {
      await ping(copy);
      isReachable = true;
      const evicted = await readCount((group) => copy.cmd(`stats ${group}`));
      this.#peer = 'server';
      return evicted;
    } catch (error) {
      // A server that stalls tells nothing about a proxy.
      const isStalled = this.#peer === 'unknown' && /timeout/i.test(reasonOf(error));
      if (isStalled && !isRetry) return this.#countByCopy(true);
      if (isReachable) this.#peer = 'proxy';
      return undefined;
    } finally {
      copy.shutdown();
    }
  }

  async #countByClient(): Promise<number> {
    const connections = ReopenedConnections.of(this.#client);
    const ask = (group: string) => new Exchange(this.#client, 'stats', group, connections).reply;
    // After a failure, the address may lead to a proxy.
    this.#peer = 'unknown';
    const evicted = await readCount(ask);
    this.#peer = 'server';
    return evicted;
  }
}

const ping = (client: MemcacheClient) => new Items(client).get('dlock:ping');

async function readCount(ask: (group: string) => Promise<unknown>): Promise<number> {
  const totals = statsIn(await ask(''));
  if (totals.evictions === undefined) throw new Error('stats has no evictions');
  const details = totals.evictions === '0' ? [] : await Promise.all(['items', 'slabs'].map(ask));
  return countEvictedLocks(Object.assign(totals, ...details.map(statsIn)));
}
