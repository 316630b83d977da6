/** The example for NestJS. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Inject, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type LockStore, tryAcquire } from 'dlock-js';
import { eventually } from '../../src/testing/fixture.js';
import { Project, shown } from '../../tests/integration/docs/reader.js';
import { DlockModule, Jobs, LOCK_STORE } from '../nestjs-jobs.js';
import { ownDirectory } from './two-stores.js';

@Injectable()
class Orders {
  @Inject(LOCK_STORE) readonly store!: LockStore;
}

@Module({ imports: [DlockModule], providers: [Orders] })
class AppModule {}

async function startTwoInstances() {
  process.env.DLOCK_STORE = pathToFileURL(ownDirectory()).href;
  const start = () => NestFactory.createApplicationContext(AppModule, { logger: false });
  return [await start(), await start()] as const;
}

test('two instances run a job once for each time, and a shutdown lets it finish', async () => {
  const apps = await startTwoInstances();
  const periods: string[] = [];
  const aborted: boolean[] = [];
  let isClosing = false;
  const body: Parameters<Jobs['add']>[2] = async ({ signal }, { period }) => {
    if (periods.push(period) === 3) await eventually('the shutdown begins', () => isClosing);
    aborted.push(signal.aborted);
  };
  for (const app of apps) app.get(Jobs).add('import', '* * * * * *', body, { ttl: '5s' });
  await eventually('the third run starts', () => periods.length >= 3, 90_000);
  const closed = Promise.all(apps.map((app) => app.close()));
  // Nest needs no I/O to reach its hooks, so both have stopped their jobs by then.
  setImmediate(() => {
    isClosing = true;
  });
  await closed;
  assert.equal(new Set(periods).size, 3);
  assert.deepEqual(aborted, [false, false, false]);
});

test("a job runs during the application's onModuleDestroy, and ends before its onApplicationShutdown", async () => {
  const events: string[] = [];
  const database = {
    onModuleDestroy: () => events.push('destroy'),
    onApplicationShutdown: () => events.push('shutdown'),
  };
  @Module({ imports: [DlockModule], providers: [{ provide: 'database', useValue: database }] })
  class WithDatabase {}

  process.env.DLOCK_STORE = 'memory:';
  const app = await NestFactory.createApplicationContext(WithDatabase, { logger: false });
  app.get(Jobs).add('import', '* * * * * *', async () => {
    events.push('job starts');
    await eventually('the shutdown begins', () => events.includes('destroy'));
    events.push('job ends');
  });
  await eventually('the job starts', () => events.length > 0, 90_000);
  await app.close();
  assert.deepEqual(events, ['job starts', 'destroy', 'job ends', 'shutdown']);
});

test('a job that was added can be run by hand', async (t) => {
  process.env.DLOCK_STORE = 'memory:';
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
  t.after(() => app.close());
  const job = app.get(Jobs).add('report', '@yearly', () => 42, { catchUp: 0 });
  assert.deepEqual(await job.run(), { ran: true, value: 42 });
});

test('services of two instances exclude each other through the injected store', async () => {
  const [first, second] = await startTwoInstances();
  const lease = await tryAcquire(first.get(Orders).store, 'order 7');
  assert.ok(lease);
  assert.equal(await tryAcquire(second.get(Orders).store, 'order 7'), null);
  await lease.release();
  await Promise.all([first.close(), second.close()]);
});

test('the service of docs/frameworks.md takes its lock, and runs its job', async () => {
  using project = new Project({ DLOCK_STORE: 'memory:' }, 'examples');
  const service = `${shown('docs/frameworks.md', 'ts')[0]}`
    .replace("'./", "'../../")
    .replace('0 * * * *', '* * * * * *');
  const main = `
    import { Module } from '@nestjs/common';
    import { NestFactory } from '@nestjs/core';
    import { DlockModule } from '../../nestjs-jobs.js';
    @Module({ imports: [DlockModule], providers: [OrdersService] })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
    process.once('SIGTERM', () => app.close());
    await app.get(OrdersService).ship('7');`;
  await project.save('main.mjs', service + main);
  const app = project.start('main.mjs');
  await app.prints(2);
  assert.deepEqual(app.printed().split('\n', 2).sort(), ['importing', 'shipping']);
  await app.ends('SIGTERM');
});
