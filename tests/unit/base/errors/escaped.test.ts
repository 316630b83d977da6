/** Control characters in names, prefixes and paths, in all that the library gives to a log. */
import assert from 'node:assert/strict';
import { once as nextEvent } from 'node:events';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkStore } from '../../../../src/check/index.js';
import { acquire, locked, once, type StoreError, tryAcquire } from '../../../../src/index.js';
import { openStore } from '../../../../src/open/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import { FileStore } from '../../../../src/stores/file/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { schema as mysqlSchema } from '../../../../src/stores/mysql/index.js';
import { PostgresStore, schema } from '../../../../src/stores/postgres/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';

const controls =
  '\n\r\t\u001b\u007f\u0085\u009b\u061c\u200e\u200f\u2028\u2029\u202a\u202e\u2066\u2069\u200b\ufeff\u{e0041}';
const escapes = JSON.stringify(controls)
  .slice(1, -1)
  .replace(/[^ -~]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`);
const name = `a${controls}z`;

function assertEscaped(text: string | undefined): void {
  assert.ok(text?.includes(`a${escapes}z`), JSON.stringify(text));
  assert.doesNotMatch(`${text}`.replaceAll('\n    at ', ''), /[^ -~]/);
}

async function errorOf(call: Promise<unknown>): Promise<StoreError & { cause: Error }> {
  return (await call.then(
    () => assert.fail('the call has succeeded'),
    (error) => error,
  )) as never;
}

function failingStore(error: Error): MemoryStore {
  return Object.assign(new MemoryStore(), { acquire: () => Promise.reject(error) });
}

test('a name or a period is escaped in a message, and exact in a field', async () => {
  const store = new MemoryStore();
  await using lease = await acquire(store, name);
  const timeout = await errorOf(acquire(store, name, { wait: 1 }));
  assertEscaped(timeout.message);
  assert.deepEqual([lease.name, timeout.lock], [name, name]);
  assertEscaped((await errorOf(once(store, 'import', `${name}{{day}}`, () => {}))).message);
});

test('Arabic, Hebrew, Persian and emoji stay as they are', async () => {
  const text = 'قفل מנעול می\u200cرود 👩\u200d💻';
  const { message } = await errorOf(tryAcquire(failingStore(new Error(text)), text));
  assert.equal(message, `The store failed to acquire lock "${text}": ${text}`);
});

test('the path in an error of the file system is escaped, also in the cause', async () => {
  await using parent = await mkdtempDisposable(join(tmpdir(), 'dlock-'));
  const file = join(parent.path, name);
  await writeFile(file, '');
  const store = new FileStore(join(file, 'locks'));
  const { message, cause, causeCode } = await errorOf(tryAcquire(store, 'import'));
  for (const text of [message, cause.message, cause.stack]) assertEscaped(text);
  assert.match(`${cause.stack}`, /\n {4}at /);
  assert.equal(causeCode, 'ENOTDIR');
  assert.ok(Object(cause).path.startsWith(file));
});

test('the report of checkStore is escaped', async () => {
  await using parent = await mkdtempDisposable(join(tmpdir(), 'dlock-'));
  const { location, findings } = await checkStore(new FileStore(join(parent.path, name)));
  assertEscaped(location);
  assertEscaped(findings.find(({ code }) => code === 'not-created')?.message);
});

test('a refused URL, table or pattern is escaped', async () => {
  const url = `postgres://127.0.0.1:1/${encodeURIComponent(name)}`;
  assertEscaped((await errorOf(openStore(`${url},${url}`))).message);
  const calls = [
    async () => schema(name),
    async () =>
      schedule(new MemoryStore(), 'import', `* * * * ${name.replace(/\s/g, '')}`, () => {}),
  ];
  for (const call of calls) {
    const { message, cause } = await errorOf(call());
    assert.doesNotMatch(`${message} ${cause?.message}`, /[^ -~]/);
  }
});

test("a warning escapes the error of a job's body, but keeps its lines and its frames", async () => {
  const warned = nextEvent(process, 'warning');
  const body = () => Promise.reject(new Error(name));
  const job = schedule(new MemoryStore(), 'import', '1s', body, { ttl: 500 });
  const [{ message }] = await warned.finally(() => job.stop());
  assertEscaped(message.replace('a\n', 'a\\n'));
  assert.match(message, /failed: a\n.*\n {4}at .*escaped\.test\.ts/);
});

test("a warning escapes the code of a client's error", async () => {
  const warned = nextEvent(process, 'warning');
  const store = new MemoryStore();
  const failure = Object.assign(new Error('no'), { code: name });
  await locked(store, 'import', () =>
    Object.assign(store, { release: () => Promise.reject(failure) }),
  );
  const [{ detail }] = await warned;
  assertEscaped(detail);
});

test('the statement for a missing table keeps its lines, also in the error of a quorum', async () => {
  const missing = Object.assign(new Error('no relation'), { code: '42P01' });
  const postgres = () =>
    new PostgresStore(async (text) =>
      text.includes('dlock_locks') ? Promise.reject(missing) : [],
    );
  for (const store of [postgres(), new QuorumStore([postgres(), postgres(), postgres()])]) {
    const { message } = await errorOf(tryAcquire(store, 'import'));
    assert.ok(message.includes(`\n${schema()}`), message);
  }
  const mysql = failingStore(new Error(`${name}\n${mysqlSchema()}${name}`));
  const { message } = await errorOf(tryAcquire(mysql, 'import'));
  assert.ok(message.endsWith(`a${escapes}z\n${mysqlSchema()}a${escapes}z`), message);
});
