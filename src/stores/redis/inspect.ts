/** Reads and breaks locks in Redis, for the command. It reads without scripts, which a read-only user may not run. */
import { hash } from 'node:crypto';
import { isPeriodLock } from '../../base/arguments/names.js';
import { reasonOf } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import {
  canBeLock,
  foreignKey,
  holderOf,
  type Inspector,
  isListed,
  type LockStatus,
  pageSize,
} from '../shared/inspect.js';
import { fenceKey, holdersKey, queueKeys } from './keys.js';
import { basics } from './lua/queue.js';

/** A client of node-redis: for a server, a cluster or sentinels. `sendCommand` has different parameters in each. */
export interface CommandClient {
  sendCommand(...request: unknown[]): Promise<unknown>;
  readonly masters?: readonly unknown[];
  nodeClient?(node: unknown): CommandClient | Promise<CommandClient>;
  getNodeClientForKey?(key: string): CommandClient | Promise<CommandClient>;
  readonly getSentinelNode?: unknown;
}

/**
 * Replaces a holder's token and keeps its expiry. Returns 1, or 0 if the token does not hold the lock or the key never
 * expires. For an exclusive holder, the caller passes the key of the lock as `holders`, too.
 *
 * A Redis that is full checks only the first write of a script. So that write is PEXPIRE, which needs no memory.
 */
const replaceScript = `
local call = redis.call
local lock, holders = KEYS[1], KEYS[2]
local token, newToken = ARGV[1], ARGV[2]
local held, life = call('GET', lock), call('PTTL', lock)
local ends = held == '>shared' and holders ~= lock and call('ZSCORE', holders, token)
if life < 0 or (held ~= token and not ends) then return 0 end
if ends then ${basics}
  if tonumber(ends) <= now then return 0 end
end
life = string.format('%.0f', life + 1)
call('PEXPIRE', lock, life)
if ends then
  call('ZADD', holders, ends, newToken)
  call('ZREM', holders, token)
else
  call('SET', lock, newToken, 'PX', life)
end
return 1`;

/** How many keys are read to find out whether a server has only a part of all keys. */
const probeCount = 64;

