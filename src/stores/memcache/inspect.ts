/** Reads and breaks locks in Memcached, for the command. */
import { connect } from 'node:net';
import { unescape as decode } from 'node:querystring';
import { createInterface } from 'node:readline';
import { doneToken } from '../../base/names.js';
import { holderOf, type Inspector, type LockStatus } from '../shared/inspect.js';
import { runExclusive } from '../shared/keyed-mutex.js';
import { Items, type MemcacheClient } from './items.js';
import { lockKey, ownerKey, queueKey } from './keys.js';
import { idOf, readSnapshot } from './snapshot.js';

interface Address {
  readonly host: string;
  readonly port: number;
}

/** For the commands that the client does not know. Returns functions that send a line, and that read the next one. */
function openLines({ host, port }: Address) {
  const socket = connect(port, host);
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  const next = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (done) throw new Error('Memcached has closed the connection');
    return value;
  };
  const ask = (command: string) => {
    socket.write(`${command}\r\n`);
    return next();
  };
  return { ask, next };
}

export function inspectMemcached(
  client: MemcacheClient,
  address: Address,
  prefix: string,
): Inspector {
  const items = new Items(client);
  const notes = new Set<string>();
  let meta: ReturnType<typeof openLines> | undefined;

  /** The seconds until an item expires, by the server's own count. -1: never, or unknown. */
  async function secondsLeft(key: string): Promise<number> {
    meta ??= openLines(address);
    const { ask } = meta;
    const line = await runExclusive(meta, () => ask(`mg ${key} t`));
    if (line === 'ERROR') notes.add('Memcached before 1.6 does not tell when a lock expires');
    return line === 'EN' ? 1 : Number(/ t(\d+)/.exec(line)?.[1] ?? -1);
  }

  async function read(name: string, key = lockKey(prefix, name)): Promise<LockStatus> {
    const queue = queueKey(prefix, key);
    const found = await items.get(queue, key);
    const { lock, waiting } = readSnapshot(found[key], found[queue]);
    const token = `${lock?.value ?? ''}`;
    // Another application's value may contain anything, and must not become part of a command.
    if (!/^[\w-]+$/.test(token))
      return { name, holders: [], waiting: waiting.length + (lock ? 1 : 0) };
    const owner = ownerKey(prefix, idOf(token));
    const [seconds, { [owner]: record }] = await Promise.all([secondsLeft(key), items.get(owner)]);
    const expiresIn = seconds < 0 ? undefined : seconds * 1_000;
    return {
      name,
      holders: [holderOf({ token, expiresIn, record: record?.value })],
      waiting: waiting.length,
    };
  }

  return {
    notes,
    read: (name) => read(name),
    async *list(start) {
      if (start) throw new Error('Memcached has only hashes of their names');
      const { ask, next } = openLines(address);
      // Older versions can only follow their LRU lists, and miss items that move meanwhile.
      let line = await ask('lru_crawler metadump hash');
      if (line.startsWith('BADCLASS')) line = await ask('lru_crawler metadump all');
      for (; line !== 'END'; line = await next()) {
        const [, encoded] = /^key=(\S+)/.exec(line) ?? [];
        if (!encoded) throw new Error(`Memcached does not list its keys: ${line}`);
        const key = decode(encoded);
        if (!key.startsWith(prefix) || !/^[!-~]+$/.test(key)) {
          yield [];
          continue;
        }
        const name = key.slice(prefix.length);
        const isNameInexact = /^[0-9a-f]{64}$/.test(name);
        const status = await read(isNameInexact ? `sha256=${name}` : name, key);
        yield status.holders[0]?.token === doneToken ? [] : [{ ...status, isNameInexact }];
      }
    },
    async replace(name, holder, token) {
      const key = lockKey(prefix, name);
      for (;;) {
        const { [key]: lock } = await items.get(key);
        if (lock?.value !== holder.token) return false;
        // A renewal after this makes the swap fail.
        const seconds = await secondsLeft(key);
        if (seconds < 0) throw new Error('Memcached does not tell when the lock expires');
        if (await items.put(key, token, Math.max(1, seconds), lock)) return true;
      }
    },
  };
}
