/**
 * Locks in Redis, through node-redis or any function that sends a command.
 *
 * @module dlock-js/redis
 */
import type { WithDurations } from '../../base/arguments/duration.js';
import type {
  Attempt,
  LeaseOwner,
  LockStore,
  News,
  PreviousAttempt,
  StoreInternals,
} from '../../store.js';
import { isInOrder } from './clients/access.js';
import {
  type AdaptedClient,
  adapted,
  type RedisClient,
  type RedisCommand,
} from './clients/index.js';
import { refusingEviction } from './eviction.js';
import {
  extendingEach,
  extendShare,
  freeOrReserve,
  releaseEach,
  returnRefusal,
  skipUnlessPrevious,
} from './lua/branches.js';
import { returnLastFence, returnNewFence } from './lua/fences.js';
import { script } from './lua/script.js';
import { type RedisStoreOptions, readRedisOptions } from './options.js';
import { Requests } from './requests.js';

export type { RedisClient, RedisCommand, RedisStoreOptions };

/**
 * Takes the lock if its key is missing. A token that already holds it has lost the first reply, and is granted it again.
 * Callers that wait in the lock's queue, or share the lock, use the longer script in `lua/waiting.ts`.
 */
const tryScript = script(`
local lock, fenceKey, previous = unpack(KEYS)
local token, ttl, checksEviction, previousToken = unpack(ARGV)${refusingEviction}${skipUnlessPrevious}
local clock = call('TIME')
if not call('SET', lock, token, 'NX', 'PX', ttl) then
  local held = call('GET', lock)
  if held ~= token then ${returnRefusal} end
  ${returnLastFence}
end
${returnNewFence('ttl')}`);

/**
 * Renews the lock if it still has the token, and for an adoption also the fence. A renewal `keeps` a later expiry.
 * `extendingEach` sets the keys `lock` and `fenceKey`, and calls `extend`, for each lease of a batch.
 */
const extendScript = script(
  extendingEach(`
local function extend(token, ttl, keeps, lastFence)
  local held = try('GET', lock)
  if held ~= token then ${extendShare} end
  if lastFence and fenceKey ~= lock and (tonumber(try('GET', fenceKey) or 0) or 0) > lastFence then return 0 end
  if keeps and (tonumber(try('PTTL', lock)) or 0) > tonumber(ttl) then return 1 end
  return call('PEXPIRE', lock, ttl)
end`),
);

/** Deletes the lock if it still has the token and its queue is empty, and wakes the processes that watch it. */
const releaseIfUnawaited = `
local function releaseIfUnawaited(lock, queue, token, channel)
  if try('GET', lock) ~= token then return 0 end
  local waiting = try('ZCARD', queue)
  if waiting ~= 0 and type(waiting) == 'number' then return 0 end
  call('DEL', lock)
  try('PUBLISH', channel, '')
  return 1
end`;

const releaseScript = script(`
local lock, queue, places, holders = unpack(KEYS)
local token, channel, heir = unpack(ARGV)${releaseIfUnawaited}
if not heir and releaseIfUnawaited(lock, queue, token, channel) == 1 then return 1 end
${freeOrReserve}`);

const batchReleaseScript = script(releaseIfUnawaited + releaseEach);

/**
 * Locks shared by all processes that use the same Redis database. Needs Redis 5 or later.
 *
 * The key of a lock is prefix + name, and its value is the token of the holder. That is the pattern that redis.io
 * describes under `SET`, so Dlock and other clients of that pattern exclude each other.
 *
 * The client must be connected, and still belongs to the caller. While a caller waits for a lock, the store keeps one
 * duplicate of the client open, which receives its wake-ups. With a function instead of a client, callers poll.
 */
export class RedisStore implements LockStore {
  readonly ttl: number;
  readonly timeout: number;
  readonly ownerLabel: string | boolean;
  readonly ordered = true;
  /** 1,000, or fewer for a pool and for a client that limits its queue. */
  readonly maxAttemptsInFlight: number;
  /** False for a command function: it may choose the database by the async context of its caller. */
  readonly sharesRefusals: boolean;
  /** @internal */
  readonly dlockInternals: StoreInternals;
  readonly #requests: Requests;

  /**
   * Creates a store on a connected client of node-redis, or on a function that sends a command. The store never closes
   * the client.
   *
   * @throws TypeError or RangeError for another client, or invalid options.
   */
  constructor(client: RedisClient | RedisCommand, options?: WithDurations<RedisStoreOptions>);
  /** @internal */
  constructor(client: AdaptedClient, options?: WithDurations<RedisStoreOptions>);
  constructor(client: Parameters<typeof adapted>[0], options?: WithDurations<RedisStoreOptions>) {
    const { store, access } = adapted(client);
    const settings = readRedisOptions(store, options);
    this.ttl = settings.ttl;
    this.timeout = settings.timeout;
    this.ownerLabel = settings.owner;
    this.maxAttemptsInFlight = access.capacity.inFlight;
    this.sharesRefusals = access.topology !== 'function';
    const scripts = { tryScript, extendScript, releaseScript, batchReleaseScript };
    this.#requests = new Requests(access, scripts, settings);
    const chainedAcquire = isInOrder(access) ? RedisStore.prototype.acquire : undefined;
    this.dlockInternals = { ...this.#requests.internals, chainedAcquire };
  }

  get connected(): boolean | undefined {
    return this.#requests.connected;
  }

  /** @internal */
  get obstacle(): string | undefined {
    return this.#requests.obstacle;
  }

  acquire(name: string, token: string, ttl: number, patience?: number): Promise<Attempt>;
  acquire(name: string, token: string, ttl: number, patience?: number, previous?: PreviousAttempt) {
    if (patience !== undefined) return this.#requests.waitOrShare(name, token, ttl, 1, patience);
    return this.#requests.try(name, token, ttl, previous);
  }

  acquireShared(
    name: string,
    token: string,
    ttl: number,
    limit: number,
    patience?: number,
  ): Promise<Attempt> {
    return this.#requests.waitOrShare(name, token, ttl, limit, patience);
  }

  extend(
    name: string,
    token: string,
    ttl: number,
    limit?: number,
    owner?: LeaseOwner,
    fence?: number,
  ): Promise<boolean> {
    return this.#requests.extend(name, token, ttl, limit, owner, fence);
  }

  release(name: string, token: string, heir?: string): Promise<boolean> {
    return this.#requests.release(name, token, heir);
  }

  releaseAfter(name: string, token: string, ms: number, limit?: number): Promise<boolean> {
    return this.#requests.releaseAfter(name, token, ms, limit);
  }

  watch(name: string, wake: (news?: News) => void): Promise<AsyncDisposable> {
    return this.#requests.watch(name, wake);
  }
}
