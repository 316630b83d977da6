/** Reads and breaks locks in Redis, for the command. It reads without scripts, which a read-only user may not run. */
import { createHash } from 'node:crypto';
import { clock } from '../../base/clock.js';
import { isPeriodLock } from '../../base/names.js';
import {
  holderOf,
  type Inspector,
  isListed,
  type LockStatus,
  pageSize,
} from '../shared/inspect.js';
import { fenceKey, holdersKey, queueKeys } from './keys.js';

/** A client of node-redis: for a server, a cluster or sentinels. Each has other parameters. */
export interface CommandClient {
  sendCommand(...request: unknown[]): Promise<unknown>;
  readonly masters?: readonly unknown[];
  nodeClient?(node: unknown): CommandClient | Promise<CommandClient>;
  readonly getSentinelNode?: unknown;
}

/** KEYS: lock, holders. ARGV: the holder's token, the new token. */
const replaceScript = `
local held, life = redis.call('GET', KEYS[1]), redis.call('PTTL', KEYS[1])
if held == ARGV[1] then
  redis.call('SET', KEYS[1], ARGV[2])
  if life >= 0 then redis.call('PEXPIRE', KEYS[1], string.format('%.0f', life + 1)) end
  return 1
end
local ends = held == '>shared' and redis.call('ZSCORE', KEYS[2], ARGV[1])
if not ends then return 0 end
redis.call('ZADD', KEYS[2], ends, ARGV[2])
return redis.call('ZREM', KEYS[2], ARGV[1])`;

export function inspectRedis(client: CommandClient, prefix: string): Inspector {
  /** @param key tells a cluster the node. */
  function send<Reply = string | null>(key: string | undefined, ...words: string[]) {
    const route = client.masters ? [key, false] : client.getSentinelNode ? [false] : [];
    return client.sendCommand(...route, words) as Promise<Reply>;
  }
  const get = <Reply = string | null>(command: string, key: string, ...words: string[]) =>
    send<Reply>(key, command, key, ...words);

  /** `+@read` does not include TIME. */
  const time = () =>
    send<string[]>(undefined, 'TIME').then(
      ([seconds, micros]) => Number(seconds) * 1_000 + Number(micros) / 1_000,
      () => clock.wall(),
    );

  async function read(name: string, now: number): Promise<LockStatus> {
    const key = prefix + name;
    const [queue, places] = queueKeys(key);
    const [value, life, fence, record, ids] = await Promise.all([
      get('GET', key),
      get<number>('PTTL', key),
      get('GET', fenceKey(key)),
      get('HGET', places, 'owner'),
      get<string[]>('ZRANGE', queue, '0', '-1'),
    ]);
    const kept = await Promise.all(ids.map((id) => get('HGET', places, id)));
    const exclusive = { token: value ?? '', expiresIn: life < 0 ? undefined : life, record };
    const entries =
      value === '>shared'
        ? await readShared(key, now)
        : [{ ...exclusive, fence: Number(fence) || undefined, now }].filter(() => value !== null);
    const holders = entries.filter(({ token }) => !token.startsWith('>')).map(holderOf);
    const inQueue = kept.filter((place) => Number.parseInt(`${place}`, 10) > now).length;
    return { name, holders, waiting: entries.length - holders.length + inQueue };
  }

  async function readShared(key: string, now: number) {
    const [holders, [, places]] = [holdersKey(key), queueKeys(key)];
    const entries = (await get<string[]>('ZRANGE', holders, '0', '-1')).map(async (token) => ({
      token,
      isShared: true,
      expiresIn: Number(await get('ZSCORE', holders, token)) - now,
      record: await get('HGET', places, createHash('sha1').update(token).digest('hex')),
    }));
    return (await Promise.all(entries)).filter(({ expiresIn }) => expiresIn > 0);
  }

  /** With an empty prefix, a key may be the application's own. */
  const unlessForeign = (error: Error) =>
    /WRONGTYPE/.test(error.message) ? [] : Promise.reject(error);

  return {
    read: async (name) => read(name, await time()),
    async *list(start) {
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
          const now = names.length > 0 ? await time() : 0;
          yield (
            await Promise.all(names.map((name) => read(name, now).catch(unlessForeign)))
          ).flat();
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
