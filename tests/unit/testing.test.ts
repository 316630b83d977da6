/** The conformance suite: the arguments that it rejects, and the broken stores that each case must notice. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type Attempt, acquire, type LockStore, tryAcquire } from '../../src/index.js';
import { MemoryStore } from '../../src/stores/memory/index.js';
import { basics } from '../../src/testing/cases/basics.js';
import { connections } from '../../src/testing/cases/connections.js';
import { expiry } from '../../src/testing/cases/expiry.js';
import { inTurn } from '../../src/testing/cases/fairness.js';
import { persistence } from '../../src/testing/cases/persistence.js';
import { repeats } from '../../src/testing/cases/repeats.js';
import { watching } from '../../src/testing/cases/watching.js';
import { altered, eventually } from '../../src/testing/fixture.js';
import { testStore } from '../../src/testing/index.js';
import { Pulse, steadily } from '../../src/testing/pulse.js';
import { type CaseContext, runCase } from '../../src/testing/run-case.js';
import { ended, forkWorker } from '../support/workers.js';

const create = () => ({ store: new MemoryStore() });

test('testStore rejects an unknown case in `skip`', () => {
  const skip = { 'first come, last served': 'for no reason' };
  assert.throws(() => testStore({ name: 'skipping', create, skip }), {
    name: 'RangeError',
    message: 'There are no such cases: first come, last served',
  });
});

test('testStore rejects an unknown option, and a missing name or `create`', () => {
  const wrong: [unknown, RegExp][] = [
    [
      { name: 'misspelt', create, quue: true },
      /^testStore has no option quue; it takes name, create,/,
    ],
    [{ create }, /^testStore needs a name$/],
    [{ name: 'nothing' }, /^testStore needs a function `create`$/],
    [undefined, /^testStore needs a name$/],
  ];
  for (const [subject, message] of wrong) {
    assert.throws(() => testStore(subject as never), { name: 'TypeError', message });
  }
});

test('testStore rejects an unknown kind of cases', () => {
  assert.throws(() => testStore({ name: 'choosing', create, cases: 'some' as never }), {
    name: 'RangeError',
    message: "cases is 'all' or 'essential', not \"some\"",
  });
});

/** Runs the cases of a suite whose titles match `pattern`, and returns the exit code. */
function runFiltered(pattern: string) {
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const file = new URL('../support/workers/filtered-suite.ts', import.meta.url);
  const execArgv = [`--test-name-pattern=${pattern}`];
  return ended(forkWorker(file, [], { env, execArgv, silent: true }));
}

// Node.js 22 and later run no hooks then.
test('a test file ends if a filter leaves out all cases', { timeout: 60_000 }, async () => {
  assert.equal(await runFiltered('no such case'), 0);
});

test('`create` may wait for something that does not keep the process alive', async () => {
  assert.equal(await runFiltered('the store has acquireShared'), 0);
});

test('a watch that cannot be ended does not keep a case from ending the others', async () => {
  const ended: string[] = [];
  const watch = async (name: string) => ({
    async [Symbol.asyncDispose]() {
      ended.push(name);
      throw new Error('not ended');
    },
  });
  const context = contextOf(altered(new MemoryStore(), { watch }), 'watched');
  const watchTwice: Parameters<typeof runCase>[0] = async ({ watchLock, store }) => {
    await watchLock(store);
    await watchLock(store);
  };
  await assert.rejects(runCase(watchTwice, context), /not ended/);
  assert.deepEqual(ended, ['watched', 'watched']);
});

const cases = [
  ...basics,
  ...expiry,
  ...connections,
  ...repeats,
  ...inTurn,
  ...watching,
  ...persistence,
];

/** Runs one case on a store. `restart` returns the store after a restart. */
async function run(title: string, store: LockStore, restart = (): LockStore => store) {
  const found = cases.find((each) => each.title === title);
  assert.ok(found, title);
  await runCase(found.run, contextOf(store, title, restart));
}

function contextOf(store: LockStore, lock: string, restart = (): LockStore => store): CaseContext {
  return {
    store,
    other: store,
    connections: Array.from({ length: 20 }, () => store),
    restart: async () => restart(),
    step: 1,
    fence: true,
    watch: true,
    lock,
  };
}

