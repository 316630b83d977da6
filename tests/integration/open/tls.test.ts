/** A request for TLS is honoured or refused: which servers and certificates each URL accepts. */
import assert from 'node:assert/strict';
import { chmod, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import tls from 'node:tls';
import { checkStore } from 'dlock-js/check';
import { openStore } from 'dlock-js/open';
import { execa } from 'execa';
import { Client } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { startTlsEtcd } from '../../support/servers/etcd.js';
import { ask, onFreePort } from '../../support/servers/ports.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startTlsRedis } from '../../support/servers/tls.js';
import { startMysql, startMysqlWithoutTls, startRedis } from '../../support/servers.js';
import { compile } from '../../support/workers.js';
import { assertEach, attempt, ran } from './attempts.js';

// The servers may run as other users.
const folder = temporaryDirectory();
await chmod(folder, 0o755);

async function certificateFor(subject: string) {
  const [certificate = '', key = ''] = ['crt', 'key'].map((kind) =>
    join(folder, `${subject}.${kind}`),
  );
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1';
  const names = ['-subj', '/CN=database', '-addext', `subjectAltName=${subject}`];
  await execa('openssl', [...request.split(' '), ...names, '-keyout', key, '-out', certificate]);
  await chmod(key, 0o644);
  return { certificate, key };
}

const named = await certificateFor('DNS:localhost');
const numbered = await certificateFor('IP:127.0.0.1');
const byName = (url: string) => url.replace('127.0.0.1', 'localhost');
const byAddress = (url: string) => url.replace('localhost', '127.0.0.1');
const [untrusted, otherName] = [/self-signed certificate/, /does not match/];

test('Redis', async () => {
  await using server = await startTlsRedis('certified');
  const { certificate, key } = server.files;
  const [authority, own] = [`cacert=${certificate}`, `cert=${certificate}&key=${key}`];
  await assertEach(server.url, [
    [`${authority}&${own}`, ran],
    [own, untrusted],
    [authority, /^Error/],
    ['cacert=/no/such/file', /ENOENT.*no.such.file/],
    [`cert=${key}&key=${key}`, /PEM/],
  ]);
  await assertEach(byAddress(server.url), [[`${authority}&${own}`, otherName]]);
  const worker = compile(new URL('workers/closing.ts', import.meta.url));
  const env = { NODE_EXTRA_CA_CERTS: certificate };
  await execa(process.execPath, [worker, `${server.url}?${own}`], { env, stdin: 'ignore' });
});

test('a cluster of Redis', async () => {
  const { certificate, key } = named;
  const files = [
    '--tls-cert-file',
    certificate,
    '--tls-key-file',
    key,
    '--tls-ca-cert-file',
    certificate,
  ];
  // Another port is tried if this one is taken, or the one for the other nodes, which is larger by 10 000.
  await using server = await onFreePort(async (tlsPort) => {
    const settings = `--cluster-enabled yes --tls-port ${tlsPort} --tls-cluster yes --tls-auth-clients no
      --cluster-announce-hostname localhost --cluster-preferred-endpoint-type hostname`;
    const args = [...settings.split(/\s+/), ...files, '--dir', temporaryDirectory()];
    return { ...(await startRedis(args, { onHost: true })), tlsPort };
  });
  await ask(server.port, 'CLUSTER ADDSLOTSRANGE 0 16383');
  await eventually('it is up', async () =>
    /state:ok/.test(`${await ask(server.port, 'CLUSTER INFO')}`),
  );
  await assertEach(`rediss+cluster://localhost:${server.tlsPort}`, [
    [`cacert=${certificate}`, ran],
    ['', untrusted],
  ]);
});

test('etcd', async () => {
  await using server = await startTlsEtcd();
  const authority = join(folder, 'etcd.crt');
  await writeFile(authority, server.certificate);
  const url = server.url.replace('https', 'etcds');
  assert.match(await attempt(url), untrusted);
  assert.match(await attempt(`${url}?cacert=${authority}`), ran);
  assert.match(await attempt(`${byAddress(url)}?cacert=${authority}`), otherName);
});

test('MySQL', async () => {
  await using secure = await startMysql(
    [`--ssl-cert=${named.certificate}`, `--ssl-key=${named.key}`],
    { onHost: true },
  );
  const [own, other] = [`ssl-ca=${named.certificate}`, `ssl-ca=${numbered.certificate}`];
  await assertEach(`${secure.url}/mysql`, [[own, ran]]);
  await assertEach(`${byName(secure.url)}/mysql`, [
    [other, untrusted],
    [`${other}&ssl=true`, untrusted],
    [`${other}&ssl-mode=PREFERRED`, ran],
    ['ssl=true', ran],
    [`${own}&ssl-mode=VERIFY_IDENTITY`, ran],
    [`${own}&sslaccept=strict`, ran],
    ['sslaccept=strict', untrusted],
    ['ssl={"rejectUnauthorized":true}', untrusted],
    ['ssl=Amazon%20RDS', untrusted],
  ]);
  await using plain = await startMysqlWithoutTls();
  const requests = [own, 'ssl=1', 'ssl-mode=REQUIRED', 'ssl=true&ssl-mode=PREFERRED'];
  await assertEach(`${plain.url}/mysql`, [
    ['ssl-mode=DISABLED', ran],
    ...requests.map((each) => [each, /does not support secure connection/] as const),
  ]);
});

test('PostgreSQL', async (t) => {
  const rules = join(folder, 'hba');
  const lines = [
    'host all postgres all trust',
    'host all worker all scram-sha-256',
    'host all open all password',
    'hostssl all encrypted all trust',
    'hostnossl all plain all trust',
  ];
  await writeFile(rules, `${lines.join('\n')}\n`);
  await using server = await startPostgres(['-c', `hba_file=${rules}`]);
  const admin = new Client(server.url).on('error', () => {});
  await admin.connect();

  await t.test('a server without TLS', async () => {
    const refused = /does not support SSL/;
    const requests =
      'sslmode=require ssl=1 ssl=require ssl=true&sslmode=prefer sslnegotiation=direct';
    await assertEach(server.url, [
      ['sslmode=allow', ran],
      ['sslmode=prefer', ran, { PGSSLMODE: 'require', PGSERVICE: 'app' }],
      ...requests.split(' ').map((each) => [each, refused] as const),
      ['', refused, { PGSSLMODE: 'verify-full' }],
      ['', refused, { PGREQUIRESSL: '1' }],
      ['', /PGSSLMODE must be one of/, { PGSSLMODE: 'required' }],
      ['', /cannot honour the variable PGSSLCRL/, { PGSSLCRL: '/file' }],
      ['', /cannot honour the variable PGGSSENCMODE/, { PGGSSENCMODE: 'require' }],
      ['', /PGSERVICE, which may require TLS/, { PGSERVICE: 'app' }],
    ]);
  });

  for (const [{ certificate, key }, url, otherUrl] of [
    [numbered, server.url, byName(server.url)],
    [named, byName(server.url), server.url],
  ] as const) {
    await t.test(`a certificate for ${new URL(url).hostname}`, async (t) => {
      for (const [name, file] of Object.entries({ 'server.crt': certificate, 'server.key': key })) {
        const content = await readFile(file, 'base64');
        await admin.query(`COPY (SELECT '${content}') TO PROGRAM 'umask 077; base64 -d > ${name}'`);
      }
      await admin.query('ALTER SYSTEM SET ssl = on');
      await admin.query('SELECT pg_reload_conf()');
      const full = `sslmode=verify-full&sslrootcert=${certificate}`;
      await eventually('the server uses it', async () => ran.test(await attempt(`${url}?${full}`)));
      await assertEach(otherUrl, [
        ...['', 'ssl=true', 'sslmode=disable', 'sslmode=no-verify'].map(
          (each) => [each, ran] as const,
        ),
        [`sslmode=verify-ca&sslrootcert=${certificate}`, ran],
        ['', otherName, { PGSSLMODE: 'verify-full', PGSSLROOTCERT: certificate }],
        ['sslmode=verify-ca', untrusted],
        ['sslmode=require&sslaccept=strict', untrusted],
        ['sslrootcert=system', untrusted],
        ['sslrootcert=/no/such/file', /ENOENT/],
      ]);
      // Before 8.23.1, pg does not pass the host on.
      const { connect } = tls;
      t.mock.method(tls, 'connect', ({ host: _, ...rest }: tls.ConnectionOptions) => connect(rest));
      assert.match(await attempt(`${url}?${full}`), ran);
      assert.match(await attempt(`${otherUrl}?${full}`), otherName);
    });
  }

  await t.test('pg_hba.conf requires or forbids TLS', async () => {
    const refused = /no pg_hba.conf entry/;
    for (const [user, accepted] of Object.entries<string[]>({
      encrypted: ['prefer', 'allow', 'require'],
      plain: ['prefer', 'allow', 'disable'],
      unlisted: [],
    })) {
      await admin.query(`CREATE ROLE ${user} SUPERUSER LOGIN`);
      const cases = ['prefer', 'allow', 'disable', 'require'].map(
        (mode) => [`sslmode=${mode}`, accepted.includes(mode) ? ran : refused] as const,
      );
      await assertEach(server.url.replace('postgres@', `${user}@`), cases);
    }
  });

  await t.test(
    'a password in clear text needs a trusted certificate wherever pg checks it',
    async () => {
      await admin.query("CREATE ROLE open SUPERUSER LOGIN PASSWORD 'swordfish'");
      const url = byName(server.url).replace('postgres@', 'open:swordfish@');
      const refused = /password in clear text.*sslrootcert/;
      const own = `sslrootcert=${named.certificate}`;
      const unverified = ['sslmode=require', 'sslmode=prefer', 'sslmode=allow', 'ssl=true'];
      const turnedOff = [
        'sslmode=disable',
        'sslmode=no-verify',
        'sslmode=require&uselibpqcompat=true',
      ];
      await assertEach(url, [
        ...unverified.map((each) => [each, refused] as const),
        ['', refused, { PGSSLMODE: 'require' }],
        ['ssl=true&uselibpqcompat=true', refused],
        ['ssl=true', refused, { PGSSLMODE: 'no-verify' }],
        ['ssl=no-verify', ran, { PGSSLMODE: 'require' }],
        ['', ran, { PGSSLROOTCERT: numbered.certificate }],
        ...['', own, `sslmode=require&${own}`, ...turnedOff].map((each) => [each, ran] as const),
      ]);
      await assertEach(byAddress(url), [[`sslmode=verify-ca&${own}`, refused]]);
      await using store = await openStore(`${url}?sslmode=require`);
      const { ok, findings } = await checkStore(store);
      assert.equal(ok, false);
      assert.match(`${findings[0]?.message}`, refused);
    },
  );

  await t.test('channel binding', async () => {
    await admin.query("CREATE ROLE worker SUPERUSER LOGIN PASSWORD 'swordfish'");
    const refused = /does not offer the channel binding/;
    await assertEach(server.url.replace('postgres@', 'worker:swordfish@'), [
      ['sslmode=require&channel_binding=require', ran],
      ['sslmode=disable', refused, { PGCHANNELBINDING: 'require' }],
    ]);
    // The server accepts this user without a password.
    await assertEach(server.url, [['sslmode=require&channel_binding=require', refused]]);
  });
});
