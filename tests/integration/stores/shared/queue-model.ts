/**
 * Compares a store with `QueuedLock`, the specification of the queue: both get the same random scripts of requests.
 * DLOCK_FUZZ_RUNS sets the number of scripts. They are the same in each run, except with DLOCK_ALL_CASES.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Attempt, LockStore } from 'dlock-js';
import * as fc from 'fast-check';
import { QueuedLock } from '../../../../src/stores/shared/cas/queued-lock.js';
import { stagger } from '../../../../src/stores/shared/queue-policy.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { seededRuns } from '../../../support/properties.js';

export interface Subject {
  readonly name: string;
  /** Creates the store of one process. */
  create(): LockStore;
  /** Whether the processes watch the lock. If not, they poll. */
  readonly watches: boolean;
  /**
   * - `all`: shared and exclusive locks, leases that expire, the times in each refusal, and the wake-ups
   * - `order`: only which token gets an exclusive lock, for a store with times of its own
   */
  readonly follows: 'all' | 'order';
  /** How many random scripts to run. Default: 60. */
  readonly scripts?: number;
}

/** The number of scripts for the two stores that translate all rules of `QueuedLock`. */
export const manyScripts = process.env.DLOCK_ALL_CASES ? 2_000 : 500;

type Verb = 'wait' | 'try' | 'extend' | 'expire' | 'leave' | 'release' | 'pass' | 'pass-stale';
/**
 * `leave`, `pass` and `expire` act on a token that holds the lock or waits for it, which the number picks. `pass-stale`
 * picks a token that does neither, like a holder whose lease has expired. Both passes name the step's token as the heir.
 */
type Step = [verb: Verb, token: string, pick: number];

const [ttl, patience] = [60_000, 20_000];
/** The limit of each token, by the process to which it belongs. */
const processes: Record<Subject['follows'], Record<string, number>[]> = {
  all: [{ a: 1 }, { b: 1 }, { c: 1 }, { d: 2 }, { e: 2 }, { f: 3 }, { g: Infinity }],
  order: [{ a: 1, b: 1 }, { c: 1, d: 1 }, { e: 1 }],
};

/**
 * The clock of the model stands still. So a script ends after this many milliseconds: before a reservation expires, and
 * before `retryAfter` has lost a whole `stagger`.
 */
const longestScript = stagger - 20;

const scriptOf = (text: string) =>
  text.split(', ').map((step) => [...step.split(' '), 0] as unknown as Step);

/** Cases that a short run rarely finds. `leave` and `pass` act on the first holder here. */
const examples = [
  // A release by a token that has expired wakes the next process.
  'try a, wait b, expire a, release a, try c',
  // The heir of a lease that has expired keeps its place.
  'try a, wait g, expire a, pass-stale g',
  // The heir of a stale holder does not replace readers.
  'try a, expire a, try d, pass-stale b, wait b, extend d',
  // A reader comes in beside the reservation of another reader.
  'try a, wait d, wait e, leave a, wait e',
  // A writer whose reservation was taken by readers returns to the front of the queue.
  'try a, wait d, wait b, wait c, leave a, release d, try g, wait b, wait c',
  'try a, wait d, leave a, try g, try f, wait b, wait d, wait b',
  // An heir loses its place.
  'try a, wait b, wait c, pass b, wait c, wait b, leave b, wait c',
].map(scriptOf);

/** Rare cases that use only exclusive locks, so that every store can run them. */
const examplesOfOrder = [
  // The former place of an heir does not delay the next token.
  'wait a, wait b, pass b, wait b, leave b, wait a',
  // The heir of a stale holder gets neither the lease nor the reservation of another token.
  'try a, leave a, try c, pass-stale b, wait b, extend c',
  'try a, wait c, leave a, pass-stale b, wait b, wait c',
].map(scriptOf);

