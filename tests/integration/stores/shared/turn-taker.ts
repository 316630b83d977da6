/** Starts processes that take turns, and checks the order of the turns. */
import assert from 'node:assert/strict';
import type { ForkOptions } from 'node:child_process';
import { once } from 'node:events';
import type { LockStore } from 'dlock-js';
import { reservationTtl } from '../../../../src/stores/shared/queue-policy.js';
import { altered, eventually } from '../../../../src/testing/fixture.js';
import { forkWorker, nextMessage } from '../../../support/workers.js';

const file = new URL('./workers/turn-taker.ts', import.meta.url);

/** One entry for each turn. Times are in milliseconds of the epoch. */
export interface Outcome {
  fences: number[];
  asked: number[];
  /** When the store had confirmed a place in its queue. */
  queued: (number | null)[];
  times: number[];
  ends: number[];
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
  await nextMessage(child);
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

/** Starts all processes at once, and lets them run until each has waited for several turns. Fails if one starves. */
export async function runAll(takers: readonly Taker[]): Promise<Outcome[]> {
  for (const { beginTogether } of takers) beginTogether();
  try {
    await eventually('all get their turns', () => takers.every((each) => each.hasEnough()), 90_000);
  } finally {
    for (const { endTogether } of takers) endTogether();
  }
  return Promise.all(takers.map(({ outcome }) => outcome()));
}

/** Processes that take turns, one with each limit. */
export async function takeTurns(
  url: string,
  name: string,
  limits: readonly number[],
  { clients = [''], work = 20, duration = 0 } = {},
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
  for (const taker of await Promise.all(starts.map((start) => start()))) {
    taker.begin();
    takers.push(taker);
    await eventually('the process waits', async () => (await places()) === takers.length);
  }
  return takers as [Taker, Taker, ...Taker[]];
}

/** Calls `release`, and asserts that the processes are served in the order in which they began to wait. */
export async function assertInOrder(
  takers: readonly Taker[],
  release: () => Promise<unknown> = async () => {},
): Promise<void> {
  const freeSince = Date.now();
  await release();
  const turns = sectionsOf(await Promise.all(takers.map(({ outcome }) => outcome())));
  assertNoOvertaking(turns, (a, b) => turns.indexOf(a) < turns.indexOf(b), freeSince);
}

/** Asserts that the processes took turns: a process with a place in the queue was served before all that asked later. */
export function assertEven(outcomes: readonly Outcome[], details = ''): void {
  const turns = sectionsOf(outcomes);
  const isAhead = (a: Section, b: Section) => a.queued < b.asked;
  assert.ok(
    turns.some(({ queued }) => queued < Infinity),
    `no process joined the queue ${details}`,
  );
  assertNoOvertaking(turns, isAhead, Math.min(...turns.map(({ asked }) => asked)));
}

/**
 * A process that stalls misses its reservation, and the store rightly serves others first. That shows as a long pause
 * between two turns, so the order binds only the processes that have not waited through such a pause.
 */
function assertNoOvertaking(
  turns: readonly Section[],
  isAhead: (a: Section, b: Section) => boolean,
  freeSince: number,
): void {
  const served = turns.toSorted((a, b) => a.begin - b.begin);
  let lastPause = -Infinity;
  for (const [index, turn] of served.entries()) {
    const idle = turn.begin - (served[index - 1]?.end ?? freeSince);
    if (idle > reservationTtl / 2) lastPause = turn.begin;
    const overtaken = served
      .slice(index + 1)
      .find((other) => other.asked > lastPause && isAhead(other, turn));
    assert.ok(!overtaken, `${JSON.stringify(turn)} overtook ${JSON.stringify(overtaken)}`);
  }
}

export type Section = ReturnType<typeof sectionsOf>[number];

export function sectionsOf(outcomes: readonly Outcome[], limits: readonly number[] = []) {
  return outcomes.flatMap(({ fences, asked, queued, times, ends }, taker) =>
    fences.map((fence, index) => ({
      fence,
      limit: limits[taker] ?? 1,
      asked: asked[index] ?? NaN,
      queued: queued[index] ?? Infinity,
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