export function inspectRedis(client: CommandClient, prefix: string): Inspector {
  /** @param key chooses the node, if the client is for a cluster. */
  function send<Reply = string | null>(key: string | undefined, ...words: string[]) {
    const route = client.masters ? [key, false] : client.getSentinelNode ? [false] : [];
    return client.sendCommand(...route, words).catch(rethrowWithProxyHint) as Promise<Reply>;
  }
  const get = <Reply = string | null>(command: string, key: string, ...words: string[]) =>
    send<Reply>(key, command, key, ...words);

  /** The time of the node that has the key, in milliseconds. Undefined for a user with `+@read`, which lacks TIME. */
  async function timeAt(key: string): Promise<number | undefined> {
    // node-redis 6 sends a command without a key to any node, even if the caller names a key.
    const node = await client.getNodeClientForKey?.(key);
    const reply = node ? node.sendCommand(['TIME']) : send(key, 'TIME');
    return (reply as Promise<string[]>).then(
      ([seconds, micros]) => Number(seconds) * 1_000 + Number(micros) / 1_000,
      () => undefined,
    );
  }

  async function read(name: string): Promise<LockStatus> {
    const key = prefix + name;
    const [queue, places] = queueKeys(key);
    const [value, life, fence, record, ids] = await Promise.all([
      get('GET', key).catch(emptyIfNoString),
      get<number>('PTTL', key),
      get('GET', fenceKey(key)),
      get('HGET', places, 'owner'),
      get<string[]>('ZRANGE', queue, '0', '-1'),
    ]);
    if (value !== null && !canBeLock(name, value, life !== -1)) return foreignKey(name);
    const time = await timeAt(key);
    const now = time ?? clock.wall();
    const exclusive = { expiresIn: Math.max(0, life), record, fence: Number(fence) || undefined };
    const alone = value === null ? [] : [{ ...exclusive, token: value, now }];
    const entries = value === '>shared' ? await readShared(key, time) : alone;
    const holders = entries.filter(({ token }) => !token.startsWith('>')).map(holderOf);
    const inQueue = ids.length > 0 ? await countPlaces(key, ids, time) : 0;
    return { name, holders, waiting: entries.length - holders.length + inQueue };
  }

  async function readShared(key: string, time: number | undefined) {
    const [holders, [, places]] = [holdersKey(key), queueKeys(key)];
    const [scored, life] = await Promise.all([
      get<unknown[]>('ZRANGE', holders, '0', '-1', 'WITHSCORES'),
      get<number>('PTTL', holders),
    ]);
    // RESP3 has pairs, and RESP2 a flat list.
    const words = scored.flat();
    const tokens = words.filter((_, index) => index % 2 === 0).map(String);
    const ends = words.filter((_, index) => index % 2 === 1).map(Number);
    const now = time ?? inferServerTime(ends, life);
    const entries = tokens.map(async (token, index) => ({
      token,
      isShared: true,
      expiresIn: Number(ends[index]) - now,
      record: await get('HGET', places, hash('sha1', token)),
    }));
    return (await Promise.all(entries)).filter(({ expiresIn }) => expiresIn > 0);
  }

  async function countPlaces(key: string, ids: string[], time: number | undefined) {
    const [queue, places] = queueKeys(key);
    const [kept, life] = await Promise.all([
      Promise.all(ids.map((id) => get('HGET', places, id))),
      get<number>('PTTL', queue),
    ]);
    const ends = kept.flatMap((place) => (place === null ? [] : Number.parseInt(place, 10)));
    const now = time ?? inferServerTime(ends, life);
    return ends.filter((end) => end > now).length;
  }

  /**
   * Rejects if the URL names a single node of a cluster. Such a node scans only its own keys, and does not say so. But
   * it answers MOVED for a key of another node. Unlike INFO and CLUSTER, reading keys needs no further permission.
   */
  async function assertHasAllKeys(): Promise<void> {
    await Promise.all(
      Array.from({ length: probeCount }, (_, index) => get('PTTL', prefix + index)),
    );
  }

  return {
    read,
    async *list(start) {
      if (!client.masters) await assertHasAllKeys();
      const pattern = `${(prefix + start).replace(/[\\*?[\]]/g, '\\$&')}*`;
      for (const master of client.masters ?? [undefined]) {
        const node = master ? await client.nodeClient?.(master) : undefined;
        let cursor = '0';
        do {
          const scan = ['SCAN', cursor, 'MATCH', pattern, 'COUNT', `${pageSize}`];
          const page = await (node ? node.sendCommand(scan) : send(undefined, ...scan));
          const [next, keys] = page as [string, string[]];
          cursor = next;
          const names = keys
            .map((key) => key.slice(prefix.length))
            .filter(
              (name) => isListed(name, start) && (isPeriodLock(name) || !name.startsWith('\0')),
            );
          yield await Promise.all(names.map(read));
        } while (cursor !== '0');
      }
    },
    async replace(name, holder, token) {
      const key = prefix + name;
      const keys = [key, holder.isShared ? holdersKey(key) : key];
      return (
        (await send<number>(key, 'EVAL', replaceScript, '2', ...keys, holder.token, token)) === 1
      );
    },
  };
}

/**
 * Matches the clause of an error message that suggests a proxy without TIME or SCAN. twemproxy closes the connection
 * when it gets either command, so the next command fails, too. Other proxies answer that they do not know the command.
 */
const proxySymptom =
  /[^,]*(Socket closed|ECONNRESET|EPIPE|client is offline|(unknown|unsupported) command)[^,]*/;
const proxyHint =
  'if the URL names a proxy, use the address of Redis itself, since a proxy may not support TIME or SCAN';

/**
 * Throws the symptom and a hint if a proxy may have caused the error. Rethrows any other error unchanged.
 */
function rethrowWithProxyHint(error: unknown): never {
  const [symptom] = proxySymptom.exec(reasonOf(error)) ?? [];
  throw symptom ? new Error(`${symptom}; ${proxyHint}`, { cause: error }) : error;
}

/** Treats a key of another type as an empty string. That is no token, so the key counts as the application's own. */
function emptyIfNoString(error: Error): string {
  if (/WRONGTYPE/.test(error.message)) return '';
  throw error;
}

/**
 * Infers the server's time without TIME, from a key that expires with the last of its entries. This machine's clock
 * would hide entries if it were ahead.
 *
 * @param ends when each entry expires, by the server's clock.
 * @param life the milliseconds until the key expires.
 */
function inferServerTime(ends: readonly number[], life: number): number {
  return ends.reduce((last, end) => Math.max(last, end), 0) - life;
}
