/** The library in unusual processes: with few timers, fake timers, snapshots or other contexts. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, mock, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import FakeTimers from '@sinonjs/fake-timers';
import { build } from 'esbuild';
import { execa } from 'execa';
import { acquire, followFakeTimers } from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const thief = 'f'.repeat(32);
let home: string;

/** The path of a bundle of the library and its stores. */
before(async () => {
  home = await mkdtemp(join(tmpdir(), 'dlock-surroundings-'));
  const modules = ['index', 'stores/memory/index', 'stores/file/index'];
  await bundle(modules.map((path) => `export * from './src/${path}.ts';`).join('\n'), 'dlock.cjs');
});
after(() => rm(home, { recursive: true, force: true }));

async function bundle(contents: string, name: string): Promise<string> {
  const outfile = join(home, name);
  const stdin = { contents, resolveDir: root };
  await build({ stdin, outfile, bundle: true, platform: 'node', format: 'cjs' });
  return outfile;
}

let programs = 0;

/** Runs a program in a process of its own, with the library as `dlock`. */
async function program(source: string, ...flags: string[]) {
  const file = join(home, `${++programs}.cjs`);
  await writeFile(file, `const dlock = require('./dlock.cjs');\n${source}`);
  return execa(process.execPath, [...flags, file], { reject: false, timeout: 60_000 });
}

describe('a waiting caller keeps its process alive', { concurrency: true }, () => {
  const lease = 'await dlock.tryAcquire(store, "a"';
  const holders: Record<string, string> = {
    'behind a lease of its own': `const lease = ${lease});`,
    'behind a lease of its own that lapses': `const lease = ${lease}, { renew: false, ttl: 60_000 });`,
    'behind another holder': `await store.acquire('a', '${thief}', 60_000);`,
  };
  for (const [where, hold] of Object.entries(holders)) {
    test(where, async () => {
      const { stdout, stderr, exitCode } = await program(`
        async function main() {
          const store = new dlock.MemoryStore();
          ${hold}
          await dlock.acquire(store, 'a', { wait: 300 }).catch(({ code }) => console.log(code));
        }
        main();
      `);
      assert.deepEqual([stdout, stderr, exitCode], ['ERR_DLOCK_TIMEOUT', '', 0]);
    });
  }

  test('without a time limit, for as long as the wait lasts', async () => {
    const { stdout } = await program(`
      async function main() {
        const store = new dlock.MemoryStore();
        await dlock.tryAcquire(store, 'a', { ttl: 3_000, renew: false });
        await dlock.acquire(store, 'a');
        console.log('granted');
      }
      main();
    `);
    assert.equal(stdout, 'granted');
  });
});

test('a process that waits to lead stays alive, even in an outage, and prints nothing', async () => {
  const { stdout, stderr, exitCode } = await program(`
    const store = new dlock.MemoryStore({ ttl: 3_000 });
    let failures = 2;
    const flaky = {
      ttl: store.ttl,
      async acquire(...request) {
        if (failures-- > 0) throw new Error('the connection was cut');
        return store.acquire(...request);
      },
      extend: (...request) => store.extend(...request),
      release: (...request) => store.release(...request),
    };
    async function main() {
      await store.acquire('a', '${thief}', 1_500);
      console.log(await dlock.lead(flaky, 'a', () => 'led'));
    }
    main();
  `);
  assert.deepEqual([stdout, stderr, exitCode], ['led', '', 0]);
});

test('Dlock runs where Temporal is missing', async () => {
  const source = `
    const store = new dlock.MemoryStore({ ttl: '1m' });
    dlock.once(store, 'a', '2026-11', () => typeof Temporal, { wait: '1s' }).then(console.log);
  `;
  const { stdout } = await program(source, '--no-harmony-temporal');
  assert.equal(stdout, "{ ran: true, value: 'undefined' }");
});

test('`remaining` serves as a time limit, on the real clock', async () => {
  await using lease = await acquire(new MemoryStore(), 'a');
  for (let i = 0; i < 5; i++) assert.equal(AbortSignal.timeout(lease.remaining).aborted, false);
});

for (const [flag, other] of [
  ['write', 'read'],
  ['read', 'write'],
] as const) {
  test(`if --allow-fs-${flag} names a directory that does not exist yet, the error has the remedy`, async () => {
    const directory = join(home, `locks-${flag}`);
    const source = `dlock.locked(new dlock.FileStore(${JSON.stringify(directory)}), 'a', () => {})
      .then(({ ran }) => console.log(ran), (error) => console.log(error.refusal, error.message));`;
    const start = (...flags: string[]) =>
      program(source, '--permission', `--allow-fs-read=${join(home, 'dlock.cjs')}`, ...flags);
    const { stdout } = await start(`--allow-fs-${flag}=${directory}`, `--allow-fs-${other}=*`);
    assert.match(stdout, /^locks-fail /);
    await rm(directory, { recursive: true });
    const remedy = stdout.replaceAll("'", '').match(/--allow-fs-\w+=\S+\*/g) ?? [];
    assert.equal((await start(...remedy)).stdout, 'true');
  });
}