/** One lock in the store, and the same lock in the model. */
class Comparison {
  readonly #lock = randomUUID();
  readonly #model = new QueuedLock();
  readonly #subject: Subject;
  readonly #stores: ReadonlyMap<string, LockStore>;
  /** The wake-ups that the store has delivered. */
  readonly #calls = new Set<string>();
  readonly #watches: (AsyncDisposable | undefined)[] = [];

  constructor(subject: Subject, stores: ReadonlyMap<string, LockStore>) {
    this.#subject = subject;
    this.#stores = stores;
  }

  async open(): Promise<this> {
    if (!this.#subject.watches) return this;
    const watches = [...this.#stores].map(([token, store]) =>
      store.watch?.(this.#lock, (news) => this.#calls.add(`${token} ${news?.after ?? 0}`)),
    );
    this.#watches.push(...(await Promise.all(watches)));
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#watches.map((watch) => watch?.[Symbol.asyncDispose]()));
  }

  /** Resolves to the number of steps that it has compared. */
  async play(script: readonly Step[]): Promise<number> {
    const end = performance.now() + longestScript;
    const expected = [];
    let compared = 0;
    for (const step of script) {
      const [actual, specified] = await this.#answersTo(step);
      if (performance.now() > end) break;
      assert.deepEqual(
        actual,
        specified,
        `step ${compared}: ${JSON.stringify([actual, specified])}`,
      );
      expected.push(...this.#model.calls.splice(0));
      compared += 1;
    }
    if (this.#subject.follows === 'order' || !this.#subject.watches) return compared;
    for (const { mailbox, after = 0 } of expected) {
      const call = `${mailbox} ${after}`;
      if (mailbox) await eventually(`the wake-up "${call}"`, () => this.#calls.has(call), 5_000);
    }
    return compared;
  }

  /** Resolves to the answers of the store and of the model. */
  async #answersTo([verb, named, pick]: Step): Promise<unknown[]> {
    const [lock, model] = [this.#lock, this.#model];
    const known = [...model.holders.keys(), ...model.queue.keys()];
    const isPicked = verb === 'leave' || verb === 'pass' || verb === 'expire';
    const stale = this.#mayName(named).filter((each) => !known.includes(each));
    const choices = verb === 'pass-stale' ? stale : isPicked ? known : [];
    const token = choices[pick % choices.length] ?? named;
    const store = this.#stores.get(token) as LockStore;
    switch (verb) {
      case 'wait':
      case 'try':
        return this.#acquire(store, token, verb === 'wait' || known.includes(token));
      case 'extend':
        return [await store.extend(lock, token, ttl), model.extend(token, ttl, 0)];
      case 'expire':
        return [
          await sleep(4, await store.releaseAfter?.(lock, token, 1)),
          model.extend(token, 0, 0, { isRelease: true }),
        ];
      default: {
        const { isAlone, fence } = model.holders.get(token) ?? {};
        const isPassed = verb === 'pass-stale' || (verb === 'pass' && isAlone && fence);
        const heir = isPassed && this.#mayName(named).includes(token) ? named : undefined;
        return [await store.release(lock, token, heir), model.release(token, 0, heir)];
      }
    }
  }

  /** The tokens that may name this heir. MySQL needs them to be of its process, as they always are in the core. */
  #mayName(heir: string): string[] {
    const others = [...this.#stores.keys()].filter((token) => token !== heir);
    if (this.#subject.follows === 'all') return others;
    return others.filter((token) => this.#stores.get(token) === this.#stores.get(heir));
  }

  async #acquire(store: LockStore, token: string, waits: boolean): Promise<unknown[]> {
    const limit = processes[this.#subject.follows].find((each) => token in each)?.[token] ?? 1;
    const request = { token, ttl, limit, patience: waits ? patience : undefined, mailbox: token };
    const answer = await (limit === 1
      ? store.acquire(this.#lock, token, ttl, request.patience)
      : store.acquireShared?.(this.#lock, token, ttl, limit, request.patience));
    return [answer, this.#model.acquire(request, 0, () => 1)].map((each) => this.#shown(each));
  }

  /** The part of an answer that is compared. A store that is polled may answer with times that it remembers. */
  #shown(answer: Attempt | undefined): unknown {
    const { follows, watches } = this.#subject;
    if (answer?.granted !== false || follows === 'order' || !watches) return answer?.granted;
    const { placeFor, retryAfter = 0 } = answer;
    return { placeFor, retryAfter: Math.ceil((retryAfter - 2) / stagger) };
  }
}

async function compare(subject: Subject, t: TestContext): Promise<void> {
  const stores = new Map<string, LockStore>();
  for (const limits of processes[subject.follows]) {
    const store = subject.create();
    for (const token of Object.keys(limits)) stores.set(token, store);
  }
  const tokens = [...stores.keys()];
  // The connections of etcd do not keep the process alive.
  const alive = setInterval(() => {}, 60_000);
  t.after(() => clearInterval(alive));
  // Its watches keep the connections open from one script to the next.
  await using _connections = await new Comparison(subject, stores).open();
  const verbs: Verb[] = [
    'wait',
    'wait',
    'wait',
    'wait',
    'try',
    'extend',
    'leave',
    'release',
    'pass',
    'pass-stale',
  ];
  // A first waiter that polls PostgreSQL notices only after 100 ms that a lease was cut short.
  if (subject.follows === 'all' && subject.watches) verbs.push('expire');
  const steps = fc.tuple(fc.constantFrom(...verbs), fc.constantFrom(...tokens), fc.nat(6));
  let [planned, compared] = [0, 0];
  const agrees = fc.property(fc.array(steps, { maxLength: 30, size: 'max' }), async (script) => {
    await using comparison = await new Comparison(subject, stores).open();
    planned += script.length;
    compared += await comparison.play(script);
  });
  const fixed = subject.follows === 'all' ? [...examples, ...examplesOfOrder] : examplesOfOrder;
  await fc.assert(agrees, {
    ...seededRuns(subject.scripts ?? 60),
    examples: fixed.map((script): [Step[]] => [script]),
  });
  const summary = `the server answered ${compared} of ${planned} steps in time`;
  t.diagnostic(summary);
  assert.ok(compared > planned / 10, summary);
}

/** The random scripts have too few tokens for this. Resolves to the first wake-up that the last of the places gets. */
async function alarmOfLast(
  others: LockStore,
  last: LockStore,
  places: number,
  limit: number,
): Promise<number | undefined> {
  const lock = randomUUID();
  const alarms: (number | undefined)[] = [];
  await using _others = await others.watch?.(lock, () => {});
  await using _last = await last.watch?.(lock, (news) => alarms.push(news?.after));
  await others.acquire(lock, 'holder', ttl);
  for (let place = 1; place <= places; place++) {
    const store = place < places ? others : last;
    await (limit === 1
      ? store.acquire(lock, `${place}`, ttl, patience)
      : store.acquireShared?.(lock, `${place}`, ttl, limit, patience));
  }
  await others.release(lock, 'holder');
  await eventually('the last place is told when to ask', () => alarms.length > 0);
  return alarms[0];
}

export function testQueue(subject: Subject): void {
  test(`${subject.name} follows QueuedLock`, (t) => compare(subject, t));
  if (subject.follows === 'order' || !subject.watches) return;
  test(`${subject.name} tells the last place of a long queue to ask after five seconds`, async () => {
    const [others, last] = [subject.create(), subject.create()];
    for (const limit of [1, 2]) {
      assert.equal(await alarmOfLast(others, last, 17, limit), 2_050, 'it is the second backup');
      assert.equal(await alarmOfLast(others, last, 18, limit), 5_000);
      assert.equal(await alarmOfLast(others, last, 25, limit), 5_000);
    }
  });
}
