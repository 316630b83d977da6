/** A rolling deployment: an old and a new server want the same lock, and the old one's releases notify nobody. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type LockStore, locked } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { openStore } from 'dlock-js/open';
import { sharedRedis, startRedis } from '../../support/servers.js';
import {
  connectIoredis,
  type IoredisClient,
  type OtherLibrary,
  onOneServer,
  onSeveralServers,
} from './other-libraries.js';

const url = await sharedRedis();
const long = 120_000;

type Locker = Pick<OtherLibrary, 'prefix'> & {
  lock(
    clients: IoredisClient[],
    name: string,
    ttl: number,
  ): Promise<{ release(): Promise<unknown> }>;
};

const setNx: Locker = {
  prefix: '',
  async lock([client], name, ttl) {
    while (!(await client?.set(name, randomUUID(), 'PX', ttl, 'NX'))) await sleep(20);
    return { release: async () => client?.del(name) };
  },
};

async function assertSharesTurns(store: LockStore, other: Locker, clients: IoredisClient[]) {
  const name = `turns ${randomUUID()}`;
  const turns = { old: 0, new: 0 };
  let inside = 0;
  const work = async (server: keyof typeof turns) => {
    assert.equal(++inside, 1);
    await sleep(20);
    inside -= 1;
    turns[server] += 1;
  };
  const serve = async (turn: () => Promise<unknown>) => {
    while (turns.old < 100) await turn().then(() => sleep(25 + Math.random() * 50));
  };
  await Promise.all([
    serve(() => other.lock(clients, name, long).then((old) => work('old').finally(old.release))),
    serve(() => locked(store, name, () => work('new'), { wait: long })),
  ]);
  assert.ok(turns.new >= turns.old / 2, JSON.stringify(turns));
}

describe('Dlock gets at least half as many turns as the old code', { concurrency: true }, () => {
  for (const [library, other] of Object.entries({ ...onOneServer, 'SET NX PX': setNx })) {
    test(library, async () => {
      await using theirs = connectIoredis(url);
      await using ours = connectIoredis(url);
      await assertSharesTurns(new IoredisStore(ours, { prefix: other.prefix }), other, [theirs]);
    });
  }

  test('redlock on three servers, beside a quorum from openStore', async () => {
    await using first = await startRedis();
    await using second = await startRedis();
    await using third = await startRedis();
    await using a = connectIoredis(first.url);
    await using b = connectIoredis(second.url);
    await using c = connectIoredis(third.url);
    await using store = await openStore([first.url, second.url, third.url].join(), { prefix: '' });
    await assertSharesTurns(store, onSeveralServers['redlock 5 beta'] as Locker, [a, b, c]);
  });
});