test('a case that fails ends its pending waits', async () => {
  const store = new MemoryStore();
  await using holder = await tryAcquire(store, 'left');
  assert.ok(holder);
  let waiting: Promise<unknown> | undefined;
  const failing = runCase(
    async ({ meanwhile }) => {
      waiting = meanwhile((signal) => acquire(store, 'left', { signal }));
      throw new Error('it fails');
    },
    contextOf(store, 'left'),
  );
  await assert.rejects(failing, /it fails/);
  await assert.rejects(async () => waiting, /The case is over/);
});

test('a case that fails while its store hangs is repeated, at most five times', async () => {
  let isStill = false;
  const memory = new MemoryStore();
  const store = altered(memory, {
    async acquire(...request) {
      while (isStill) await delay(10);
      return memory.acquire(...request);
    },
  });
  const pulse = new Pulse(store, 'pulse');
  /** Returns how often a case runs that fails `times` times. With `still`, the store hangs meanwhile. */
  const runs = async (times: number, still: boolean): Promise<number> => {
    let count = 0;
    const run = async () => {
      count += 1;
      isStill = still;
      if (still) await eventually('it is noticed', () => pulse.hasStalledSince(performance.now()));
      isStill = false;
      if (count <= times) throw new RangeError('of the case');
    };
    const again = (error: unknown) => assert.ok(error instanceof RangeError);
    await steadily(pulse, run, again).catch((error) => assert.ok(error instanceof RangeError));
    await eventually('it goes on', () => !pulse.hasStalledSince(performance.now()));
    return count;
  };
  assert.equal(await runs(5, true), 6);
  assert.equal(await runs(6, true), 6);
  assert.equal(await runs(1, false), 1);
  assert.equal(await runs(0, true), 1);
  await pulse.stop();
});

test('a case closes its watches when it ends, even if it fails', async () => {
  const memory = new MemoryStore();
  let watches = 0;
  const store = altered(memory, {
    async watch(...request) {
      const watch = await memory.watch(...request);
      watches += 1;
      return {
        async [Symbol.asyncDispose]() {
          watches -= 1;
          await watch[Symbol.asyncDispose]();
        },
      };
    },
  });
  const title = 'a token that asks again keeps its place';
  await run(title, store);
  assert.equal(watches, 0);
  const failing = altered(store, {
    async acquire(...request) {
      assert.equal(watches, 2);
      throw new RangeError(`of ${request[0]}`);
    },
  });
  await assert.rejects(run(title, failing), RangeError);
  assert.equal(watches, 0);
});

interface Row {
  token: string;
  end: number;
}
type State = 'fresh' | 'released' | 'lapsed';

/** A store that reads a row and writes it later. If the row is in the state `hasty`, others can read it meanwhile. */
class HastyStore implements LockStore {
  readonly #rows = new Map<string, Row>();
  readonly #hasty: State;

  constructor(hasty: State) {
    this.#hasty = hasty;
  }

