/** Follows the guide from "Going live" through "A night on call", with the `DLOCK_STORE` that these pages set. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { openStore } from 'dlock-js/open';
import { doneToken } from '../../../src/base/token-format.js';
import { historyLife, lastRecord } from '../../../src/schedule/format.js';
import { eventually } from '../../../src/testing/fixture.js';
import { cli, fileStore, statusOf } from '../../support/command.js';
import { relocated } from '../../support/documents.js';
import { startRedis } from '../../support/servers.js';
import { assertPrinted, Project, shown } from './reader.js';

const [live, onCall] = ['docs/production.md', 'docs/on-call.md'];
const urlOn = (page: string) =>
  /^export DLOCK_STORE='(.*)'$/m.exec(shown(page, 'sh').join(''))?.[1];

const [[logging], [program]] = [shown(live, 'js'), shown('docs/jobs.md', 'js')];
const worker = `${logging}${program}`
  .replace("'* * * * *'", "'* * * * * *'")
  .replace("timeout: '3s'", "$&, owner: 'web-3 pid 4711'");
// The import ends only at Ctrl-C. If it ended with its lease, the worker could release the period before --break took it.
const stuckWorker = `
  const ctrlC = new AbortController();
  process.once('SIGINT', () => ctrlC.abort());
  ${worker.replace('sleep(100, undefined, { signal }', 'sleep(3_600_000, undefined, { signal: ctrlC.signal }')}`;
const [listing, breaking = '', byHand = ''] = shown(onCall, 'console');
const [alert] = shown('docs/status.md', 'sh');

describe('a night on call', { concurrency: true }, () => {
  test('on Redis, with a prefix', async () => {
    assert.match(`${urlOn(live)}`, /\?prefix=\w/);
    assert.equal(urlOn(onCall), urlOn(live));
    await using server = await startRedis();
    await follow(relocated(`${urlOn(live)}`, { '127.0.0.1:6379': new URL(server.url).host }));
  });

  test('on files', () => follow(fileStore()));
});

async function follow(store: string): Promise<void> {
  using project = new Project({ DLOCK_STORE: store });
  await project.install(cli);
  const until = (what: string, holds: () => boolean | Promise<boolean>) =>
    eventually(what, holds, 100_000);
  const status = () => statusOf(['import'], { store });
  const alertSays = () => project.run(`${alert}`);

  await project.save('worker.mjs', worker);
  const healthy = project.start('worker.mjs');
  await until('the import has run', () => healthy.printed().includes(': ran'));
  await healthy.ends('SIGINT');
  assertPrinted(/^.*: ran$/m.exec(healthy.printed())?.[0] ?? '', shown(live, 'text')[0]);
  assert.equal(await alertSays(), '');

  await project.save('stuck.mjs', stuckWorker);
  const stuck = project.start('stuck.mjs');
  const hangs = async () => (await status()).job.run.state === 'running';
  await until('the import hangs', hangs);
  await passHours(store, 27);
  assert.equal(await alertSays(), 'import has not succeeded for 26 hours');

  const { period } = (await status()).job.run;
  // A lease gets its owner with its first renewal. `--status` names no owner for a period, but shows when its expiry moves.
  let before = Infinity;
  await until('the owners are recorded', async () => {
    const { locks, periods } = await statusOf(['import', '--once', period], { store });
    const isRenewed = periods[0].expiresIn > before + 100;
    before = periods[0].expiresIn;
    return isRenewed && locks[0].holders[0].owner;
  });
  await project.type(listing);
  const history = (await project.run('dlock --status import')).split('\n').slice(-2).join('\n');
  assertPrinted(history.replace(/\d+d \d+h/, '1s'), shown(onCall, 'text')[0]);

  // Typed too early, while the scheduled run still has the lock.
  let hasRun = false;
  const madeUp = project.type(byHand.replace(/\d{4}-\S+Z/, period)).finally(() => (hasRun = true));
  await until('the run by hand waits', async () => hasRun || (await status()).locks[0].waiting > 0);
  assert.equal(hasRun, false);

  // A run is due each second here, so --break may also take a later period that the worker is just checking.
  const [command = '', ...expected] = breaking.slice('$ '.length).split('\n');
  const lines = (await project.run(command)).split('\n');
  const isAboutRun = (line: string) => !line.includes('took the period') || line.includes(period);
  assertPrinted(lines.filter(isAboutRun).join('\n'), expected.join('\n'));
  await until('the worker has lost its lease', () => stuck.logged().includes('is lost'));
  await Promise.all([stuck.ends('SIGINT'), madeUp]);
  assert.equal(await alertSays(), '');
  const { periods } = await statusOf(['import', '--once', period], { store });
  assert.equal(periods[0].state, 'done');
}

/** Makes the last success of the import look so many hours old. */
async function passHours(url: string, hours: number): Promise<void> {
  await using store = await openStore(url, { timeout: '1m' });
  const life = historyLife(store) - hours * 3_600_000;
  assert.ok(await store.releaseAfter?.(lastRecord('import', 'success'), doneToken, life));
}
