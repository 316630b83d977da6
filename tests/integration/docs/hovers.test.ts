/** Checks what an editor shows for the public API: that the texts are there, and that their examples compile and run. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { eventually } from '../../../src/testing/fixture.js';
import subpaths from '../../../subpaths.json' with { type: 'json' };
import { relocated } from '../../support/documents.js';
import { localConfig, startDynamodb } from '../../support/servers/dynamodb.js';
import { startMongodb, withoutMongodb } from '../../support/servers/mongodb.js';
import { sharedPostgres } from '../../support/servers/postgres.js';
import { startMysql, startRedis } from '../../support/servers.js';
import { edited, Project } from './reader.js';

const root = fileURLToPath(new URL('../../../', import.meta.url));

/** The examples in the comments of src, by the name of what they describe. */
const examples = new Map<string, string>();
for (const file of readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })) {
  const text = file.endsWith('.ts') ? readFileSync(join(root, 'src', file), 'utf8') : '';
  const example = /```ts\n(.*?)```(?=.*?\*\/\s*(?:export |async |function |class )*(\w+))/gs;
  for (const [, code = '', name = ''] of text.matchAll(example)) {
    assert.ok(!examples.has(name), `${name} has two examples, and only one would be tested`);
    examples.set(name, code.replace(/^ *\* ?/gm, ''));
  }
}

const [redis, mysql, postgres, dynamodb, mongodb] = await Promise.all([
  startRedis(),
  startMysql(),
  sharedPostgres(),
  startDynamodb(),
  withoutMongodb ? undefined : startMongodb(),
]);
const project = new Project({ DLOCK_STORE: redis.url, NODE_TEST_CONTEXT: undefined });
after(async () => {
  project[Symbol.dispose]();
  await Promise.all([redis, mysql, dynamodb, mongodb].map((each) => each?.[Symbol.asyncDispose]()));
});

/** The names that all examples may use. */
const head = `
import { acquire, acquireAll, lead, locked, once, settled, subscribe, tryAcquire, tryAcquireAll } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { schedule } from 'dlock-js/schedule';
const runImport = async (signal: AbortSignal, time?: Date) => console.log('at work', time?.toISOString());
const [runScheduler, importCatalogue, transfer] = [runImport, runImport, runImport];
const [from, to, period] = [1, 2, '${new Date().toISOString()}'];
const shutdown = new AbortController();
`;
const opened = 'await using store = await openStore(process.env.DLOCK_STORE);';
const useStore = "await locked(store, 'import', (lease) => runImport(lease.signal));";
const withMongodb = `
  import { MongoStore } from 'dlock-js/mongodb';
  import { MongoClient } from 'mongodb';
  await using client = new MongoClient('${mongodb?.url}');`;

/** The rest of the program, for each example that needs more than an open store. */
const surroundings: Record<string, (example: string) => string> = {
  openStore: (example) => example,
  schedule: (example) => example.replace("'0 * * * *'", "'* * * * * *'"),
  settled: (example) => `
    import { RedisStore } from 'dlock-js/redis';
    import { createClient } from 'redis';
    const client = await createClient({ url: '${redis.url}' }).connect();
    const store = new RedisStore(client);
    const work = [locked(store, 'import', () => runImport(shutdown.signal))];
    ${example}`,
  subscribe: (example) => `${opened}
    // pino logs the message and the cause of an error only under the key err.
    const log = { error: (entry: { lock: string; err: Error }) => console.log('at work', entry.err.message) };
    ${example}
    const lease = await acquire(store, 'lost', { maxHold: '1s' });
    await acquire(store, 'lost').then((next) => next.release());
    unsubscribe();`,
  instrument: (example) => `
    import { instrument } from 'dlock-js/opentelemetry';
    ${opened} ${example} ${useStore} stop();`,
  testStore: (example) => `
    import { MemoryStore } from 'dlock-js/memory';
    import { testStore } from 'dlock-js/testing';
    class OwnStore {
      #locks = new MemoryStore();
      acquire = (name: string, token: string, ttl: number) => this.#locks.acquire(name, token, ttl);
      extend = this.#locks.extend.bind(this.#locks);
      release = this.#locks.release.bind(this.#locks);
    }
    ${example}`,
  recordIn: (example) => `
    import type { Query } from 'dlock-js';
    import pg from 'pg';
    await using store = await openStore('${postgres}');
    const client = new pg.Client('${postgres}');
    await client.connect();
    await client.query('CREATE TEMPORARY TABLE results (id serial)');
    async function transaction(body: (query: Query) => Promise<void>) {
      await client.query('BEGIN');
      await body((text, values) => client.query(text, values));
      await client.query('COMMIT');
      console.log('at work');
    }
    ${example.replace('INTO ...', 'INTO results DEFAULT VALUES')}
    await client.end();`,
  MysqlStore: (example) => `
    import { MysqlStore, schema } from 'dlock-js/mysql';
    import { createConnection, createPool } from 'mysql2/promise';
    const admin = await createConnection('${mysql.url}');
    await admin.query('CREATE DATABASE app');
    await admin.end();
    ${relocated(example, { '127.0.0.1:3306': `127.0.0.1:${mysql.port}` })}
    await pool.query(schema());
    ${useStore}
    await pool.end();`,
  DynamoStore: (example) => `
    import * as aws from '@aws-sdk/client-dynamodb';
    import { DynamoStore } from 'dlock-js/dynamodb';
    class DynamoDBClient extends aws.DynamoDBClient {
      constructor(config: aws.DynamoDBClientConfig) {
        super({ ...config, ...${JSON.stringify(localConfig(dynamodb.port))} });
      }
    }
    ${example} ${useStore}`,
  MongoStore: (example) => `${withMongodb} ${example} ${useStore} await settled(store);`,
  transactionOf: (example) => `${withMongodb}
    const store = new MongoStore(client.db().collection('dlock_locks'));
    await using session = client.startSession();
    await once(store, 'recorded', period, async (lease, run) => {
      await session.withTransaction(async () => { ${example} });
      await runImport(lease.signal);
    });
    await settled(store);`,
};

