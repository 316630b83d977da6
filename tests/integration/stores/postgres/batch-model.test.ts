/** A batch gives the same results as the single statements. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import type { Attempt, LockStore } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import * as fc from 'fast-check';
import { checkCases } from '../../../support/properties.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { testQueue } from '../shared/queue-model.js';

const database = await openSchema();
after(() => database[Symbol.asyncDispose]());
const { pool } = database;
await pool.query(schema());

/** A store that makes each request for a second lock, too, so that the two are a batch. */
function twinned(): LockStore {
  const store = new PostgresStore(pool);
  const twice =
    <Rest extends unknown[], Result>(send: (name: string, ...rest: Rest) => Promise<Result>) =>
    async (name: string, ...rest: Rest) => {
      const sent = [name, `twin of ${name}`].map((each) => send.call(store, each, ...rest));
      return (await Promise.all(sent))[0] as Result;
    };
  return {
    acquire: twice(store.acquire),
    acquireShared: twice(store.acquireShared),
    extend: twice(store.extend),
    release: twice(store.release),
    releaseAfter: twice(store.releaseAfter),
    async watch(name, wake) {
      const watches = new AsyncDisposableStack();
      const opened = [store.watch(name, wake), store.watch(`twin of ${name}`, () => {})];
      for (const watch of await Promise.all(opened)) watches.use(watch);
      return watches;
    },
  };
}

const subject = { create: twinned, follows: 'all', scripts: 150 } as const;
testQueue({ name: 'a batch', ...subject, watches: true });
testQueue({ name: 'a batch without wake-ups', ...subject, watches: false });

const ttl = 60_000;
const limits = { a: 1, b: 1, c: Infinity, d: Infinity, e: 4, f: 4, g: 3, h: 2 };
type Token = keyof typeof limits;
const tokens = Object.keys(limits) as Token[];

const take = (store: LockStore, lock: string, token: Token, patience?: number) =>
  (store as PostgresStore).acquireShared(lock, token, ttl, limits[token], patience);
const owner = { label: 'worker', since: 0 };
const verbs = {
  try: take,
  wait: (store: LockStore, lock: string, token: Token) => take(store, lock, token, ttl),
  release: (store: LockStore, lock: string, token: Token) => store.release(lock, token),
  extend: (store: LockStore, lock: string, token: Token) =>
    store.extend(lock, token, 2 * ttl, 2, owner),
  'extend with an old fence': (store: LockStore, lock: string, token: Token) =>
    store.extend(lock, token, 2 * ttl, 2, undefined, 1),
  shorten: (store: LockStore, lock: string, token: Token) =>
    (store as PostgresStore).releaseAfter(lock, token, ttl / 2, 2),
};

/** Who holds the lock, for how many half ttls, and who waits. A reservation counts as waiting. */
async function stateOf(lock: string) {
  const { rows } = await pool.query('SELECT * FROM dlock_locks WHERE name = $1', [`dlock:${lock}`]);
  const { token = '', holders = null, queue = null } = rows[0] ?? {};
  const entries = Object.entries<[number, number, string?]>(token === '>shared' ? holders : {});
  const sharers = entries.filter(([id]) => !id.startsWith('>'));
  assert.equal(new Set(sharers.map(([, [, fence]]) => fence)).size, sharers.length);
  assert.ok(sharers.every(([, [, fence]]) => fence <= Number(rows[0].fence)));
  const reserved =
    token === '>shared'
      ? entries.length - sharers.length
      : Number(!token || token.startsWith('>')) * Number(!!token || !!holders);
  return {
    alone: token.startsWith('>') ? '' : token,
    sharers: sharers.map(([id, [end, , label]]) => [
      id,
      Math.round((end - Date.now()) / (ttl / 2)),
      !!label,
    ]),
    waiting: reserved + (queue?.length ?? 0),
    hasReservation: reserved > 0,
  };
}

test('a batch for one shared lock acts as its requests do in turn', async () => {
  const steps = fc.tuple(
    fc.constantFrom('try', 'try', 'try', 'wait', 'release' as const),
    fc.constantFrom(...tokens),
  );
  const cases = fc.record({
    history: fc.array(steps, { maxLength: 8, size: 'max' }),
    verb: fc.constantFrom(
      ...(Object.keys(verbs) as (keyof typeof verbs)[]).filter((verb) => verb !== 'wait'),
    ),
    senders: fc.subarray(tokens.slice(2), { minLength: 2 }),
  });
  const shares = { 'try: mixed': 0.03, 'release: mixed': 0.03, 'extend: mixed': 0.03 };
  await checkCases(cases, shares, async ({ history, verb, senders }) => {
    const store = new PostgresStore(pool);
    const [together, inTurn] = [randomUUID(), randomUUID()];
    const send = async (lock: string, token: Token) => {
      const result: Attempt | boolean = await verbs[verb](store, lock, token);
      return typeof result === 'boolean' ? result : result.granted;
    };
    for (const [each, token] of history)
      for (const lock of [together, inTurn]) await verbs[each](store, lock, token);
    // The order of simultaneous attempts is open, and matters for a token that the lock knows.
    const isKnown = (token: Token) => verb === 'try' && history.some(([, each]) => each === token);
    const sending = senders.filter((token) => !isKnown(token));
    const actual = await Promise.all(sending.map((token) => send(together, token)));
    const expected = [];
    for (const token of sending) expected.push(await send(inTurn, token));
    assert.deepEqual([actual, await stateOf(together)], [expected, await stateOf(inTurn)]);
    await store.settled();
    return `${verb}: ${new Set(actual).size > 1 ? 'mixed' : 'uniform'}`;
  });
});
