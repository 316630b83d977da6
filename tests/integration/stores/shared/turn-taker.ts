/** Starts processes that take turns, and checks their order and their shares. */
import assert from 'node:assert/strict';
import type { ForkOptions } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { LockStore } from 'dlock-js';
import { reservationTtl } from '../../../../src/stores/shared/queue-policy.js';
import { altered, eventually } from '../../../../src/testing/fixture.js';
import { forkWorker } from '../../../support/workers.js';

const file = new URL('./workers/turn-taker.ts', import.meta.url);

export interface Outcome {
  fences: number[];
  times: number[];
  ends: number[];
  longestWait: number;
}

/** A process that waits for the start signal. */
export async function startTaker(
  client: string,
  url: string,
  name: string,
  work = 20,
  duration = 0,
  limit = 1,
  options: ForkOptions = {},
) {
  const args = [client, url, name, `${work}`, `${duration}`, `${limit}`];
  const child = forkWorker(file, args, options);
  await once(child, 'message');
  let hasEnough = false;
  const outcome = new Promise<Outcome>((resolve, reject) => {
    child.on('message', (told) => {
      if (told === 'enough') hasEnough = true;
      else resolve(told as Outcome);
    });
    // Unlike `exit`, this follows the last message.
    child.once('disconnect', () => {
      hasEnough = true;
      reject(new Error('the process ended without an outcome'));
    });
  });
  // Some tests kill the process.
  outcome.catch(() => {});
  return {
    child,
    begin: () => child.send('alone'),
    /** The process takes turns until `endTogether`, even if its time is over. */
    beginTogether: () => child.send('together'),
    endTogether: () => child.connected && child.send('end'),
    hasEnough: () => hasEnough,
    outcome: () => outcome,
    async end(signal: NodeJS.Signals) {
      const exit = once(child, 'exit');
      child.kill(signal);
      await exit;
    },
  };
}

export type Taker = Awaited<ReturnType<typeof startTaker>>;

/**
 * Starts all of them at the same time. On a slow machine, they go on until each has had a few turns, for a minute at
 * most.
 */
export async function runAll(takers: readonly Taker[]): Promise<Outcome[]> {
  for (const { beginTogether } of takers) beginTogether();
  const end = performance.now() + 60_000;
  while (!takers.every(({ hasEnough }) => hasEnough()) && performance.now() < end) await delay(50);
  for (const { endTogether } of takers) endTogether();
  return Promise.all(takers.map(({ outcome }) => outcome()));
}

/** Processes that take turns, one with each limit. */
export async function takeTurns(
  url: string,
  name: string,
  limits: readonly number[],
  { clients = [''], work = 20, duration = 5_000 } = {},
): Promise<Outcome[]> {
  const starting = limits.map((limit, index) =>
    startTaker(clients[index % clients.length] ?? '', url, name, work, duration, limit),
  );
  return runAll(await Promise.all(starting));
}

/**
 * Makes processes wait one behind another: each begins once those before it have their places.
 *
 * @param places returns the number of places.
 */
export async function lineUp(
  starts: readonly (() => Promise<Taker>)[],
  places: () => Promise<number>,
) {
  const takers: Taker[] = [];
  for (const start of starts) {
    const taker = await start();
    taker.begin();
    takers.push(taker);
    await eventually('the process waits', async () => (await places()) === takers.length, 30_000);
  }
  return takers as [Taker, Taker, ...Taker[]];
}

/**
 * Asserts that the processes were served in the order in which they began to wait. To be called right after the
 * release.
 *
 * On a slow machine, a process may miss its turn: it does not ask within `reservationTtl`, and others are served before
 * it. The lock is then free for that time.
 */
export async function assertInOrder(takers: readonly Taker[]): Promise<void> {
  let freeSince = Date.now();
  const outcomes = await Promise.all(takers.map(({ outcome }) => outcome()));
  const turns = outcomes.map(
    ({ fences: [fence = NaN], times: [begin = NaN], ends: [end = NaN] }) => {
      return { fence, begin, end };
    },
  );
  const served = turns.toSorted((a, b) => a.fence - b.fence);
  for (const { begin, end } of served) {
    if (begin - freeSince > reservationTtl / 2) return;
    freeSince = end;
  }
  assert.deepEqual(turns, served);
}

/**
 * The processes do not all begin and end at the same moment, and have equal shares only while all of them take part. A
 * process that the machine interrupts between two turns loses some.
 */
export function assertEven(outcomes: readonly Outcome[], details = ''): void {
  const from = Math.max(...outcomes.map(({ fences }) => fences[0] ?? NaN));
  const to = Math.min(...outcomes.map(({ fences }) => fences.at(-1) ?? NaN));
  const shares = outcomes.map(({ fences }) => fences.filter((f) => f >= from && f <= to).length);
  const shown = `${shares} ${details}`;
  assert.ok(Math.min(...shares) >= 0.7 * Math.max(...shares) - 3, shown);
  assert.ok(Math.min(...shares) >= 3, shown);
}

export interface Section {
  readonly fence: number;
  readonly limit: number;
  readonly begin: number;
  readonly end: number;
}

export function sectionsOf(outcomes: readonly Outcome[], limits: readonly number[]): Section[] {
  return outcomes.flatMap(({ fences, times, ends }, taker) =>
    fences.map((fence, index) => ({
      fence,
      limit: limits[taker] ?? NaN,
      begin: times[index] ?? NaN,
      end: ends[index] ?? NaN,
    })),
  );
}

/**
 * Asserts that each process held the lock together with fewer others than its limit, none of them exclusively, and that
 * all got their turns. A lease with a lower fence that was not released when a turn began was held at its grant. The
 * order of the fences is used, since the answers on different connections may be read in any order.
 */
export function assertWithinLimits(outcomes: readonly Outcome[], limits: readonly number[]): void {
  const sections = sectionsOf(outcomes, limits);
  for (const { fence, limit, begin } of sections) {
    const beside = sections.filter((other) => other.fence < fence && other.end > begin);
    assert.ok(beside.length < limit, `${beside.length} held it beside one with the limit ${limit}`);
    assert.ok(!beside.some((other) => other.limit === 1), 'somebody held an exclusive lock');
  }
  const counts = outcomes.map(({ fences }) => fences.length);
  assert.ok(Math.min(...counts) >= 3, `${counts}`);
}

/** The store, and the tokens of all requests. */
export function withTokens(store: LockStore): { store: LockStore; tokens: string[] } {
  const tokens: string[] = [];
  const noting = altered(store, {
    acquire(name, token, ...rest) {
      tokens.push(token);
      return store.acquire(name, token, ...rest);
    },
  });
  return { store: noting, tokens };
}
