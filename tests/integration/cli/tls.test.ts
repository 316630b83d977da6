/** The command and Redis over TLS, with private authorities and client certificates. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { after, describe, test } from 'node:test';
import { eventually } from '../../../src/testing/fixture.js';
import { assertLine, dlock, fresh } from '../../support/command.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { ask, onFreePort } from '../../support/servers/ports.js';
import { selfSigned, startTlsRedis } from '../../support/servers/tls.js';
import { startRedis } from '../../support/servers.js';

const open = await startTlsRedis();
after(() => open.stop());
const closed = await startTlsRedis('certified');
after(() => closed.stop());

const args = ['job', '--', 'echo', 'ran'];

test('69 for a certificate of an unknown authority', async () => {
  const outcome = await dlock(args, { store: open.url });
  assert.deepEqual([outcome.exitCode, outcome.stdout], [69, '']);
  assertLine(outcome, /lock "job": the store cannot be used: .*certificate/);
});

test('NODE_EXTRA_CA_CERTS adds an authority', async () => {
  const env = { NODE_EXTRA_CA_CERTS: open.files.certificate };
  const outcome = await dlock(args, { store: open.url, env });
  assert.deepEqual([outcome.exitCode, outcome.stdout, outcome.stderr], [0, 'ran\n', '']);
});

test('?cacert= names the authority, also with --wait', async () => {
  const store = `${open.url}/1?cacert=${open.files.certificate}`;
  for (const wait of ['0', '1m']) {
    const outcome = await dlock(['--wait', wait, ...args], { store });
    assert.deepEqual([outcome.exitCode, outcome.stdout, outcome.stderr], [0, 'ran\n', '']);
  }
});

test('69 if the URL has an IP address, and the certificate is for localhost', async () => {
  const store = `${open.url}?cacert=${open.files.certificate}`.replace('localhost', '127.0.0.1');
  const outcome = await dlock(args, { store });
  assert.deepEqual([outcome.exitCode, outcome.stdout], [69, '']);
  assertLine(outcome, /does not match certificate/);
});

test('?cert= and ?key= name the certificate for a server that requires one', async () => {
  const { certificate, key } = closed.files;
  const without = await dlock(args, { store: `${closed.url}?cacert=${certificate}` });
  assert.equal(without.exitCode, 69, String(without.stderr));
  const store = `${closed.url}?cacert=${certificate}&cert=${certificate}&key=${key}`;
  const outcome = await dlock(args, { store });
  assert.deepEqual([outcome.exitCode, outcome.stdout, outcome.stderr], [0, 'ran\n', '']);
});

test('a cluster over TLS', async () => {
  const { files, remove } = await selfSigned();
  const own = ['--tls-cert-file', files.certificate, '--tls-key-file', files.key];
  const tls = [...own, '--tls-ca-cert-file', files.certificate, '--tls-auth-clients', 'no'];
  const names = '--cluster-announce-hostname localhost --cluster-preferred-endpoint-type hostname';
  // Another port is tried if this one is taken, or the one for the other nodes, which is larger by 10 000.
  await using server = await onFreePort(async (tlsPort) => {
    const ports = `--cluster-enabled yes --tls-port ${tlsPort} --tls-cluster yes ${names}`;
    const settings = [...ports.split(' '), ...tls, '--dir', temporaryDirectory()];
    return { ...(await startRedis(settings)), tlsPort };
  });
  await ask(server.port, 'CLUSTER ADDSLOTSRANGE 0 16383');
  const authority = `cacert=${files.certificate}`;
  await eventually('the cluster is up', async () =>
    /cluster_state:ok/.test(String(await ask(server.port, 'CLUSTER INFO'))),
  );
  const outcome = await dlock(args, {
    store: `rediss+cluster://localhost:${server.tlsPort}?${authority}`,
  });
  assert.deepEqual([outcome.exitCode, outcome.stdout, outcome.stderr], [0, 'ran\n', '']);
  const distrusting = await dlock(args, { store: `rediss+cluster://localhost:${server.tlsPort}` });
  assert.equal(distrusting.exitCode, 69);
  assertLine(distrusting, /certificate/);
  remove();
});

describe('69 for an unusable file', () => {
  test('a missing file', async () => {
    const outcome = await dlock(args, { store: `${open.url}?cacert=/no/such/file` });
    assert.equal(outcome.exitCode, 69);
    assertLine(outcome, /lock "job": the store cannot be used: ENOENT.*\/no\/such\/file/);
  });

  test('a file without a certificate', async () => {
    const path = fresh('certificate');
    await writeFile(path, 'nonsense');
    const store = `${open.url}?cert=${path}&key=${path}`;
    const outcome = await dlock(args, { store });
    assert.equal(outcome.exitCode, 69);
    assertLine(outcome, /lock "job": the store cannot be used/);
  });
});
