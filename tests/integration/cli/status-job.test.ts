/** What `--status` shows of a real scheduled job, and the alert of the manual. */
import assert from 'node:assert/strict';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { openStore } from 'dlock-js/open';
import { schedule } from 'dlock-js/schedule';
import { execa } from 'execa';
import { periodLock } from '../../../src/base/arguments/names.js';
import { doneToken } from '../../../src/base/token-format.js';
import { historyLife, lastRecord } from '../../../src/schedule/format.js';
import { eventually } from '../../../src/testing/fixture.js';
import { cli, dlock, fileStore, fresh, root, statusOf } from '../../support/command.js';
import { blocksOf } from '../../support/documents.js';

const hour = 3_600_000;

describe('--status of a scheduled job', { concurrency: 2 }, () => {
  test('shows the attempts of the present run, the last failure and the last success', async () => {
    const how = { store: fileStore() };
    const jobNow = async () => (await statusOf(['import'], how)).job;
    assert.equal(await jobNow(), null);
    await using store = await openStore(how.store, { ttl: '5m', timeout: '1m' });
    let finish: (() => void) | undefined;
    await using job = schedule(store, 'import', '0 0 1 1 *', async (_lease, { attempt }) => {
      if (attempt === 1) throw new Error('the first attempt fails');
      await new Promise<void>((resolve) => (finish = resolve));
    });
    using _ = { [Symbol.dispose]: () => finish?.() };
    const time = job.next as Date;
    const period = time.toISOString().replace('.000', '');

    await assert.rejects(job.run(time), /the first attempt fails/);
    const hasFailed = async () => typeof (await jobNow()).lastFailureAgo === 'number';
    await eventually('the failure shows', hasFailed, 60_000);
    const failed = await jobNow();
    assert.equal(failed.lastSuccessAgo, null);
    assert.deepEqual(failed.run, { period, attempts: 1, state: 'failed' });

    const second = job.run(time);
    await eventually('the second attempt runs', () => finish !== undefined, 60_000);
    assert.deepEqual((await jobNow()).run, { period, attempts: 2, state: 'running' });
    finish?.();
    await second;
    await job.stop();
    const { stdout } = await dlock(['--status', 'import'], how);
    const [headings, row] = `${stdout}`.split('\n').slice(-3);
    assert.match(`${headings}`, /^LAST SUCCESS +LAST FAILURE +LATEST RUN +ATTEMPTS +STATE$/);
    assert.match(`${row}`, new RegExp(`^((\\d+m )?\\d+s ago +){2}${period} +2 +done$`));
  });

  test('a period that is held without an attempt does not hide the latest run', async () => {
    const how = { store: fileStore() };
    const runNow = async () => (await statusOf(['import'], how)).job.run;
    await using store = await openStore(how.store, { ttl: '5m', timeout: '1m' });
    // A server holds a period in this way while it checks whether that run was missed.
    const later = periodLock('import', '9999-01-01T00:00:00Z');
    assert.ok((await store.acquire(later, 'audit', hour)).granted);
    let finish: (() => void) | undefined;
    const body = () => new Promise<void>((resolve) => (finish = resolve));
    await using job = schedule(store, 'import', '0 0 1 1 *', body);
    using _ = { [Symbol.dispose]: () => finish?.() };
    const time = job.next as Date;
    const period = time.toISOString().replace('.000', '');

    const run = job.run(time);
    await eventually('the attempt runs', () => finish !== undefined, 60_000);
    assert.deepEqual(await runNow(), { period, attempts: 1, state: 'running' });
    finish?.();
    await run;
    await job.stop();
    assert.deepEqual(await runNow(), { period, attempts: 1, state: 'done' });
  });

  test('the alert of the manual is silent only after a recent success', async () => {
    const page = await readFile(join(root, 'docs/status.md'), 'utf8');
    const alert = blocksOf('status.md', page).find(({ code }) => code.includes('lastSuccessAgo'));
    const folder = fresh('bin');
    await mkdir(folder);
    await writeFile(join(folder, 'dlock'), `#!/bin/sh\nexec node '${cli}' "$@"\n`, { mode: 0o755 });
    async function alertOn(DLOCK_STORE: string) {
      const env = { DLOCK_STORE, PATH: `${folder}:${dirname(process.execPath)}:/bin:/usr/bin` };
      const run = await execa('sh', ['-c', `${alert?.code}`], { env, reject: false });
      return [run.exitCode, run.stdout + run.stderr];
    }
    async function succeeded(hoursAgo: number) {
      const url = fileStore();
      await using store = await openStore(url);
      const left = historyLife(store) - hoursAgo * hour;
      await store.acquire(lastRecord('import', 'success'), doneToken, left);
      return url;
    }

    const raised = [1, 'import has not succeeded for 26 hours'];
    assert.deepEqual(await alertOn(await succeeded(25)), [0, '']);
    assert.deepEqual(await alertOn(await succeeded(27)), raised);
    const empty = fileStore();
    assert.deepEqual(await alertOn(empty), [1, `${raised[1]}\nfound nothing in ${empty}`]);
    await dlock(['--once', '2026-11-24', 'import', '--', 'true'], { store: empty });
    assert.deepEqual(await alertOn(empty), [0, '']);
    const notDirectory = `file://${join(folder, 'dlock')}`;
    assert.equal((await alertOn(notDirectory))[0], 69);
  });
});
