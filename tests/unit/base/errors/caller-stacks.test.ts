/** The stack of a `StoreError` or a `LeaseLostError` names the function of the application that has awaited the call. */
import assert from 'node:assert/strict';
import { after, beforeEach, type TestContext, test } from 'node:test';
import { pause } from '../../../../src/base/time/clock.js';
import { doneToken } from '../../../../src/base/token-format.js';
import {
  acquire,
  acquireAll,
  adopt,
  type Lease,
  LeaseLostError,
  type LockStore,
  lead,
  locked,
  once,
  StoreError,
  subscribe,
  tryAcquire,
  tryAcquireAll,
} from '../../../../src/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { never } from '../../../support/scripted-store.js';

type Call = () => Promise<unknown>;

const clock = useFakeClock();
const published = new Set<Error>();
after(subscribe('store-error', ({ error }) => published.add(error)));
let store: LockStore;
/** Runs before each request, which fails if it rejects. */
let fault: ((token: string) => unknown) | undefined;

beforeEach(() => {
  const memory = new MemoryStore();
  const arrive = (token: string) => pause(1).then(() => fault?.(token));
  fault = undefined;
  store = {
    acquire: (name, token, ttl) => arrive(token).then(() => memory.acquire(name, token, ttl)),
    extend: (name, token, ttl) => arrive(token).then(() => memory.extend(name, token, ttl)),
    release: (name, token) => arrive(token).then(() => memory.release(name, token)),
  };
});

const down = () => Promise.reject(new Error('connection refused'));
const nothing = () => {};

async function importPrices(call: Call): Promise<void> {
  await call();
}

const errorOf = (call: Call): Promise<StoreError> =>
  clock.passing(
    importPrices(call).then(
      () => assert.fail('it has succeeded'),
      (error) => error,
    ),
  );

async function assertNamesCaller(call: Call, name = 'StoreError'): Promise<StoreError> {
  const error = await errorOf(call);
  assert.ok(error.stack?.startsWith(`${name}: ${error.message}\n`), error.stack);
  assert.match(`${error.stack}`, /at async importPrices /);
  return error;
}

function jobOf(t: TestContext, body: (lease: Lease) => unknown, signal?: AbortSignal) {
  const job = schedule(store, 'job', '@yearly', body, { catchUp: 0, onError: nothing, signal });
  t.after(() => void job.stop());
  return job;
}

const ticket = { name: 'x', token: 'a'.repeat(32), ttl: 30_000 };
const calls: Record<
  string,
  (options: { signal?: AbortSignal }, t: TestContext) => Promise<unknown>
> = {
  tryAcquire: (options) => tryAcquire(store, 'x', options),
  acquire: (options) => acquire(store, 'x', options),
  'acquire with waitForStore': (options) =>
    acquire(store, 'x', { ...options, wait: '8s', waitForStore: true }),
  tryAcquireAll: (options) => tryAcquireAll(store, ['x', 'y'], options),
  acquireAll: (options) => acquireAll(store, ['x', 'y'], options),
  locked: (options) => locked(store, 'x', nothing, options),
  once: (options) => once(store, 'x', '2026-11-24T05', nothing, options),
  adopt: (options) => adopt(store, ticket, options),
  'job.run': ({ signal }, t) => jobOf(t, nothing, signal).run(),
};

for (const [what, how] of Object.entries({ fails: down, 'is silent': () => never })) {
  for (const [name, call] of Object.entries(calls)) {
    test(`${name} names its caller if the store ${what}`, async (t) => {
      fault = how;
      assert.ok(published.has(await assertNamesCaller(() => call({}, t))));
    });
  }

  for (const method of ['extend', 'release'] as const) {
    test(`${method} of one or several leases names its caller if the store ${what}`, async () => {
      const taken = Promise.all([acquire(store, 'x'), acquireAll(store, ['y', 'z'])]);
      for (const lease of await clock.passing(taken)) {
        fault = how;
        await assertNamesCaller(() => lease[method]());
      }
    });
  }
}

test('a wait that ends before the first answer names its caller', async () => {
  fault = () => never;
  await assertNamesCaller(() => acquire(store, 'x', { wait: 100 }));
});

