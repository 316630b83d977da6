/** Reads and breaks locks in Memcached, for the command. */
import { connect } from 'node:net';
import { unescape as decode } from 'node:querystring';
import { createInterface } from 'node:readline';
import { clock, pause } from '../../base/time/clock.js';
import {
  canBeLock,
  foreignKey,
  holderOf,
  type Inspector,
  type LockStatus,
} from '../shared/inspect.js';
import { runExclusive } from '../shared/keyed-mutex.js';
import type { MemcacheClient } from './client/exchange.js';
import { addressOf } from './client/servers.js';
import { Items } from './items.js';
import { lockKey, ownerKey, queueKey } from './keys.js';
import { idOf, readSnapshot } from './snapshot.js';

/** How long a list waits for the server's crawler, which does one task at a time, in milliseconds. */
const crawlerWait = 60_000;
/** How many keys of a list are read at once. */
const pageSize = 100;
const closed = 'the connection was closed';
const noExpiry =
  'the server does not tell when a lock expires: that needs Memcached 1.6 itself, not a proxy';

/**
 * For the commands that the client does not know. Returns functions that send a line, and that read the next one.
 * They resolve to {@link closed} once the connection has ended: that is how twemproxy refuses such a command.
 */
function openLines(address: string) {
  const colon = address.lastIndexOf(':');
  const socket = connect(Number(address.slice(colon + 1)), address.slice(0, colon)).on(
    'error',
    () => {},
  );
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  const next = (): Promise<string> =>
    lines.next().then(
      ({ value }) => value ?? closed,
      () => closed,
    );
  const ask = (command: string) => {
    socket.write(`${command}\r\n`);
    return next();
  };
  return { ask, next };
}

/** Returns the key in a line of the reply to `lru_crawler metadump`. Throws if the line is an error instead. */
function keyIn(line: string): string {
  const [, encoded] = /^key=(\S+)/.exec(line) ?? [];
  if (encoded) return decode(encoded);
  const advice = line === closed ? '; name Memcached itself, not a proxy' : '';
  throw new Error(`Memcached does not list its keys: ${line}${advice}`);
}

export function inspectMemcached(client: MemcacheClient, prefix: string): Inspector {
  const items = new Items(client);
  const address = addressOf(client);
  const notes = new Set<string>();
  const gaps = new Set<string>();
  let meta: ReturnType<typeof openLines> | undefined;

  /** The seconds until an item expires, by the server's own count. -1: never. Undefined: the server does not tell. */
  async function secondsLeft(key: string): Promise<number | undefined> {
    meta ??= openLines(address);
    const { ask } = meta;
    const line = await runExclusive(meta, () => ask(`mg ${key} t`));
    if (line === 'EN') return 1; // it has just expired
    const [, seconds] = / t(-?\d+)/.exec(line) ?? [];
    if (seconds === undefined) notes.add(noExpiry);
    return seconds === undefined ? undefined : Number(seconds);
  }

  async function read(name: string, key = lockKey(prefix, name)): Promise<LockStatus> {
    const queue = queueKey(prefix, key);
    const found = await items.get(queue, key);
    const { lock, waiting } = readSnapshot(found[key], found[queue]);
    if (!lock) return { name, holders: [], waiting: waiting.length };
    const token = `${lock.value}`;
    // The application's value may contain anything, and must not become part of a command.
    if (!/^>?[\w-]+$/.test(token) || !canBeLock(name, token, true)) return foreignKey(name);
    const owner = ownerKey(prefix, idOf(token));
    const [seconds, { [owner]: record }] = await Promise.all([secondsLeft(key), items.get(owner)]);
    if (seconds === -1) return foreignKey(name);
    if (token.startsWith('>')) return { name, holders: [], waiting: waiting.length + 1 };
    const expiresIn = seconds === undefined ? undefined : seconds * 1_000;
    return {
      name,
      holders: [holderOf({ token, expiresIn, record: record?.value })],
      waiting: waiting.length,
    };
  }

  async function readListed(key: string): Promise<LockStatus[]> {
    if (!key.startsWith(prefix) || !/^[!-~]+$/.test(key)) return [];
    const name = key.slice(prefix.length);
    if (!/^[0-9a-f]{64}$/.test(name)) return [await read(name, key)];
    const status = await read(`sha256=${name}`, key);
    // A period that is done has a hash, too, and no token.
    return status.isForeign ? [] : [{ ...status, isNameInexact: true }];
  }

  /** The keys of all items, in pages. The pages are empty while the crawler is busy. */
  async function* allKeys(): AsyncGenerator<string[]> {
    const { ask, next } = openLines(address);
    const dump = async () => {
      const line = await ask('lru_crawler metadump hash');
      if (!line.startsWith('BADCLASS')) return line;
      gaps.add('this old version of Memcached may miss keys that are in use while it lists them');
      return ask('lru_crawler metadump all');
    };
    const end = clock.monotonic() + crawlerWait;
    let line = await dump();
    for (; /^(BUSY|ERROR locked)/.test(line) && clock.monotonic() < end; line = await dump()) {
      yield [];
      await pause(200);
    }
    const page: string[] = [];
    for (; line !== 'END'; line = await next()) {
      if (page.push(keyIn(line)) === pageSize) yield page.splice(0);
    }
    yield page;
  }

  return {
    notes,
    gaps,
    read: (name) => read(name),
    async *list(start) {
      if (start) throw new Error('Memcached has only hashes of their names');
      for await (const keys of allKeys()) yield (await Promise.all(keys.map(readListed))).flat();
    },
    async replace(name, holder, token) {
      const key = lockKey(prefix, name);
      for (;;) {
        const { [key]: lock } = await items.get(key);
        if (lock?.value !== holder.token) return false;
        // A renewal after this makes the swap fail.
        const seconds = await secondsLeft(key);
        if (seconds === undefined) throw new Error(noExpiry);
        if (seconds === -1) return false;
        if (await items.put(key, token, Math.max(1, seconds), lock)) return true;
      }
    },
  };
}