const fakes = {
  'node:test'() {
    mock.timers.enable({ apis: ['setTimeout', 'Date'] });
    return { tick: (ms: number) => mock.timers.tick(ms), uninstall: () => mock.timers.reset() };
  },
  'Sinon, Jest and Vitest': () =>
    FakeTimers.install({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] }),
};
for (const [library, fake] of Object.entries(fakes)) {
  test(`the fake timers of ${library} are followed on request, and otherwise ignored`, async (t) => {
    const timers = fake();
    t.after(() => timers.uninstall());
    const restore = followFakeTimers();
    const store = new MemoryStore();
    const kept = await acquire(store, 'kept');
    const lapsing = await acquire(store, 'lapsing', { ttl: '5m', renew: false });
    const timedOut = assert.rejects(acquire(store, 'kept', { wait: '9m' }), {
      code: 'ERR_DLOCK_TIMEOUT',
    });
    for (let second = 0; second < 600; second++) {
      timers.tick(1_000);
      await new Promise(setImmediate);
    }
    assert.deepEqual([lapsing.held, await kept.release()], [false, true]);
    await timedOut;
    restore();

    await using lease = await acquire(store, 'real');
    timers.tick(3_600_000);
    await assert.rejects(acquire(store, 'real', { wait: 20 }), { code: 'ERR_DLOCK_TIMEOUT' });
    assert.ok(lease.held);
  });
}

test('a lease works with timers that are numbers, as in a browser', async () => {
  const { stdout, stderr } = await program(
    `
    async function main() {
      const store = new dlock.MemoryStore();
      const lease = await dlock.tryAcquire(store, 'a');
      console.log(await dlock.locked(store, 'a', () => {}, { wait: 100 }), lease.held);
      console.log(await lease.release(), await dlock.locked(store, 'a', () => 1));
      process.exit();
    }
    main();
  `,
    '--import',
    `data:text/javascript,${encodeURIComponent(`
      import timers from 'node:timers';
      const started = new Map();
      const { setTimeout, clearTimeout } = timers;
      timers.setTimeout = (...call) => {
        const timer = setTimeout(...call);
        started.set(Number(timer), timer);
        return Number(timer);
      };
      timers.clearTimeout = (id) => clearTimeout(started.get(id));
    `)}`,
  );
  assert.equal(stderr, '');
  assert.equal(stdout, "{ ran: false, reason: 'held' } true\ntrue { ran: true, value: 1 }");
});

test('an overdue timer is never set with a negative delay, about which Node.js warns', async () => {
  const entry = await bundle(
    `
    import { Alarm } from './src/base/time/alarm.ts';
    new Alarm(() => console.log('rang'), 'awaited').set(0);
  `,
    'overdue.cjs',
  );
  const told = `data:text/javascript,${encodeURIComponent(`
    import timers from 'node:timers';
    const { setTimeout } = timers;
    timers.setTimeout = (callback, ms) => {
      console.log(ms < 0 ? 'negative' : 'set');
      return setTimeout(callback, ms);
    };
  `)}`;
  const { stdout } = await execa(process.execPath, ['--import', told, entry]);
  assert.equal(stdout, 'set\nrang');
});

test('two processes from the same startup snapshot never use the same token', async (t) => {
  const blob = join(home, 'snapshot.blob');
  const probe = await bundle('globalThis.kept = new (class extends Error {})();', 'probe.cjs');
  const { signal } = await execa(
    process.execPath,
    ['--snapshot-blob', blob, '--build-snapshot', probe],
    { reject: false },
  );
  if (signal) return t.skip('this Node.js crashes if a snapshot contains an error, as 22.24 does');
  const program = `
    import { tryAcquire } from './src/index.ts';
    import { MemoryStore } from './src/stores/memory/index.ts';
    import v8 from 'node:v8';
    const take = () => tryAcquire(new MemoryStore(), 'import', { renew: false });
    take().then((lease) => lease.release());
    v8.startupSnapshot.setDeserializeMainFunction(async () => {
      const leases = [await take(), await take()];
      console.log(leases.map(({ token }) => token).join(' '));
      for (const lease of leases) await lease.release();
    });
  `;
  const entry = await bundle(program, 'snapshot.cjs');
  await execa(process.execPath, ['--snapshot-blob', blob, '--build-snapshot', entry]);
  const start = () => execa(process.execPath, ['--snapshot-blob', blob]);
  const tokens = [await start(), await start()].flatMap(({ stdout }) => stdout.split(' '));
  for (const token of tokens) assert.match(token, /^[0-9a-f]{32}$/);
  assert.equal(new Set(tokens).size, 4);
});

