/** `--status` and `--break` on every store. */
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { acquire, adopt, type Lease, once, tryAcquire } from 'dlock-js';
import { schedule } from 'dlock-js/schedule';
import { periodLock } from '../../../src/base/arguments/names.js';
import { within } from '../../../src/base/time/time-limit.js';
import { doneToken } from '../../../src/base/token-format.js';
import { attemptRecord, historyLife, lastRecord } from '../../../src/schedule/format.js';
import { eventually, isFree } from '../../../src/testing/fixture.js';
import { cli, dlock, fresh, lines, running, statusOf } from '../../support/command.js';
import { everyStore, open } from '../../support/every-store.js';
import { buildReleasedCommand, whyNotReleased } from '../../support/released.js';
import { hungRun } from '../../support/runs.js';

/** Longer than the default, since the commands of these tests keep the machine busy. */
const timeout = '1m';
const day = 24 * 3_600_000;
/** The sockets of some stores do not keep the process alive, but a time limit does. */
const answered = <T>(request: Promise<T>) => within(60_000, 'no answer', request);
let released: Promise<string | undefined> | undefined;

describe('on call', { concurrency: 3 }, () => {
  for (const { kind, start, skip = false, hasFences = true, canShare = true } of everyStore) {
    describe(kind, { skip, concurrency: 4 }, () => {
      let server: Awaited<ReturnType<typeof start>>;
      let store: Awaited<ReturnType<typeof open>>;
      const how = () => ({ store: server.url });
      const hasQueue = kind !== 'a quorum';
      before(async () => {
        server = await start();
        store = await open(server.url, { owner: 'web-3 \u00e9\u001b', ttl: '5m', timeout });
        // The first request creates the table or index, which can outlast the timeout of the command.
        await isFree(store, 'first');
      });
      after(async () => {
        await store[Symbol.asyncDispose]();
        await server[Symbol.asyncDispose]();
      });

      /** Extends a lease until the store shows an owner for each holder. */
      async function named(...leases: Lease[]) {
        await eventually(
          'the owner is recorded',
          async () => {
            for (const lease of leases) await lease.extend();
            const { locks } = await statusOf([`${leases[0]?.name}`], how());
            return locks[0].holders.every(({ owner }: { owner: unknown }) => owner !== null);
          },
          60_000,
        );
      }

      for (const version of ['2026-11-24', 'the last release']) {
        test(`--break stops a hung job of ${version} before a waiter starts, and frees its period`, async (t) => {
          if (version !== '2026-11-24') released ??= buildReleasedCommand(cli);
          const program = version === '2026-11-24' ? cli : await released;
          if (!program) return t.skip(whyNotReleased);
          const [name, log] = [`import-${version.replaceAll(' ', '-')}`, fresh('log')];
          const job = ['--ttl', '12s', '--once', '2026-11-24', name];
          const hang = `echo hung $DLOCK_FENCE >> ${log}; trap 'echo stopped >> ${log}; exit' TERM; sleep 600 & wait`;
          const { started: hung } = await running(job, hang, { ...how(), program });
          const work = ['sh', '-c', `echo ran $DLOCK_FENCE >> ${log}`];
          const waiters = [1, 2].map(() => dlock(['--wait', '5m', ...job, '--', ...work], how()));

          const owner = `${hostname()} pid ${hung.pid}`;
          await eventually(
            'the holder and both waiters show',
            async () => {
              const [{ holders, waiting }] = (await statusOf([name], how())).locks;
              return holders[0].owner === owner && waiting === (hasQueue ? 2 : null);
            },
            120_000,
          );

          const broken = await dlock(['--break', name], how());
          assert.equal(broken.exitCode, 0, `${broken.stderr}`);
          const took = `took "${name}" from ${owner}; it is free in \\d+s`;
          assert.match(`${broken.stderr}`, new RegExp(`^dlock: ${took}`));
          assert.equal((await hung).exitCode, 76);
          for (const { exitCode, stderr } of await Promise.all(waiters))
            assert.equal(exitCode, 0, `${stderr}`);
          const events = (await lines(log)).map((line) => line.split(' '));
          assert.deepEqual(
            events.map(([word]) => word),
            ['hung', 'stopped', 'ran'],
          );
          if (hasFences) assert.ok(Number(events[2]?.[1]) > Number(events[0]?.[1]));
        });
      }

      test('the list names the holder; a broken lock stays taken until --force frees it', async () => {
        const name = kind === 'Memcached' ? 'customer:42' : 'customer 42';
        const lease = await acquire(store, name);
        await named(lease);
        const { stdout } = await dlock(['--status'], how());
        assert.match(`${stdout}`, /^LOCK +HOLDER +HELD FOR +EXPIRES IN +WAITING\n/);
        assert.match(`${stdout}`, /^customer.42 +web-3 é\\u001b +(\dm )?\d+s +[345]m \d+s +[0-]$/m);
        assert.doesNotMatch(`${stdout}`, /"2026-11-24"/);

        assert.equal((await dlock(['--break', name], how())).exitCode, 0);
        await assert.rejects(lease.extend(), { code: 'ERR_DLOCK_LEASE_LOST' });
        await lease.release();
        assert.equal(await tryAcquire(store, name), null);
        const [holder] = (await statusOf([name], how())).locks[0].holders;
        assert.ok(holder.broken && holder.owner === null && holder.expiresIn > 120_000);

        const forced = await dlock(['--break', '--force', name], how());
        assert.match(`${forced.stderr}`, /it is free now\n.*beside the next holder/s);
        await using next = await tryAcquire(store, name);
        assert.ok(next && (!hasFences || Number(next.fence) > Number(lease.fence)));
      });

      test('a holder shows as unknown, not as its predecessor, and under its own name once it adopts', async () => {
        const first = await acquire(store, 'report');
        await named(first);
        await first.release();
        const ticket = (await acquire(store, 'report')).handOver();
        const ownerNow = async () => (await statusOf(['report'], how())).locks[0].holders[0].owner;
        await using other = await open(server.url, { owner: 'worker-1', timeout });
        assert.equal(await ownerNow(), null);
        await using _adopted = await adopt(other, ticket);
        await eventually(
          'the adopter shows',
          async () => (await ownerNow()) === 'worker-1',
          60_000,
        );
      });

      test('the periods of a lock show as done', async () => {
        await once(store, 'nightly', '2026-12-25', () => {});
        const all = await statusOf(['nightly'], how());
        const one = await statusOf(['nightly', '--once', '2026-12-25'], how());
        const states = ({ periods }: typeof all) =>
          periods.map(({ period, state }: never) => [period, state]);
        assert.deepEqual(states(one), [['2026-12-25', 'done']]);
        if (kind === 'Memcached') assert.match(all.notes.join(), /cannot be listed.*--once/);
        else assert.deepEqual(states(all), states(one));
      });

      test('the records of a scheduled job show as its history, and not as locks or periods', async () => {
        const [earlier, period] = ['2026-12-24T05:00:00Z', '2026-12-25T05:00:00Z'];
        const life = historyLife(store);
        const records = [
          [lastRecord('billing', 'success'), life - 7 * day],
          [lastRecord('billing', 'failure'), life - day],
          [attemptRecord('billing', earlier, 1, 'began'), day],
          [attemptRecord('billing', period, 1, 'began'), day],
          [attemptRecord('billing', period, 1, 'failed'), day],
          [attemptRecord('billing', period, 2, 'began'), day],
        ] as const;
        for (const [record, ttl] of records) await answered(store.acquire(record, doneToken, ttl));
        const broken = await dlock(['--break', '--force', 'billing'], how());
        assert.doesNotMatch(`${broken.stderr}`, /took/);
        assert.doesNotMatch(`${(await dlock(['--status'], how())).stdout}`, /billing/);

        const named = kind === 'Memcached' ? ['--once', period] : [];
        const { job, periods } = await statusOf(['billing', ...named], how());
        const days = [job.lastSuccessAgo, job.lastFailureAgo].map((ms) => Math.round(ms / day));
        assert.deepEqual(days, [7, 1]);
        assert.deepEqual(job.run, { period, attempts: 2, state: 'interrupted' });
        if (named.length === 0) assert.deepEqual(periods, []);
      });

      test('--break --once takes a period from a dead runner, and spares the next holder', async () => {
        const [period, token] = [periodLock('daily', '2026-11-23'), 'a'.repeat(32)];
        await answered(store.acquire(period, token, 300_000));
        await answered(
          store.extend(period, token, 300_000, 1, { label: 'dead', since: Date.now() }),
        );
        await delay(2_100); // the next holder must be younger, also by a clock that counts whole seconds
        await using run = await hungRun(store, 'daily', '2026-11-24');
        const forced = await dlock(['--break', '--force', 'daily', '--once', '2026-11-23'], how());
        assert.equal(forced.exitCode, 0, `${forced.stderr}`);
        const { periods } = await statusOf(['daily', '--once', '2026-11-23'], how());
        assert.equal(periods[0].state, 'not done');
        await run.lease.extend();
      });

      test('a shared lock shows each holder, and is taken from all', {
        skip: !canShare && 'it has no shared locks',
      }, async () => {
        const share = () => acquire(store, 'readers', { limit: Infinity });
        const leases = [await share(), await share()];
        await named(...leases);
        const { holders } = (await statusOf(['readers'], how())).locks[0];
        const shown = holders.map(({ token }: { token: string }) => token);
        assert.deepEqual(shown.sort(), leases.map(({ token }) => token.slice(0, 8)).sort());
        assert.equal((await dlock(['--break', 'readers'], how())).exitCode, 0);
        for (const lease of leases)
          await assert.rejects(lease.extend(), { code: 'ERR_DLOCK_LEASE_LOST' });
        assert.equal(await tryAcquire(store, 'readers'), null);
        await dlock(['--break', '--force', 'readers'], how());
        await using writer = await tryAcquire(store, 'readers');
        assert.ok(writer);
      });

      // The cases above cover the code of each store. These need only a store of each sort: one that lists periods, one
      // with transactions, one with hashed names and a limit on the ttl, and one made of others.
      if (!['Redis', 'PostgreSQL', 'Memcached', 'a quorum'].includes(kind)) return;

      test('--break frees a schedule whose body ignores its signal, and another server does the run', async () => {
        // Due in the minute that has begun, and then in a year.
        const [, month, date, hour, minute] = new Date().toISOString().split(/\D/).map(Number);
        const pattern = `${minute} ${hour} ${date} ${month} *`;
        const options = { catchUp: '1h', ttl: '12s', onError() {} } as const;
        const events: string[] = [];
        const testEnd = new AbortController();
        async function hang({ signal }: Lease) {
          events.push('hung');
          signal.addEventListener('abort', () => events.push('aborted'));
          await new Promise((resolve) => testEnd.signal.addEventListener('abort', resolve));
        }
        await using other = await open(server.url, { owner: 'worker-1', timeout });
        await using _hung = schedule(store, 'yearly', pattern, hang, options);
        using _ = { [Symbol.dispose]: () => testEnd.abort() };
        await eventually('the body hangs', () => events.length > 0, 120_000);
        await using _standby = schedule(
          other,
          'yearly',
          pattern,
          () => events.push('ran'),
          options,
        );

        assert.equal((await dlock(['--break', 'yearly'], how())).exitCode, 0);
        await eventually('the other server runs', () => events.includes('ran'), 120_000);
        assert.deepEqual(events, ['hung', 'aborted', 'ran']);
      });

      test('a run shows as interrupted while the server that takes it over pauses', async () => {
        const due = new Date(Date.now() - 60_000).toISOString();
        const [, month, date, hour, minute] = due.split(/\D/).map(Number);
        const period = `${due.slice(0, 16)}:00Z`;
        await answered(store.acquire(attemptRecord('export', period, 1, 'began'), doneToken, day));
        const pattern = `${minute} ${hour} ${date} ${month} *`;
        await using _job = schedule(store, 'export', pattern, () => {}, { ttl: '5m' });
        const named = kind === 'Memcached' ? ['--once', period] : [];
        const status = () => statusOf(['export', ...named], how());
        const isHeld = async () => (await status()).locks[0].holders.length > 0;
        await eventually('the server holds the lock', isHeld, 120_000);
        assert.deepEqual((await status()).job.run, { period, attempts: 1, state: 'interrupted' });
      });

      test('dlock --once records its last failure, and renews an old success', async () => {
        const old = historyLife(store) - 7 * day;
        await answered(store.acquire(lastRecord('backup', 'success'), doneToken, old));
        const ages = [];
        for (const command of ['false', 'true']) {
          await dlock(['--once', '2026-11-23', 'backup', '--', command], how());
          const { job } = await statusOf(['backup', '--once', '2026-11-23'], how());
          ages.push(
            [job.lastSuccessAgo, job.lastFailureAgo].map((ms) => ms && Math.round(ms / day)),
          );
        }
        assert.deepEqual(ages.flat(), [7, 0, 0, 0]);
      });

      test('--break --once spares the run of another period', async () => {
        await once(store, 'hourly', '2026-11-24T05', () => {});
        await using run = await hungRun(store, 'hourly', '2026-11-24T06');
        const spared = await dlock(['--break', 'hourly', '--once', '2026-11-24T05'], how());
        assert.equal(spared.exitCode, 75);
        assert.match(
          `${spared.stderr}`,
          /"hourly" is held, but not by a run of the period "2026-11-24T05"/,
        );
        await run.lease.extend();
      });
    });
  }
});