test('once and job.run name their caller if the finished work cannot be recorded', async (t) => {
  const body = () => {
    fault = (token) => token === doneToken && down();
  };
  for (const call of [() => once(store, 'x', '2026-11-24T05', body), () => jobOf(t, body).run()]) {
    fault = undefined;
    assert.match((await assertNamesCaller(call)).message, /^The work was done/);
  }
});

test('callers that share a failed attempt each get their own stack, and the same cause', async () => {
  fault = down;
  const callers = [
    async function sendMail() {
      await acquire(store, 'x');
    },
    async function writeReport() {
      await acquire(store, 'x');
    },
  ];
  const [first, second] = await clock.passing(
    Promise.all(callers.map((caller) => caller().catch((error) => error))),
  );
  const named = [first, second].map(({ stack }) => stack.match(/sendMail|writeReport/g));
  assert.deepEqual(named, [['sendMail'], ['writeReport']]);
  assert.ok(published.has(first));
  assert.deepEqual(second, first);
  assert.equal(second.cause, first.cause);
});

test('a second release rejects with the same error, and leaves its stack alone', async () => {
  const lease = await clock.passing(acquire(store, 'x'));
  fault = down;
  const error = await errorOf(() => lease.release());
  const { stack } = error;
  await assert.rejects(lease.release(), (again) => again === error && error.stack === stack);
});

test('a listener may freeze the error', async (t) => {
  const lease = await clock.passing(acquire(store, 'y'));
  t.after(subscribe('store-error', ({ error }) => Object.freeze(error)));
  fault = down;
  await assertNamesCaller(() => acquire(store, 'x'));
  assert.ok((await errorOf(() => lease.release())) instanceof StoreError);
});

async function assertUntouched(call: (own: StoreError) => Promise<unknown>): Promise<void> {
  const own = new StoreError('of the application', { lock: 'other', operation: 'acquire' });
  const { stack } = own;
  assert.equal(await errorOf(() => call(own)), own);
  assert.equal(own.stack, stack);
}

for (const [name, call] of Object.entries(calls)) {
  test(`${name} leaves the reason of its signal untouched`, (t) =>
    assertUntouched((own) => {
      const abort = new AbortController();
      fault = () => abort.abort(own);
      return call({ signal: abort.signal }, t);
    }));
}

test('the error of a body stays untouched', async (t) => {
  const throwing = (own: Error) => () => {
    throw own;
  };
  await assertUntouched((own) => locked(store, 'x', throwing(own)));
  await assertUntouched((own) => once(store, 'x', '2026-11-24T05', throwing(own)));
  await assertUntouched((own) => lead(store, 'x', throwing(own)));
  await assertUntouched((own) => jobOf(t, throwing(own)).run());
});

type Held = Pick<Lease, 'held' | 'signal' | 'assertHeld' | 'extend'>;
type Body = (lease: Held) => Promise<unknown>;

const holders: Record<string, (body: Body, t: TestContext) => Promise<unknown>> = {
  locked: (body) => locked(store, 'x', body),
  once: (body) => once(store, 'x', '2026-11-24T05', body),
  'job.run': (body, t) => jobOf(t, body).run(),
  async 'await using'(body) {
    await using lease = await acquire(store, 'x');
    await body(lease);
    lease.assertHeld();
  },
  async 'await using of several leases'(body) {
    await using leases = await acquireAll(store, ['x', 'y']);
    await body(leases);
    leases.assertHeld();
  },
};

const reactions: Record<string, (lease: Held) => unknown> = {
  returns: nothing,
  'calls assertHeld': (lease) => lease.assertHeld(),
  'calls extend': (lease) => lease.extend(),
  'throws the reason of the signal': (lease) => lease.signal.throwIfAborted(),
  'calls extend in a timer': (lease) =>
    new Promise((resolve) => setImmediate(() => void lease.extend().catch(nothing).then(resolve))),
};

/** Lets all renewals fail, and resolves to the reason of the signal. */
async function lose({ signal }: Held): Promise<unknown> {
  fault = down;
  await new Promise((resolve) => signal.addEventListener('abort', resolve));
  fault = undefined;
  return signal.reason;
}

