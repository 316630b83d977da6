/**
 * Runs every program of the README and the docs unchanged, on real servers. Each must end by itself. Programs in
 * plain JavaScript run with the packed package, in tests/package, and those with the mark `service` in guide.test.ts.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { createConnection } from 'mysql2/promise';
import { cli, fresh, lines } from '../../support/command.js';
import { blocksOf, readPages, readPrograms, relocated } from '../../support/documents.js';
import { startDynamodb } from '../../support/servers/dynamodb.js';
import { startMongodb, withoutMongodb } from '../../support/servers/mongodb.js';
import { sharedPostgres } from '../../support/servers/postgres.js';
import {
  sharedEtcd,
  sharedMemcached,
  sharedMysql,
  sharedRedis,
  startRedis,
} from '../../support/servers.js';
import { compile } from '../../support/workers.js';

const root = fileURLToPath(new URL('../../../', import.meta.url));
// In the package of the tests, which has the clients that the pages use.
const directory = join(root, 'tests/.tmp/docs');
await rm(directory, { recursive: true, force: true }); // left by an interrupted run
await mkdir(directory, { recursive: true });
after(() => rm(directory, { recursive: true }));

const pages = await readPages();
const blocks = [...pages].flatMap(([page, text]) => blocksOf(page, text));

/** The host and port of a URL. */
const hostOf = (url: string) => new URL(url).host;

/** A server with the database that the programs use. */
async function mysqlWithDatabase(): Promise<string> {
  const url = await sharedMysql();
  const connection = await createConnection(url);
  await connection.query('CREATE DATABASE IF NOT EXISTS app');
  await connection.end();
  return url;
}

/** Without MongoDB, its programs are only compiled. */
const mongodb = withoutMongodb ? undefined : await startMongodb();
after(() => mongodb?.[Symbol.asyncDispose]());
const dynamodb = await startDynamodb();
after(() => dynamodb[Symbol.asyncDispose]());

const addresses = {
  '127.0.0.1:6379': hostOf(await sharedRedis()),
  '127.0.0.1:6380': hostOf((await startRedis()).url),
  '127.0.0.1:6381': hostOf((await startRedis()).url),
  '127.0.0.1:3306': hostOf(await mysqlWithDatabase()),
  '127.0.0.1:27017': mongodb ? `127.0.0.1:${mongodb.members[0]?.port}` : '127.0.0.1:27017',
  '127.0.0.1:8000': `127.0.0.1:${dynamodb.port}`,
  '127.0.0.1:5432': hostOf(await sharedPostgres()),
  '127.0.0.1:11211': await sharedMemcached(),
  '127.0.0.1:2379': hostOf(await sharedEtcd()),
};

/** Each program has a directory of its own, as a reader's project would. */
const programs = await Promise.all(
  (await readPrograms('ts')).map(async ({ title, code }) => {
    const folder = join(directory, title.replace(/\W+/g, '-'));
    await mkdir(folder);
    await writeFile(join(folder, 'index.ts'), relocated(code, addresses));
    return { title, folder, skip: code.includes('dlock-js/mongodb') && withoutMongodb };
  }),
);
const config = { extends: '../../../tsconfig.json', compilerOptions: { noUnusedLocals: false } };
await writeFile(
  join(directory, 'tsconfig.json'),
  JSON.stringify({ ...config, include: ['*/*.ts'] }),
);

test('every code block is of a kind that is tested, or not a program', () => {
  const others = ['', 'sh', 'console', 'text', 'json', 'crontab', 'ini', 'yaml', 'hcl'];
  for (const { title, language, mark } of blocks) {
    const isKnown = ['ts', 'js', 'cjs'].includes(language) || (others.includes(language) && !mark);
    assert.ok(isKnown, `${title}: \`\`\`${language} ${mark}`);
    assert.ok(
      ['', 'continued', 'service', 'addition', 'vitest'].includes(mark),
      `${title}: ${mark}`,
    );
  }
});

test('every link leads to an existing file, and to one of its headings', async () => {
  const anchorsOf = (text: string) =>
    [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\d\s-]/gu, '')
        .replace(/\s/g, '-'),
    );
  for (const [page, text] of pages) {
    for (const [, path = '', anchor] of text.matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]+))?\)/g)) {
      const target = path ? join(dirname(page), path) : page;
      assert.ok(existsSync(join(root, target)), `${page} links to ${path}`);
      if (!anchor) continue;
      const headings = anchorsOf(await readFile(join(root, target), 'utf8'));
      assert.ok(headings.includes(anchor), `${page} links to ${path}#${anchor}`);
    }
  }
});

test('all programs compile', async () => {
  assert.ok(programs.length >= 10);
  const compiler = await execa('tsc', ['-p', directory], {
    cwd: root,
    preferLocal: true,
    reject: false,
  });
  assert.equal(compiler.stdout, '');
  assert.equal(compiler.exitCode, 0);
});

/** The lines of a crontab, as cron reads them: variables and commands. */
function readCrontab(code: string): { env: Record<string, string>; commands: string[] } {
  const env = [...code.matchAll(/^(\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]);
  const commands = [...code.matchAll(/^(?:[\d*/,-]+ ){5}(.*)$/gm)].map(([, command = '']) =>
    command.replaceAll('\\%', '%'),
  );
  return { env: Object.fromEntries(env), commands };
}

describe('a crontab on every server runs its command on one of them', () => {
  const crontabs = blocks.filter(({ language }) => language === 'crontab');
  for (const { title, code } of crontabs) {
    test(title, async () => {
      await using server = await startRedis();
      const folder = fresh('crontab');
      await mkdir(folder);
      const script = (file: string, text: string) =>
        writeFile(join(folder, file), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
      await script('dlock', `exec '${process.execPath}' '${cli}' "$@"`);
      await script('import', `echo ran >> '${folder}/runs'`);
      // All servers must name the same period, even if the test runs on the hour.
      await script('date', `exec /bin/date -r '${folder}/import' "$@"`);
      const { env, commands } = readCrontab(
        code
          .replace(/(:secret@)?redis\.internal/g, hostOf(server.url))
          .replace(/\/srv\/\S*import/g, join(folder, 'import')),
      );
      const [command = ''] = commands;
      const start = () =>
        execa('sh', ['-c', command], {
          env: { ...env, PATH: `${folder}:${env.PATH}` },
          extendEnv: false,
          reject: false,
        });
      const servers = await Promise.all([start(), start(), start()]);
      assert.deepEqual(await lines(join(folder, 'runs')), ['ran']);
      // cron would send this output by mail.
      for (const { stdout, stderr } of servers) assert.equal(stdout + stderr, '');
    });
  }
});

describe('each program runs unchanged', { concurrency: 4 }, () => {
  for (const { title, folder, skip } of programs) {
    test(title, { timeout: 120_000, skip }, async () => {
      // A program that tests a store must not report to this test run.
      const env = { NODE_TEST_CONTEXT: undefined, DLOCK_STORE: await sharedRedis() };
      const program = compile(pathToFileURL(join(folder, 'index.ts')));
      const run = await execa('node', [program], { cwd: folder, env, reject: false });
      assert.equal(run.exitCode, 0, `${run.stdout}\n${run.stderr}`);
    });
  }
});
