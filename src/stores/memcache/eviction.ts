/**
 * Refuses a server that has evicted items of a lock's size. Memcached has no setting to read: each server evicts once it
 * is full. So the store reads the counters of `stats`.
 */
import { CachedReading } from '../shared/eviction.js';
import { Exchange, type MemcacheClient } from './client/exchange.js';
import { ReopenedConnections } from './client/reopened.js';
import { checkServers, copyOf } from './client/servers.js';
import { Items } from './items.js';

export type Stats = Partial<Record<string, string>>;

/** The size of the chunk for a lock with the longest key, with the default growth factor. */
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
    .filter((slab) => Number(stats[`${slab}:chunk_size`]) <= maxLockBytes)
    .map((slab) => Number(stats[`items:${slab}:evicted`] ?? 0))
    .reduce((sum, evicted) => sum + evicted, Number(stats.slab_reassign_evictions_nomem ?? 0));
}

export const evictionRemedy =
  'Give the locks a server whose memory never fills up. After you have made room, restart the server or send it "stats reset"';

/** An application may create a store for each request, so all stores of a client share one reading. */
const readings = new WeakMap<MemcacheClient, CachedReading>();

/** Returns undefined for a client that hides its server, since that cannot be copied. */
export function evictionReadingOf(
  client: MemcacheClient,
  timeoutMs: number,
): CachedReading | undefined {
  if (!readings.has(client) && checkServers(client)) {
    const reader = new StatsReader(client, Math.ceil(timeoutMs / 2));
    readings.set(client, new CachedReading(() => reader.findFault(), timeoutMs / 5));
  }
  return readings.get(client);
}

class StatsReader {
  readonly #client: MemcacheClient;
  readonly #timeoutMs: number;
  /**
   * twemproxy hangs up on `stats`, which would fail the application's commands. So a copy of the client asks first, and
   * the client itself only once the copy has got an answer.
   */
  #hasAnswered = false;
  #evicted = 0;

  constructor(client: MemcacheClient, timeoutMs: number) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  async findFault(): Promise<string | undefined> {
    await (this.#hasAnswered ? this.#readByClient() : this.#readByCopy());
    if (this.#evicted === 0) return undefined;
    return `Memcached has filled its memory, and evicted ${this.#evicted} items that may have been locks, so a lock can get two holders. ${evictionRemedy}`;
  }

  async #readByClient(): Promise<void> {
    const connections = ReopenedConnections.of(this.#client);
    const ask = (group: string) => new Exchange(this.#client, 'stats', group, connections).reply;
    try {
      this.#evicted = await readCount(ask);
    } catch (error) {
      // The address may now lead to a proxy.
      this.#hasAnswered = false;
      throw error;
    }
  }

  /**
   * A server that does not tell keeps its last count, so a proxy passes. An outage must not pass, so the client itself has
   * to answer a ping. That also opens its connection at once, before the application can have called `shutdown()`.
   */
  async #readByCopy(): Promise<void> {
    const ping = new Items(this.#client).get('dlock:ping');
    await Promise.all([ping, this.#askCopy().catch(() => {})]);
  }

  async #askCopy(): Promise<void> {
    const copy = copyOf(this.#client, this.#timeoutMs);
    const ask = (group: string) => copy.cmd(`stats ${group}`);
    this.#evicted = await readCount(ask).finally(() => copy.shutdown());
    this.#hasAnswered = true;
  }
}

async function readCount(ask: (group: string) => Promise<unknown>): Promise<number> {
  const totals = statsIn(await ask(''));
  if (totals.evictions === undefined) throw new Error('stats has no evictions');
  const details = totals.evictions === '0' ? [] : await Promise.all(['items', 'slabs'].map(ask));
  return countEvictedLocks(Object.assign(totals, ...details.map(statsIn)));
}
