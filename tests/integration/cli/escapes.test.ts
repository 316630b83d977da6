/** Control characters in names, prefixes, owners and paths, in all that dlock prints. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { acquire } from '../../../src/index.js';
import { openStore } from '../../../src/open/index.js';
import { dlock, fresh, statusOf } from '../../support/command.js';
import { startRedis } from '../../support/servers.js';

const server = await startRedis();
after(() => server.stop());

const text = 'a\n\u001b\u007f\u009b\u061c\u200f\u2028\u202e\u2066z';

/** Runs dlock, which must print the text, and only with escapes. In JSON, a message has a second backslash. */
async function assertEscapes(args: string[], store: string, exitCode: number): Promise<void> {
  const outcome = await dlock(args, { store });
  const output = `${outcome.stdout}${outcome.stderr}`;
  assert.equal(outcome.exitCode, exitCode, output);
  assert.match(output, /a\\+n(\\+u[0-9a-f]{4}){8}z/);
  assert.doesNotMatch(output, /[^ -~\n]/);
}

test('a name, a prefix and an owner are escaped, and JSON has their exact values', async () => {
  const url = `${server.url}?prefix=${encodeURIComponent(text)}`;
  await using store = await openStore(url);
  const token = 'a'.repeat(32);
  await store.acquire(text, token, 300_000);
  await store.extend(text, token, 300_000, 1, { label: text, since: 1 });
  await assertEscapes(['-v', text, '--', 'true'], url, 75);
  for (const action of ['--status', '--check']) {
    await assertEscapes([action], url, 0);
    await assertEscapes([action, '--json'], url, 0);
  }
  const { locks } = await statusOf([], { store: url });
  assert.deepEqual([locks[0].name, locks[0].holders[0].owner], [text, text]);
  await assertEscapes(['--break', '--force', text], url, 0);
});

test('a path is escaped in a report and in an error', async () => {
  const path = fresh(text);
  const url = pathToFileURL(path).href;
  for (const format of [[], ['--json']]) await assertEscapes(['--check', ...format], url, 0);
  await writeFile(path, '');
  for (const args of [['import', '--', 'true'], ['--status'], ['--check', '--json']])
    await assertEscapes(args, `${url}/locks`, 69);
});

test('a usage error is escaped', () =>
  assertEscapes(['--ttl', text, 'a', '--', 'true'], server.url, 64));

test('the table of --status keeps Arabic, and emoji with joiners', async () => {
  await using store = await openStore(server.url);
  await using lease = await acquire(store, 'قفل 👩\u200d💻');
  const { stdout } = await dlock(['--status'], { store: server.url });
  assert.ok(`${stdout}`.includes(lease.name));
});
