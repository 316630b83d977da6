/** The recipes for a readiness probe, an admin page and a pause. Those with Sentry and Vite are in tests/package. */
import assert from 'node:assert/strict';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { acquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { createClient } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { cli } from '../../support/command.js';
import { documentedRights } from '../../support/rights.js';
import { startRedis } from '../../support/servers.js';
import { Project, shown } from './reader.js';

const page = 'docs/recipes.md';
const recipeWith = (part: string) =>
  shown(page, 'js').find((code) => code.includes(part)) ?? assert.fail(`no recipe has ${part}`);
const opened = `import { openStore } from 'dlock-js/open';
  const store = await openStore(process.env.DLOCK_STORE);`;

describe(page, { concurrency: true }, () => {
  test('the probe fails while Redis is frozen, read-only or down, and then recovers', async () => {
    await using redis = await startRedis();
    using project = new Project({ DLOCK_STORE: redis.url });
    const probing = `process.on('SIGUSR2', async () => console.log(await isReady()));
      setInterval(() => {}, 60_000);
      console.log('started');`;
    await project.save('pod.mjs', opened + recipeWith('isReady') + probing);
    const pod = project.start('pod.mjs');
    await pod.prints(1);
    let lines = 1;
    async function isReady() {
      pod.kill('SIGUSR2');
      await pod.prints(++lines);
      return pod.printed().endsWith('true\n');
    }
    const becomesReady = () => eventually('the pod is ready', isReady, 60_000);

    await becomesReady();
    await redis.freeze();
    assert.equal(await isReady(), false);
    await redis.thaw();
    await becomesReady();
    const admin = await createClient({ url: redis.url }).connect();
    // Without such a replica, Redis refuses all writes.
    await admin.configSet('min-replicas-to-write', '1').finally(() => admin.destroy());
    await eventually('the pod is not ready', async () => !(await isReady()));
    await redis.kill();
    assert.equal(await isReady(), false);
    await redis.restart();
    await becomesReady();
  });

  test('the probe fails if Redis freezes between the grant and the release', async () => {
    await using redis = await startRedis();
    using project = new Project({ DLOCK_STORE: redis.url });
    // The listener blocks the pod until Redis is frozen.
    const probing = `import { existsSync, writeSync } from 'node:fs';
      import { subscribe } from 'dlock-js';
      subscribe('granted', () => {
        writeSync(1, 'granted\\n');
        while (!existsSync('frozen'));
      });
      let answer;
      while (!existsSync('frozen')) answer = await isReady();
      console.log(answer);`;
    await project.save('pod.mjs', opened + recipeWith('isReady') + probing);
    const pod = project.start('pod.mjs');
    await pod.says('granted');
    await redis.freeze();
    await writeFile(join(project.folder, 'frozen'), '');
    await pod.prints(2);
    assert.equal(pod.printed(), 'granted\nfalse\n');
  });

  test('the admin page lists a holder with the documented rights, and fails in an outage', async () => {
    await using redis = await startRedis();
    const admin = await createClient({ url: redis.url }).connect();
    for (const right of await documentedRights()) await admin.sendCommand(['ACL', ...right]);
    admin.destroy();
    using project = new Project({ DLOCK_STORE: redis.url.replace('//', '//dlock:secret@') });
    await project.install(cli);
    const bin = join(project.folder, 'node_modules/.bin');
    await mkdir(bin, { recursive: true });
    await rename(join(project.folder, 'dlock'), join(bin, 'dlock'));
    const listing = `const locks = await listLocks().catch(({ code }) => code);
      console.log(JSON.stringify(locks));`;
    await project.save('admin.mjs', recipeWith('listLocks') + listing);
    const list = async () => JSON.parse(await project.run(`'${process.execPath}' admin.mjs`));

    assert.deepEqual(await list(), []);
    {
      await using store = await openStore(redis.url, { owner: 'web-3' });
      await using _lease = await acquire(store, 'import');
      const hasOwner = async () => (await list())[0].holders[0].owner === 'web-3';
      await eventually('the list names the holder', hasOwner, 60_000);
      assert.equal((await list())[0].name, 'import');
    }
    await redis.kill();
    assert.equal(await list(), 69);
  });

  test('a job does not run during the maintenance, reports the runs as missed, and goes on', async () => {
    await using redis = await startRedis();
    using project = new Project({ DLOCK_STORE: redis.url });
    await project.install(cli);
    const worker = `${opened}
      import { existsSync } from 'node:fs';
      import { subscribe } from 'dlock-js';
      import { schedule } from 'dlock-js/schedule';
      subscribe('scheduled-run', ({ outcome }) => console.log(outcome));
      const work = () => console.log(existsSync('busy') ? 'overlap' : 'alone');
      schedule(store, 'import', '3s', work, { ttl: '1s', onError() {} });`;
    await project.save('worker.mjs', worker);
    const script = '#!/bin/sh\ntouch busy; until [ -e finish ]; do sleep 0.1; done; rm busy\n';
    await writeFile(join(project.folder, 'maintenance.sh'), script, { mode: 0o755 });
    const job = project.start('worker.mjs');
    await job.says('ran');

    const maintenance = project.run(`${shown(page, 'sh')[0]}`);
    try {
      const isBusy = async () => (await project.run('test -e busy && echo yes')) === 'yes';
      await eventually('the maintenance has begun', isBusy, 60_000);
      const before = job.printed().length;
      const missesTwo = () => job.printed().slice(before).split('missed').length > 2;
      await eventually('two runs are reported as missed', missesTwo, 60_000);
    } finally {
      await writeFile(join(project.folder, 'finish'), '');
      await maintenance;
    }
    const before = job.printed().length;
    await eventually('the job runs', () => job.printed().includes('ran', before), 60_000);
    assert.doesNotMatch(job.printed(), /overlap/);
  });
});
