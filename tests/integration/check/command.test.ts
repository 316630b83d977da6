/** `dlock --check`. The other files of this folder test what it finds. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, describe, test } from 'node:test';
import { assertLine, dlock, fileStore, statusOf } from '../../support/command.js';
import { blocksOf } from '../../support/documents.js';
import { everyStore } from '../../support/every-store.js';
import { startRedis } from '../../support/servers.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';

const evicts = '--appendonly yes --maxmemory 50mb --maxmemory-policy volatile-lru';
const evicting = await startRedis(evicts.split(' '));
after(() => evicting.stop());

test('an unsafe store gives 78, and the text that the manual shows', async () => {
  const page = await readFile(new URL('../../../docs/check.md', import.meta.url), 'utf8');
  const shown = blocksOf('check', page).find(({ language }) => language === 'console')?.code;
  const { exitCode, stdout, stderr } = await dlock(['--check'], { store: evicting.url });
  const withoutId = (text: unknown) => `${text}`.replace(/run_id \w+/, '');
  assert.equal(withoutId(`$ dlock --check\n${stdout}`), withoutId(shown));
  assert.deepEqual([exitCode, stderr], [78, '']);
});

test('the text says if the check could not see everything', async () => {
  const { exitCode, stdout } = await dlock(['--check']);
  assert.match(`${stdout}`, /^unknown \(not-created\)$.*could not see everything\.\n$/ms);
  assert.equal(exitCode, 0);
});

describe('--strict', () => {
  test('an unknown finding gives 78, and the same report as without it', async () => {
    const how = { store: fileStore() };
    const text = await dlock(['--check', '--strict'], how);
    assert.match(`${text.stdout}`, /^unknown \(not-created\)$.*FAILS with --strict\.\n$/ms);
    const strict = await dlock(['--check', '--strict', '--json'], how);
    const lenient = await dlock(['--check', '--json'], how);
    assert.deepEqual([text.exitCode, strict.exitCode, lenient.exitCode], [78, 78, 0]);
    assert.equal(strict.stdout, lenient.stdout);
    assert.equal(JSON.parse(`${strict.stdout}`).ok, true);
  });

  test('a Redis passes in spite of advice, but not if it hides its settings', async () => {
    await using server = await startRedis();
    await using hiding = await startRedis(['--rename-command', 'INFO', '']);
    const seen = await dlock(['--check', '--strict'], { store: server.url });
    assert.match(`${seen.stdout}`, /^advice .*Nothing unsafe was found\.\n$/ms);
    const unseen = await dlock(['--check', '--strict'], { store: hiding.url });
    assert.match(`${unseen.stdout}`, /^unknown \(settings-unread\)$.*FAILS with --strict\.\n$/ms);
    assert.deepEqual([seen.exitCode, unseen.exitCode], [0, 78]);
  });

  test('a Redis that evicts passes with allowEviction', async () => {
    const store = `${evicting.url}?allowEviction=true`;
    const { exitCode, stdout } = await dlock(['--check', '--strict'], { store });
    assert.match(`${stdout}`, /^advice \(eviction-allowed\)$/m);
    assert.equal(exitCode, 0);
  });

  test('an unsafe store is still called unsafe', async () => {
    const { exitCode, stdout } = await dlock(['--check', '--strict'], { store: evicting.url });
    assert.match(`${stdout}`, /UNSAFE for locks\.\n$/);
    assert.equal(exitCode, 78);
  });
});

test('an outage gives 69, with an error as JSON, and without the password', async () => {
  await using server = await startRedis(['--requirepass', 'other']);
  const store = server.url.replace('//', '//:zq7Geheim@');
  const outcome = await dlock(['--check', '--json'], { store });
  assert.equal(outcome.exitCode, 69);
  assertLine(outcome, /the store cannot be used: .*WRONGPASS/);
  const { code, message } = JSON.parse(`${outcome.stdout}`).error;
  assert.equal(code, 'ERR_DLOCK_STORE');
  assert.match(message, /WRONGPASS/);
  assert.doesNotMatch(`${outcome.stdout}${outcome.stderr}`, /zq7Geheim/);
});

test('without the dashes, check is the name of a lock', async () => {
  const { stdout } = await dlock(['check', '--', 'printenv', 'DLOCK_NAME']);
  assert.equal(stdout, 'check\n');
});

describe('a store in use passes, and keeps no lock of the check', { concurrency: 2 }, () => {
  for (const { kind, skip, start } of everyStore) {
    test(kind, { skip: skip ?? false }, async () => {
      await using running = await start();
      const how = { store: running.url };
      // A run on a quorum could end before the slowest member has created its table.
      for (const store of running.url.split(',')) await dlock(['import', '--', 'true'], { store });
      const { exitCode, stdout } = await dlock(['--check', '--json'], how);
      const { ok, findings } = JSON.parse(`${stdout}`);
      const graver = findings.filter(({ level }: { level: string }) => level !== 'advice');
      assert.deepEqual([exitCode, ok, graver], [0, true, []]);
      // Unlike the command, this process ends if nothing keeps it alive during the check.
      const worker = startWorker(new URL('./workers/start-up.ts', import.meta.url), running.url);
      assert.ok(Array.isArray(await nextMessage(worker)));
      assert.equal(await ended(worker), 0);
      assert.deepEqual((await statusOf([], how)).locks, []);
    });
  }
});
