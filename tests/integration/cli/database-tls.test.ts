/** Which certificates the command accepts from databases, for each parameter of the URL about TLS. */
import assert from 'node:assert/strict';
import { chmod, copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { Pool } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { cli, dlock, fresh, root } from '../../support/command.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startMysql } from '../../support/servers.js';

const ran = ['job', '--', 'echo', 'ran'];

/** Creates a self-signed certificate and its key. The users of the servers may read both files. */
async function certificateFor(subject: string) {
  const folder = fresh('certificate');
  await mkdir(folder);
  const [certificate, key] = [join(folder, 'certificate.pem'), join(folder, 'key.pem')];
  const request = '-x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1';
  const names = ['-subj', '/CN=database', '-addext', `subjectAltName=${subject}`];
  await execa('openssl', [
    'req',
    ...request.split(' '),
    ...names,
    '-keyout',
    key,
    '-out',
    certificate,
  ]);
  await chmod(key, 0o644);
  await chmod(join(folder, '..'), 0o755);
  return { certificate, key };
}

type Case = readonly [parameters: string, exitCode: number, message: RegExp];

async function assertEach(url: string, cases: readonly Case[], command = cli) {
  for (const [parameters, exitCode, message] of cases) {
    const store = `${url}?${parameters}`;
    const outcome = await execa(process.execPath, [command, ...ran], {
      env: { DLOCK_STORE: store },
      reject: false,
    });
    assert.equal(outcome.exitCode, exitCode, `${store}: ${outcome.stderr}`);
    assert.match(outcome.stderr, message, store);
  }
}

test('MySQL: the certificate is checked if the URL names an authority, as with mysql', async () => {
  const [own, other] = await Promise.all([
    certificateFor('DNS:localhost'),
    certificateFor('DNS:localhost'),
  ]);
  await using secure = await startMysql([`--ssl-cert=${own.certificate}`, `--ssl-key=${own.key}`]);
  const url = `${secure.url}/mysql`;
  await assertEach(url, [
    [`ssl-ca=${own.certificate}`, 0, /^$/],
    [`ssl-ca=${other.certificate}`, 69, /self-signed certificate/],
    [`ssl-ca=${other.certificate}&ssl-mode=PREFERRED`, 0, /^$/],
    [`ssl-ca=${own.certificate}&ssl-mode=VERIFY_IDENTITY`, 64, /IP address/],
    ['ssl=true', 0, /^$/],
  ]);
  await assertEach(url.replace('127.0.0.1', 'localhost'), [
    [`ssl-ca=${own.certificate}&ssl-mode=VERIFY_IDENTITY`, 0, /^$/],
    [`ssl-ca=${own.certificate}&sslaccept=strict`, 0, /^$/],
    ['sslaccept=strict', 69, /self-signed certificate/],
    ['ssl={"rejectUnauthorized":true}', 69, /self-signed certificate/],
  ]);
  await using plain = await startMysql(['--skip-ssl']);
  await assertEach(`${plain.url}/mysql`, [
    [`ssl-ca=${own.certificate}`, 69, /does not support secure connection/],
  ]);
});

describe('PostgreSQL', () => {
  let server: Awaited<ReturnType<typeof startPostgres>>;
  let admin: Pool;
  before(async () => {
    const rules = fresh('hba');
    await writeFile(rules, 'host all postgres all trust\nhost all all all scram-sha-256\n');
    await chmod(join(rules, '..'), 0o755);
    server = await startPostgres(['-c', `hba_file=${rules}`]);
    admin = new Pool({ connectionString: server.url });
    await admin.query("CREATE ROLE worker SUPERUSER LOGIN PASSWORD 'swordfish'");
  });
  after(async () => {
    await admin.end();
    await server.stop();
  });

  async function serveWith(identity: { certificate: string; key: string }): Promise<void> {
    for (const [file, name] of [
      [identity.certificate, 'server.crt'],
      [identity.key, 'server.key'],
    ]) {
      const content = (await readFile(String(file))).toString('base64');
      await admin.query(`COPY (SELECT '${content}') TO PROGRAM 'umask 077; base64 -d > ${name}'`);
    }
    await admin.query('ALTER SYSTEM SET ssl = on');
    await admin.query('SELECT pg_reload_conf()');
    await eventually('the server uses the certificate', async () => {
      const pool = new Pool({
        connectionString: server.url,
        ssl: { ca: await readFile(identity.certificate), checkServerIdentity: () => undefined },
      });
      const isUsed = await pool.query('SELECT 1').then(
        () => true,
        () => false,
      );
      await pool.end();
      return isUsed;
    });
  }

  /** Returns a copy of the command with a pg that does not pass the host to `tls.connect`, as before 8.23.1. */
  async function withOlderPg(): Promise<string> {
    const place = fresh('older');
    const shim = join(place, 'node_modules', 'pg');
    await mkdir(shim, { recursive: true });
    await writeFile(join(place, 'package.json'), '{"type":"module"}');
    await copyFile(cli, join(place, 'cli.js'));
    await writeFile(join(shim, 'package.json'), '{"name":"pg","main":"index.js"}');
    await writeFile(
      join(shim, 'index.js'),
      `const tls = require('node:tls');
      const { connect } = tls;
      tls.connect = ({ host, ...options }, ...rest) => connect(options, ...rest);
      module.exports = require(${JSON.stringify(join(root, 'node_modules', 'pg'))});`,
    );
    return join(place, 'cli.js');
  }

  test('verify-full checks IP addresses correctly with every version of pg', async () => {
    const older = await withOlderPg();
    const byName = server.url.replace('127.0.0.1', 'localhost');
    for (const [subject, url, otherUrl] of [
      ['IP:127.0.0.1', server.url, byName],
      ['DNS:localhost', byName, server.url],
    ] as const) {
      const identity = await certificateFor(subject);
      await serveWith(identity);
      const parameters = `sslmode=verify-full&sslrootcert=${identity.certificate}`;
      for (const command of [cli, older]) {
        await assertEach(url, [[parameters, 0, /^$/]], command);
        await assertEach(otherUrl, [[parameters, 69, /does not match/]], command);
      }
      await assertEach(url, [
        ['sslmode=require&sslaccept=strict', 69, /self-signed certificate/],
        ['sslrootcert=system', 69, /self-signed certificate/],
        ['sslmode=no-verify', 0, /^$/],
        ['ssl=true', 0, /^$/],
      ]);
    }
  });

  test('channel_binding=require: refuses a login without channel binding', async () => {
    await serveWith(await certificateFor('DNS:localhost'));
    const url = server.url.replace('postgres@', 'worker:swordfish@');
    await assertEach(url, [['sslmode=require&channel_binding=require', 0, /^$/]]);
    const withoutTls = 'sslmode=disable&channel_binding=require';
    await assertEach(url, [[withoutTls, 69, /does not offer the channel binding/]]);
    // The server accepts this user without a password.
    const trusted = 'sslmode=require&channel_binding=require';
    await assertEach(server.url, [[trusted, 69, /does not offer the channel binding/]]);
  });

  test('schema, options, application_name and connect_timeout reach the server', async () => {
    await admin.query('CREATE SCHEMA app');
    await admin.query('CREATE SCHEMA elsewhere');
    const where = async () => {
      const { rows } = await admin.query(
        "SELECT schemaname FROM pg_tables WHERE tablename = 'dlock_locks' AND schemaname <> 'public'",
      );
      return rows.map(({ schemaname }) => schemaname).sort();
    };
    await assertEach(server.url, [['schema=app&pgbouncer=true&connect_timeout=10', 0, /^$/]]);
    assert.deepEqual(await where(), ['app']);
    await assertEach(server.url, [['options=-c%20search_path%3Delsewhere', 0, /^$/]]);
    assert.deepEqual(await where(), ['app', 'elsewhere']);
    const standby = 'schema=app&options=-c%20default_transaction_read_only%3Don';
    await assertEach(server.url, [[standby, 69, /read-only transaction .*name its primary/]]);
    const store = `${server.url}?application_name=cron&pgbouncer=true`;
    const names = `SELECT count(*) FROM pg_stat_activity WHERE application_name = 'cron'`;
    const { stdout, stderr } = await dlock(
      ['-v', 'job', '--', 'psql', '-h127.0.0.1', `-p${server.port}`, '-Upostgres', '-Atc', names],
      { store },
    );
    assert.ok(Number(stdout) > 0, String(stdout));
    assert.match(String(stderr), /the store is postgres:\S+ \(ignored parameters: pgbouncer\)/);
  });
});
