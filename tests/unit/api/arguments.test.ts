/** Invalid options, names and bodies are rejected before any request, with a helpful message. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { adopt } from '../../../src/api/adopt.js';
import { acquireAll } from '../../../src/api/all/index.js';
import { lead } from '../../../src/api/lead.js';
import { locked } from '../../../src/api/locked.js';
import { once } from '../../../src/api/once.js';
import { lockNamed, partsOf, periodLock } from '../../../src/base/arguments/names.js';
import { subscribe } from '../../../src/base/events.js';
import type { Lease } from '../../../src/lease/lease.js';
import { openStore } from '../../../src/open/index.js';
import { schema } from '../../../src/stores/dynamodb/index.js';
import { ScriptedStore } from '../../support/scripted-store.js';

let store: ScriptedStore;
beforeEach(() => {
  store = new ScriptedStore();
});

const ticket = { name: 'import', token: 'f'.repeat(32), ttl: 20_000 };

/** Every function that takes a lock, called with some options. */
const functions: Record<string, (options: object) => Promise<unknown>> = {
  tryAcquire: (options) => tryAcquire(store, 'import', options),
  acquire: (options) => acquire(store, 'import', options),
  locked: (options) => locked(store, 'import', () => {}, options),
  once: (options) => once(store, 'import', '2026-11-24T05', () => {}, options),
  adopt: (options) => adopt(store, ticket, options),
};

async function assertRefused(
  outcome: Promise<unknown>,
  type: typeof TypeError | typeof RangeError,
  ...says: RegExp[]
): Promise<void> {
  await assert.rejects(outcome, (error: Error) => {
    assert.ok(error instanceof type, String(error));
    for (const text of [/"import"/, ...says]) assert.match(error.message, text);
    return true;
  });
  assert.deepEqual(store.requests, []);
}

describe('unknown options', () => {
  for (const [name, call] of Object.entries(functions)) {
    test(`${name} rejects with a TypeError that names the option`, async () => {
      await assertRefused(call({ retries: 3 }), TypeError, /"retries"/, /it takes ttl, renew/);
      await assertRefused(call({ ttl: 900, leaseTime: 5 }), TypeError, /"leaseTime"/);
    });
  }

  test('an option of another function is unknown as well', async () => {
    for (const name of ['tryAcquire', 'adopt']) {
      await assertRefused(functions[name]?.({ wait: 5_000 }) as never, TypeError, /"wait"/);
    }
    for (const name of ['tryAcquire', 'acquire', 'locked', 'adopt']) {
      await assertRefused(functions[name]?.({ retain: 5_000 }) as never, TypeError, /"retain"/);
    }
  });

  test('an option that is undefined is ignored', async () => {
    for (const call of Object.values(functions)) {
      const given = (await call({ ttl: undefined, retries: undefined })) as Partial<Lease>;
      // The next caller waits for as long as this one holds the lock.
      await given.release?.();
    }
  });

  test('release rejects an unknown option, and can then be called again', async () => {
    const lease = await tryAcquire(store, 'import');
    assert.ok(lease);
    const wrong = lease.release({ afterMs: 5 } as never);
    await assert.rejects(wrong, /Unknown option "afterMs".*"import".*after/);
    assert.equal(await lease.release(), true);
  });
});

test('a function in the place of the options has a message of its own', async () => {
  const body = () => {};
  const swapped = locked(store, 'import', { wait: 1 } as never, body as never);
  await assertRefused(swapped, TypeError, /The body.*must be a function.*an object with/);
  const missing = once(store, 'import', '2026-11-24T05', undefined as never);
  await assertRefused(missing, TypeError, /The body.*not undefined/);
  const withoutPeriod = once(store, 'import', body as never, undefined as never);
  await assertRefused(withoutPeriod, TypeError, /The period.*not a function/);
  const withoutStore = locked('import' as never, body as never, undefined as never);
  await assertRefused(
    withoutStore,
    TypeError,
    /first argument must be a LockStore, .* not "import"/,
  );
});

