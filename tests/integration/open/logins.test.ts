/** What a login costs the server: one connection, which ends with a goodbye. And credentials are fetched only when needed. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { acquire, locked, type StoreError, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import mysql2 from 'mysql2';
import { createConnection } from 'mysql2/promise';
import { eventually } from '../../../src/testing/fixture.js';
import { dlock, fresh } from '../../support/command.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { listenOnFreePort } from '../../support/servers/ports.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startMysqlWithoutTls, startRedis } from '../../support/servers.js';
import { findSdkFromSources, starts } from './backends.js';

for (const [name, start, path] of [
  ['PostgreSQL', () => startPostgres(), ''],
  ['MySQL', startMysqlWithoutTls, '/mysql'],
] as const) {
  test(`${name} without TLS: each login is one connection, also if it is refused`, async () => {
    await using server = await start();
    let connections = 0;
    await using proxy = await startProxy(server.port, (link) => {
      connections++;
      passOn(link);
    });
    const url = server.url.replace(`${server.port}`, `${proxy.port}`) + path;
    await using stranger = await openStore(url.replace(/\/\/\w+@/, '//stranger:dummy@'), {
      timeout: '1m',
    });
    for (let tries = 0; tries < 3; tries++)
      await assert.rejects(stranger.extend('job', 'nobody', 60_000), /stranger/);
    assert.equal(connections, 3);
    await using store = await openStore(url, { timeout: '1m' });
    assert.equal(await store.extend('job', 'nobody', 60_000), false);
    assert.equal(connections, 4);
  });
}

for (const [name, start, path, refusal] of [
  ['Redis', () => startRedis(), '', 'WRONGPASS'],
  ['PostgreSQL', () => startPostgres(), '', 'role "stranger" does not exist'],
  ['MySQL', startMysqlWithoutTls, '/mysql', "Access denied for user 'stranger'"],
] as const) {
  test(`${name}: a request that times out after a refused login names that refusal first`, async () => {
    await using server = await start();
    let isSilent = false;
    await using proxy = await startProxy(server.port, (link) => isSilent || passOn(link));
    const url = new URL(server.url + path);
    Object.assign(url, { username: 'stranger', password: 'dummy', port: proxy.port });
    await using store = await openStore(url);
    await assert.rejects(tryAcquire(store, 'job'), new RegExp(refusal));
    isSilent = true;
    await assert.rejects(acquire(store, 'job', { wait: 100 }), ({ message }: StoreError) => {
      assert.ok(message.startsWith(`The store failed to acquire lock "job": ${refusal}`), message);
      return message.includes('(no answer within 100 ms');
    });
    proxy.refuse();
  });
}

test('MySQL counts no aborted connection of a store that is closed, or of the command', async () => {
  await using server = await startMysqlWithoutTls();
  await using admin = await createConnection(server.url);
  const status = async (pattern: string) =>
    (await admin.query(`SHOW GLOBAL STATUS LIKE '${pattern}'`))[0];
  const areGone = async () => Object(await status('Threads_connected'))[0].Value === '1';
  await eventually('the connections of the start have ended', areGone);
  const before = await status('Aborted_c%');
  const url = `${server.url}/mysql`;
  const store = await openStore(url, { timeout: '1m' });
  await Promise.all([...'abcdefgh'].map((name) => locked(store, name, () => {})));
  await store.close();
  for (const args of [['job', '--', 'true'], ['--status']]) {
    assert.equal((await dlock(args, { store: url })).exitCode, 0);
  }
  await eventually('the connections have ended', areGone);
  assert.deepEqual(await status('Aborted_c%'), before);
});

test('MySQL: allowPublicKeyRetrieval reaches the client, without a warning', async (t) => {
  await using server = await startMysqlWithoutTls();
  const query = t.mock.method(Object(mysql2).Connection.prototype, 'query');
  const warn = t.mock.method(console, 'error');
  for (const isAllowed of [true, false]) {
    const url = `${server.url}/mysql?allowPublicKeyRetrieval=${isAllowed}`;
    await using store = await openStore(url, { timeout: '1m' });
    await store.extend('job', 'nobody', 60_000);
    assert.equal(Object(query.mock.calls.at(-1)?.this).config.allowPublicKeyRetrieval, isAllowed);
  }
  assert.equal(warn.mock.callCount(), 0);
});

test('DynamoDB: a refused key is read anew, and stays if that fails', async (t) => {
  findSdkFromSources();
  let valid = 'first';
  const server = createServer((request, response) => {
    const isValid = request.headers.authorization?.includes(`Credential=${valid}/`);
    const body = isValid ? {} : { __type: 'UnrecognizedClientException', message: 'invalid key' };
    response.writeHead(isValid ? 200 : 400).end(JSON.stringify(body));
  });
  const { env } = process;
  t.after(() => {
    process.env = env;
    server.close();
  });
  const file = fresh('credentials');
  const writeKey = (key: string) =>
    writeFile(file, `[default]\naws_access_key_id = ${key}\naws_secret_access_key = none\n`);
  process.env = {
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: file,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  await writeKey('first');
  const endpoint = `http://127.0.0.1:${await listenOnFreePort(server)}`;
  await using store = await openStore(`dynamodb://local/locks?endpoint=${endpoint}`, {
    timeout: '1m',
  });
  const outcome = () => store.release('job', 'nobody').catch((error) => error.message);
  assert.equal(await outcome(), false);

  await writeFile(file, '');
  valid = 'none';
  assert.equal(await outcome(), 'invalid key');
  valid = 'first';
  assert.equal(await outcome(), false);

  await writeKey('second');
  valid = 'second';
  await eventually('it has the new key', async () => (await outcome()) === false);
});

test('DynamoDB: the credentials of a role come from STS, and new connections use them, too', async (t) => {
  const {
    url,
    routes: [route],
  } = await starts.DynamoDB();
  let fetches = 0;
  const sts = createServer((_, response) => {
    // The first request gets no answer.
    if (++fetches === 1) return;
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    const credentials = `<AccessKeyId>none</AccessKeyId><SecretAccessKey>none</SecretAccessKey><Expiration>${Expiration}</Expiration>`;
    const result = `<AssumeRoleWithWebIdentityResult><Credentials>${credentials}</Credentials></AssumeRoleWithWebIdentityResult>`;
    response.end(
      `<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`,
    );
  });
  const { env } = process;
  t.after(() => {
    process.env = env;
    sts.close();
    return route.close();
  });
  const token = fresh('token');
  await writeFile(token, 'none');
  process.env = {
    AWS_ENDPOINT_URL_STS: `http://127.0.0.1:${await listenOnFreePort(sts)}`,
    AWS_WEB_IDENTITY_TOKEN_FILE: token,
    AWS_ROLE_ARN: 'arn:aws:iam::000000000000:role/worker',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  await using store = await openStore(url);
  const answers = () =>
    store.release('job', 'nobody').then(
      () => true,
      () => false,
    );
  await eventually('it connects', answers, 60_000);
  const before = fetches;
  route.refuse();
  assert.ok(!(await answers()));
  route.accept();
  await eventually('it reconnects', answers);
  assert.equal(fetches, before);
});