function programOf(name: string): string {
  const inFunction = (example: string) => `${opened} await (async () => { ${example} })();`;
  const example = examples.get(name) ?? assert.fail(`${name} has no example`);
  return (surroundings[name] ?? inFunction)(example);
}

const programs = new Map([...examples.keys()].map((name) => [name, programOf(name)]));
programs.set('openStore-and-schedule', programOf('openStore') + programOf('schedule'));
for (const [name, code] of programs) await project.save(`${name}.mjs`, head + code);

const sources = [...programs.keys()].map((name) => join(project.folder, `${name}.mjs.ts`));
const entries = Object.values(subpaths).map((entry) => join(root, entry));
const { config } = ts.readConfigFile(join(root, 'tests/tsconfig.json'), ts.sys.readFile);
const { options } = ts.parseJsonConfigFileContent(config, ts.sys, join(root, 'tests'));
const allowingUnused = { ...options, noUnusedLocals: false, noUnusedParameters: false };
const compiler = ts.createProgram([...entries, ...sources], allowingUnused);
const checker = compiler.getTypeChecker();
const fileOf = (path: string) => compiler.getSourceFile(path) ?? assert.fail(path);

/** Everything that the package exports. */
const exported = entries
  .flatMap((entry) => checker.getSymbolAtLocation(fileOf(entry)) ?? [])
  .flatMap((module) => checker.getExportsOfModule(module))
  .map((each) => (each.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(each) : each));

function exportNamed(name: string): ts.Symbol {
  return exported.find((each) => each.name === name) ?? assert.fail(`${name} is not exported`);
}

/** The description in a hover. A comment that has only tags, such as `@throws`, gives none. */
function textOf(described: ts.Symbol | ts.Signature | undefined): string {
  return ts.displayPartsToString(described?.getDocumentationComment(checker));
}

test('each export and each public constructor has a text', () => {
  const lacking = exported.filter((symbol) => {
    // Users see only the first signature. Any other is internal.
    const [signature] = checker.getTypeOfSymbol(symbol).getConstructSignatures();
    return !textOf(symbol) || (signature && !textOf(signature));
  });
  assert.deepEqual(
    lacking.map(({ name }) => name),
    [],
  );
});

test('each field of an outcome and of an event has a text', () => {
  const lackingIn = (path: string, node: ts.Node): string[] => {
    const name = ts.isPropertySignature(node) ? node.name : undefined;
    const here = name ? `${path}.${name.getText()}` : path;
    const own = name && !textOf(checker.getSymbolAtLocation(name)) ? [here] : [];
    return [...own, ...node.getChildren().flatMap((child) => lackingIn(here, child))];
  };
  const lacking = ['Outcome', 'Attempt', 'DlockEvents', 'LockEvent', 'LeaseEvent'].flatMap((name) =>
    (exportNamed(name).declarations ?? []).flatMap((node) => lackingIn(name, node)),
  );
  assert.deepEqual(lacking, []);
});

test('a search for "semaphore" finds acquire and limit', () => {
  const limit = checker.getDeclaredTypeOfSymbol(exportNamed('LeaseOptions')).getProperty('limit');
  for (const symbol of [exportNamed('acquire'), limit]) assert.match(textOf(symbol), /semaphore/);
});

test('all examples compile', () => {
  const errors = sources
    .flatMap((source) => compiler.getSemanticDiagnostics(fileOf(source)))
    .map(
      (each) => `${each.file?.fileName}: ${ts.flattenDiagnosticMessageText(each.messageText, ' ')}`,
    );
  assert.deepEqual(errors, []);
});

// One after the other, since most examples take the same lock.
describe('an example does its work, and lets the process end', () => {
  for (const [name, code] of programs) {
    const skip = code.includes(withMongodb) && withoutMongodb;
    test(name, { timeout: 60_000, skip }, async () => {
      const program = project.start(`${name}.mjs`);
      const isJob = code.includes('schedule(');
      // The job gives a time, which tells its work from that of the example of `openStore`.
      if (isJob)
        await eventually('the job runs', () => /at work \d/.test(program.printed()), 30_000);
      await program.ends(isJob ? 'SIGTERM' : undefined);
      assert.match(program.printed(), name === 'testStore' ? /pass [1-9]/ : /at work/);
    });
  }
});

test('the example of schedule exits before Kubernetes would kill it, although Redis is frozen', async () => {
  await using frozen = await startRedis();
  using own = new Project({ DLOCK_STORE: frozen.url });
  const hanging =
    "runImport(signal, time).then(() => new Promise((end) => signal.addEventListener('abort', end)))";
  const code = edited(programOf('schedule'), 'runImport(signal, time)', hanging);
  // Fails if the example has no such limit. The shorter one only saves time.
  await own.save('job.mjs', head + edited(code, '28_000', '1_000'));
  const job = own.start('job.mjs');
  await job.says('at work');
  await frozen.freeze();
  job.kill('SIGTERM');
  assert.equal(await job.exitCode(), 1);
});