describe('an object in the place of the options', () => {
  for (const [name, call] of Object.entries(functions)) {
    test(`${name} refuses one that has none of its options`, async () => {
      const others = [AbortSignal.abort(), new Date(), new Map(), [], Promise.resolve({}), null];
      for (const other of [...others, Temporal.Duration.from('PT5M')])
        await assertRefused(call(other as never), TypeError, /The options .* \{ ttl, renew, /);
    });
  }

  test('release refuses it, and keeps the lock', async () => {
    await using lease = await acquire(store, 'import');
    const minutes = Temporal.Duration.from('PT5M');
    await assert.rejects(
      lease.release(minutes as never),
      /\{ after \}, not an instance of Duration/,
    );
    assert.ok(lease.held);
  });

  test('options may be an instance, have no prototype, or come from another context', async () => {
    class Config {
      get ttl() {
        return 7_000;
      }
    }
    const bare = Object.assign(Object.create(null), { ttl: 7_000 });
    for (const options of [new Config(), bare, runInNewContext('({ ttl: 7000 })')]) {
      await using _ = await acquire(store, 'import', options);
      assert.equal(store.requests.at(-1)?.ttl, 7_000);
    }
    await using _ = await acquire(store, 'import', runInNewContext('({})'));
  });
});

test('a function that takes no options refuses them', async () => {
  await using opened = await openStore('memory:');
  await using lease = await acquire(opened, 'import');
  const refusal = /^TypeError: Unknown option "\w+" of .*: it takes none$/;
  // @ts-expect-error
  assert.throws(() => lease.handOver({ ttl: '1h' }), refusal);
  // @ts-expect-error
  assert.throws(() => subscribe('renewed', () => {}, { signal: lease.signal }), refusal);
  // @ts-expect-error
  await assert.rejects(opened.close({ wait: '25s' }), refusal);
  assert.throws(() => schema({ table: 'locks' } as never), /^TypeError: The table .* be a name/);
  assert.ok(lease.held);
});

test('adopt rejects a ttl that acquire would reject', async () => {
  for (const ttl of [Infinity, NaN, 0, -1, 1.5]) {
    await assertRefused(adopt(store, ticket, { ttl }), RangeError, new RegExp(`not ${ttl}`));
  }
  await assertRefused(adopt(store, ticket, { ttl: '5' }), TypeError, /"5"/);
  const lease = await adopt(store, ticket, { ttl: 60_000 });
  assert.equal(store.requests[0]?.ttl, 20_000, 'never more than the ticket’s');
  await lease?.release();
});

test('the timeout of a store must be one that Node.js can wait for', async () => {
  const patient = { ...ticket, acquire() {}, extend() {}, release() {}, timeout: 2 ** 31 };
  await assertRefused(tryAcquire(patient as never, 'import'), RangeError, /timeout/, /2147483648/);
});

describe('names of locks', () => {
  test('must not begin with NUL', async () => {
    for (const name of ['\0', '\0import', '\0\0import', periodLock('import', '2026-11-24T05')]) {
      await assert.rejects(tryAcquire(store, name), /must not begin with NUL/);
      await assert.rejects(adopt(store, { ...ticket, name }), /must not begin with NUL/);
    }
    assert.deepEqual(store.requests, []);
  });

  test('differ for each lock and period', () => {
    const parts = ['a', 'b', '@', '"', ',', '["', '\0', 'a@b', 'a","b', '\\'];
    const names = new Set<string>();
    for (const lock of parts) {
      for (const period of parts) {
        const name = periodLock(lock, period);
        names.add(name);
        assert.deepEqual(partsOf(name), { lock, period });
        assert.match(name, /^\0\0[^\0]/, 'no key of a fence, whatever the prefix');
      }
    }
    assert.equal(names.size, parts.length ** 2);
  });

  test('show the period as the caller wrote it', async () => {
    assert.equal(
      lockNamed(periodLock('import', '2026-11-24T05')),
      'lock "import", period "2026-11-24T05"',
    );
    store.answers.acquire = [{ granted: true }, new Error('no route')];
    const failing = once(store, 'import', '2026-11-24T05', () => {});
    await assert.rejects(failing, {
      lock: 'import',
      message: /lock "import", period "2026-11-24T05"/,
    });
  });
});

test('a period must be a string', async () => {
  for (const period of ['', 5, undefined, 'a\ud800b']) {
    const failing = once(store, 'import', period as never, () => {});
    await assertRefused(failing, TypeError, /The period/);
  }
});

test('a name with more than a million characters is rejected before any request', async () => {
  const long = 'n'.repeat(1_000_001);
  const calls = {
    tryAcquire: tryAcquire(store, long),
    acquire: acquire(store, long),
    locked: locked(store, long, () => {}),
    once: once(store, long, '2026-11-24T05', () => {}),
    'the period of once': once(store, 'import', long, () => {}),
    lead: lead(store, long, () => {}),
    acquireAll: acquireAll(store, ['import', long]),
    adopt: adopt(store, { ...ticket, name: long }),
  };
  for (const [name, call] of Object.entries(calls)) {
    await assert.rejects(call, (error: Error) => {
      assert.ok(error instanceof RangeError, name);
      assert.match(error.message, /at most 1000000 characters, not 1000001/);
      return error.message.length < 300;
    });
  }
  assert.deepEqual(store.requests, []);
  assert.ok(await tryAcquire(store, long.slice(1)));
});

test('a ttl that looks like seconds is rejected with a hint at milliseconds', async () => {
  store.answers.acquire = [
    () => new Promise((resolve) => setTimeout(resolve, 40, { granted: true })),
  ];
  await assert.rejects(tryAcquire(store, 'import', { ttl: 30 }), {
    name: 'StoreError',
    message: /"import": the answer came only after its ttl of 30 milliseconds$/,
  });
});

test('messages call the objects of Dlock by their public names', async () => {
  const refusalOf = (signal: unknown) =>
    tryAcquire(store, 'other', { signal } as never).catch((error) => error.message);
  await using lease = await acquire(store, 'import');
  assert.match(await refusalOf(lease), /not an instance of Lease$/);
  await using leases = await acquireAll(store, ['a', 'b']);
  assert.match(await refusalOf(leases), /not an instance of Leases$/);
  const ran = await once(store, 'report', '2026-11-24T05', (...given) => refusalOf(given[1]));
  assert.match(ran.ran && ran.value, /not an instance of Run$/);
});

test('a store that cannot record a run is refused with the remedy, and without its class', async () => {
  const running = once(store, 'import', '2026-11-24T05', (_lease, _run) => {});
  await assert.rejects(running, /remove the body's second parameter, or keep .* MongoDB$/);
});