test('a lease that is renewed does not keep its process alive', async () => {
  const { stdout, stderr, exitCode } = await program(`
    dlock.tryAcquire(new dlock.MemoryStore(), 'a').then((lease) => {
      console.log(lease.held, process.getActiveResourcesInfo().includes('Timeout'));
    });
  `);
  assert.deepEqual([stdout, stderr, exitCode], ['true false', '', 0]);
});

test('a pending request keeps the process alive', async () => {
  const { stdout } = await program(`
    async function main() {
      const silent = { acquire: () => new Promise(() => {}), extend() {}, release() {}, timeout: 300 };
      const tell = ({ code }) => console.log(code);
      dlock.acquire(silent, 'import').catch(tell);
    }
    main();
  `);
  assert.equal(stdout, 'ERR_DLOCK_STORE');
});

test('signals, `Leases` and disposal work in a node:vm context, in which some test runners load modules', async () => {
  const { stdout, stderr } = await program(`
    const vm = require('node:vm');
    const { readFileSync } = require('node:fs');
    const { AbortController, AbortSignal, performance, setTimeout } = globalThis;
    const context = vm.createContext({ AbortController, AbortSignal, performance, setTimeout, process });
    const wrap = vm.runInContext(
      '(function (require, module, exports) {' + readFileSync(__dirname + '/dlock.cjs', 'utf8') + '\\n})',
      context,
    );
    const loaded = { exports: {} };
    wrap(require, loaded, loaded.exports);
    const { acquire, acquireAll, MemoryStore, tryAcquire } = loaded.exports;
    async function main() {
      const store = new MemoryStore();
      const controller = new AbortController();
      const { signal } = controller;
      const lease = await tryAcquire(store, 'a', { signal });
      const waiting = acquire(store, 'a', { signal });
      controller.abort('enough');
      console.log(lease.held, await waiting.catch((reason) => reason));
      await lease[Symbol.asyncDispose]();
      const leases = await acquireAll(store, ['a', 'b']);
      await leases[Symbol.asyncDispose]();
      console.log((await tryAcquire(store, 'a')).held);
      await (await store.watch('c', () => {}))[Symbol.asyncDispose]();
    }
    main();
  `);
  assert.deepEqual([stdout, stderr], ['true enough\ntrue', '']);
});

test('the library works in a runtime without startup snapshots, such as Bun before 1.4', async () => {
  const unknown = `data:text/javascript,${encodeURIComponent(`
    import v8 from 'node:v8';
    v8.startupSnapshot.isBuildingSnapshot = () => {
      const error = new Error('not implemented');
      // Node.js calls this function, too.
      if (!error.stack.split('\\n')[2].includes('node:')) throw error;
    };
  `)}`;
  const take =
    "dlock.tryAcquire(new dlock.MemoryStore(), 'a').then(({ held }) => console.log(held));";
  const { stdout, stderr } = await program(take, '--import', unknown);
  assert.deepEqual([stdout, stderr], ['true', '']);
});

test('a callback of the user that throws is an uncaught exception, and renewals go on', async () => {
  const { stdout, stderr } = await program(`
    process.on('uncaughtException', ({ message }) => console.log(message));
    const careless = () => { throw new Error('careless'); };
    const silent = {
      timeout: 100,
      acquire: () => new Promise(() => {}),
      extend: async () => true,
      release: async () => true,
      get connected() { throw new Error('a getter'); },
    };
    async function main() {
      const store = new dlock.MemoryStore();
      const kept = await dlock.tryAcquire(store, 'kept', { ttl: 4_500 });
      const lost = await dlock.tryAcquire(store, 'lost', { ttl: 2_500, renew: false });
      lost.signal.addEventListener('abort', careless);
      const unsubscribe = dlock.subscribe('lost', careless);
      await dlock.tryAcquire(silent, 'a').catch(({ code }) => console.log(code));
      await dlock.acquire(store, 'kept', { wait: 5_000 }).catch(({ code }) => console.log(code));
      unsubscribe();
      console.log(kept.held, await kept.release());
    }
    main();
  `);
  // The first three come from independent timers, in any order.
  const told = ['ERR_DLOCK_STORE', 'ERR_DLOCK_TIMEOUT', 'careless', 'careless', 'true true'];
  assert.deepEqual([stdout.split('\n').sort(), stderr], [told, '']);
});