  async acquire(name: string, token: string, ttl: number): Promise<Attempt> {
    const row = this.#rows.get(name);
    const isOurs = row?.token === token;
    const isHeld = row !== undefined && row.token !== '' && row.end > performance.now();
    if (isHeld && !isOurs) return { granted: false };
    const state = !row ? 'fresh' : row.token === '' ? 'released' : 'lapsed';
    if (state === this.#hasty) await delay(1);
    this.#rows.set(name, { token, end: performance.now() + ttl });
    return { granted: true };
  }

  async extend(name: string, token: string): Promise<boolean> {
    return this.#rows.get(name)?.token === token;
  }

  async release(name: string, token: string): Promise<boolean> {
    const row = this.#rows.get(name);
    if (row?.token !== token) return false;
    row.token = '';
    return true;
  }
}

const held = {
  fresh: 'many ask at once for a lock that nobody has ever held: one is granted',
  released: 'many ask at once for a lock that was released: one is granted',
  lapsed: 'many ask at once for a lock whose life has ended: one is granted',
};

describe('a store whose acquire is not atomic', { concurrency: true }, () => {
  for (const hasty of Object.keys(held) as State[]) {
    for (const [state, title] of Object.entries(held)) {
      const isCaught = state === hasty;
      test(`if it is not atomic for a ${hasty} lock, the case for a ${state} lock ${isCaught ? 'fails' : 'passes'}`, async () => {
        const running = run(title, new HastyStore(hasty));
        if (isCaught) await assert.rejects(running, /\d+ of 20 were granted/);
        else await running;
      });
    }
  }
});

type Broken = [what: string, title: string, store: LockStore, restart?: () => LockStore];

/** Broken stores, each with the case that must notice it. */
const broken: readonly Broken[] = [
  [
    'a repeated acquire prolongs the lease',
    'asked for again by its holder, with a longer ttl, a lock lapses when it would have',
    lengthening('acquire'),
  ],
  [
    'a repeated acquireShared prolongs the lease',
    'asked for again by its holder, with a longer ttl, a lock lapses when it would have',
    lengthening('acquireShared'),
  ],
  [
    'an extension returns whether it has changed anything',
    'an extension that is repeated in the same moment finds the lock ours',
    tellingChanges(),
  ],
  [
    'an extension revives an expired lease',
    'an expired lock is nobody’s, also before another takes it: not extended, not released',
    keepingExpired('extend'),
  ],
  [
    'a release succeeds for an expired lease',
    'an expired lock is nobody’s, also before another takes it: not extended, not released',
    keepingExpired('release'),
  ],
  [
    'the first digit of a token is ignored',
    'tokens that differ in one digit are two holders',
    cutting((token) => token.slice(1)),
  ],
  [
    'the last digit of a token is ignored',
    'tokens that differ in one digit are two holders',
    cutting((token) => token.slice(0, -1)),
  ],
  [
    'a release wakes only processes that were refused',
    'who begins to watch a lock that is held is woken by its release, without having asked',
    wakingTheRefused(),
  ],
  [
    'a remaining time of less than 20 ms is not reported',
    'the first behind a promise is always told how long it still lasts, or never',
    forgettingTheEnd(),
  ],
  ...[
    'a lock outlives a restart, with its holder, its life and its fence',
    'a fence outlives its lock and a restart',
    'those who hold a lock together outlive a restart',
  ].map(
    (title): Broken => ['a restart empties it', title, new MemoryStore(), () => new MemoryStore()],
  ),
];

describe('the conformance suite notices a broken store', { concurrency: true }, () => {
  for (const [what, title, store, restart] of broken) {
    test(`${what}: ${title}`, async () => {
      await assert.rejects(run(title, store, restart), { code: 'ERR_ASSERTION' });
      await run(title, new MemoryStore());
    });
  }
});

function lengthening(method: 'acquire' | 'acquireShared'): LockStore {
  const store = new MemoryStore();
  return altered(store, {
    async [method](name: string, token: string, ttl: number, ...rest: [number]) {
      const attempt = await store[method](name, token, ttl, ...rest);
      if (attempt.granted) await store.extend(name, token, ttl);
      return attempt;
    },
  });
}

/** Like a database that counts changed rows: setting the same expiry, in whole milliseconds, is no change. */
function tellingChanges(): LockStore {
  const store = new MemoryStore();
  let last = 0;
  return altered(store, {
    async extend(name, token, ttl) {
      const end = Math.floor(performance.now()) + ttl;
      const isChanged = end !== last;
      last = end;
      return (await store.extend(name, token, ttl)) && isChanged;
    },
  });
}

/** Compares the token only with that of the last holder, and ignores the expiry. */
function keepingExpired(method: 'extend' | 'release'): LockStore {
  const store = new MemoryStore();
  const last = new Map<string, string>();
  return altered(store, {
    async acquire(name, token, ...rest) {
      const attempt = await store.acquire(name, token, ...rest);
      if (attempt.granted) last.set(name, token);
      return attempt;
    },
    async [method](name: string, token: string, ttl: number) {
      const request =
        method === 'extend' ? store.extend(name, token, ttl) : store.release(name, token);
      return (await request) || last.get(name) === token;
    },
  });
}

function cutting(cut: (token: string) => string): LockStore {
  const store = new MemoryStore();
  return altered(store, {
    acquire: (name, token, ttl) => store.acquire(name, cut(token), ttl),
    extend: (name, token, ttl) => store.extend(name, cut(token), ttl),
    release: (name, token) => store.release(name, cut(token)),
  });
}

/** Like a store that rounds the remaining time down, and treats 0 as unknown. */
function forgettingTheEnd(): LockStore {
  const store = new MemoryStore();
  return altered(store, {
    async acquire(...request) {
      const attempt = await store.acquire(...request);
      if (attempt.granted || Number(attempt.retryAfter) > 20) return attempt;
      return { ...attempt, retryAfter: undefined };
    },
  });
}

function wakingTheRefused(): LockStore {
  const store = new MemoryStore();
  let isAwaited = false;
  return altered(store, {
    async acquire(...request) {
      const attempt = await store.acquire(...request);
      isAwaited ||= !attempt.granted;
      return attempt;
    },
    watch: (name, wake) => store.watch(name, (news) => isAwaited && wake(news)),
  });
}