for (const [holder, hold] of Object.entries(holders)) {
  for (const [reaction, react] of Object.entries(reactions)) {
    test(`${holder}: the loss names the caller if the work then ${reaction}`, async (t) => {
      let reason: unknown;
      const body: Body = async (lease) => {
        reason = await lose(lease);
        await react(lease);
      };
      assert.equal(await assertNamesCaller(() => hold(body, t), 'LeaseLostError'), reason);
    });
  }

  test(`${holder}: a frozen loss stays the same object`, async (t) => {
    let reason: unknown;
    const body: Body = async (lease) => {
      reason = Object.freeze(await lose(lease));
    };
    assert.equal(await errorOf(() => hold(body, t)), reason);
  });
}

test("the application's Error.stackTraceLimit stays as it is", async () => {
  const limit = Error.stackTraceLimit;
  await errorOf(() => locked(store, 'x', lose));
  assert.equal(Error.stackTraceLimit, limit);
});

test('the loss keeps the stack of the first call that has thrown it', async () => {
  const error = await errorOf(() =>
    locked(store, 'x', async function writeRows(lease) {
      await lose(lease);
      lease.assertHeld();
    }),
  );
  assert.match(`${error.stack}`, /at writeRows /);
});

test('the loss keeps the stack of the work that has noticed it', async () => {
  const error = await errorOf(() =>
    locked(store, 'x', function writeRows(lease) {
      clock.block(60_000);
      lease.signal.throwIfAborted();
    }),
  );
  assert.match(`${error.stack}`, /at writeRows /);
});

test('the loss names the caller although a listener has released the lease', async () => {
  const body = async (lease: Lease) => {
    lease.signal.addEventListener('abort', () => void lease.release());
    await lose(lease);
    await pause(1);
  };
  await assertNamesCaller(() => locked(store, 'x', body), 'LeaseLostError');
});

test('assertHeld of several leases names its caller, and repeated calls add no frames', async () => {
  const leases = await clock.passing(acquireAll(store, ['x', 'y']));
  const loss = (await clock.passing(lose(leases))) as Error;
  const stacks = [1, 2].map(function writeRows() {
    assert.throws(() => leases.assertHeld());
    return `${loss.stack}`;
  });
  assert.match(`${stacks[0]}`, /at writeRows /);
  assert.equal(stacks[1], stacks[0]);
  await clock.passing(leases.release());
});

test('the stack of a loss stays short if a thousand callers get it', async () => {
  const error = await assertNamesCaller(
    () =>
      locked(store, 'x', async (lease) => {
        const lost = lose(lease);
        await Promise.all(
          Array.from({ length: 1_000 }, async () => {
            await lost;
            lease.assertHeld();
          }),
        );
      }),
    'LeaseLostError',
  );
  assert.ok(`${error.stack}`.split('\n').length < 100, error.stack);
});

test('only the first 100 calls on a lost lease capture a stack', async (t) => {
  const lease = await clock.passing(acquire(store, 'x'));
  await clock.passing(lose(lease));
  const capture = t.mock.method(Error, 'captureStackTrace');
  for (let call = 0; call < 1_000; call++) assert.throws(() => lease.assertHeld(), LeaseLostError);
  assert.equal(capture.mock.callCount(), 100);
  await clock.passing(lease.release());
});

test("a failure of the application's Error.prepareStackTrace does not hide a loss", async (t) => {
  const { prepareStackTrace } = Error;
  t.after(() => Object.assign(Error, { prepareStackTrace }));
  const body = async (lease: Lease) => {
    await lose(lease);
    Error.prepareStackTrace = () => {
      throw new TypeError('this frame has no file');
    };
  };
  assert.ok((await errorOf(() => locked(store, 'x', body))) instanceof LeaseLostError);
});

test('recordIn names its caller if the store says that the lease is lost', async () => {
  store = { ...store, record: async () => false };
  const record = () => once(store, 'x', '2026-11-24T05', (_, run) => run.recordIn(async () => []));
  await assertNamesCaller(record, 'LeaseLostError');
});

test('a LeaseLostError of the application stays untouched', async () => {
  const own = new LeaseLostError('of the application', { lock: 'x' });
  const { stack } = own;
  const body = (lease: Lease) => lose(lease).then(() => Promise.reject(own));
  assert.equal(await errorOf(() => locked(store, 'x', body)), own);
  assert.equal(own.stack, stack);
});
