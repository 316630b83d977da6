/** The URLs of Redis as people paste them, and the advice for their mistakes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { acquire, locked, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { createClient } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { ask } from '../../support/servers/ports.js';
import { startSentinel } from '../../support/servers/sentinel.js';
import { startTlsRedis } from '../../support/servers/tls.js';
import { startRedis } from '../../support/servers.js';
import { assertEach, attempt, ran } from './attempts.js';

const patiently = { timeout: '1m' } as const;

describe('Redis', { concurrency: 3 }, () => {
  test('a single word before the @ is a password, or else a user without one', async () => {
    await using guarded = await startRedis(['--requirepass', 'swordfish']);
    assert.match(await attempt(guarded.url.replace('//', '//swordfish@')), ran);
    assert.match(await attempt(guarded.url.replace('//', '//herring@')), /WRONGPASS/);
    await using named = await startRedis(
      '--user default off --user app on nopass ~* &* +@all'.split(' '),
    );
    assert.match(await attempt(named.url.replace('//', '//app@')), ran);
    await using open = await startRedis();
    assert.match(await attempt(`${open.url.replace('//', '//default@')}?protocol=2`), ran);
  });

  test('sentinels with a password of their own, and a database', async () => {
    await using master = await startRedis(['--requirepass', 'inner']);
    await using sentinel = await startSentinel(
      `requirepass outer\nsentinel monitor main 127.0.0.1 ${master.port} 1\nsentinel auth-pass main inner\n`,
    );
    const url = `redis+sentinel://:inner@127.0.0.1:${sentinel.port}`;
    await assertEach(`${url}/main`, [['', /NOAUTH.*sentinel_password/]]);
    await assertEach(`${url}/other`, [['sentinel_password=outer', /No such master/]]);
    await using store = await openStore(`${url}/main/3?sentinel_password=outer`, patiently);
    await using _lease = await acquire(store, 'job');
    assert.equal(await attempt(`${master.url.replace('//', '//:inner@')}/3`), 'held');
  });

  test('with Sentinel, simultaneous requests do not wait for each other’s answers', async () => {
    await using master = await startRedis();
    let attempts = 0;
    // The proxy passes on no attempt until it has three.
    await using proxy = await startProxy(master.port, ({ client, server, cut }) => {
      for (const socket of [client, server]) socket.once('close', cut);
      server.pipe(client);
      const held: Buffer[] = [];
      client.on('data', (bytes: Buffer) => {
        attempts += `${bytes}`.match(/\ndlock:together/g)?.length ?? 0;
        held.push(bytes);
        const mustWait = `${Buffer.concat(held)}`.includes('together') && attempts < 3;
        if (!mustWait) server.write(Buffer.concat(held.splice(0)));
      });
    });
    await using sentinel = await startSentinel(`sentinel monitor main 127.0.0.1 ${proxy.port} 1\n`);
    const url = `redis+sentinel://127.0.0.1:${sentinel.port}/main`;
    await using store = await openStore(url, { timeout: '20s' });
    const leases = await Promise.all([1, 2, 3].map((each) => acquire(store, `together ${each}`)));
    for (const lease of leases) assert.equal(await lease.release(), true);
  });

  test('a certificate is checked, unless a parameter turns that off', async () => {
    await using server = await startTlsRedis();
    const untrusted = /self-signed certificate.*cacert=FILE.*ssl_cert_reqs=none/;
    const off =
      'ssl_cert_reqs=CERT_NONE rejectUnauthorized=false skip_verify=true verifyPeer=NONE insecure=true';
    await assertEach(server.url.replace('localhost', '127.0.0.1'), [
      ['', untrusted],
      ['ssl_cert_reqs=required', untrusted],
      ['ssl_cert_reqs=none&rejectUnauthorized=true', untrusted],
      ...off.split(' ').map((each) => [each, ran] as const),
    ]);
    const own = `cacert=${server.files.certificate}`;
    await assertEach(server.url, [[`${own}&ssl_cert_reqs=required&ssl=true`, ran]]);
    await assertEach(server.url.replace('rediss', 'redis'), [['', /begin the URL with rediss:/]]);
  });

  test('protocol=2 sends no HELLO, at which some proxies hang up', async () => {
    await using server = await startRedis();
    await using proxy = await startProxy(server.port, (link) => {
      link.client.on('data', (bytes) => /HELLO|CLIENT/.test(`${bytes}`) && link.cut());
      passOn(link);
    });
    await assertEach(`redis://127.0.0.1:${proxy.port}`, [
      ['', /add \?protocol=2/],
      ['protocol=2', ran],
    ]);
    await assertEach(`redis+cluster://127.0.0.1:${server.port}`, [['', /remove \+cluster/]]);
  });

  test('for the node of a cluster, the library advises redis+cluster://', async () => {
    await using node = await startRedis(['--cluster-enabled', 'yes']);
    assert.match(await attempt(`${node.url}/1`), /begin its URL with redis\+cluster:/);
  });

  test("the manual's user causes no refusals", async (t) => {
    await using server = await startRedis();
    const page = readFileSync(new URL('../../../docs/stores/redis.md', import.meta.url), 'utf8');
    const admin = await createClient({ url: server.url })
      .on('error', () => {})
      .connect();
    t.after(() => admin.destroy());
    const rules = [...page.matchAll(/^ACL SETUSER dlock .*/gm)];
    for (const [line] of rules) await admin.sendCommand(line.split(' '));
    await admin.configResetStat();
    await using store = await openStore(server.url.replace('//', '//dlock:secret@'), patiently);
    await using other = await openStore(server.url, patiently);
    const lease = await acquire(other, 'job');
    const waiter = locked(store, 'job', (held) => held.extend(), { wait: Infinity });
    await eventually('it listens', async () => (await admin.pubSubChannels()).length > 0);
    await lease.release();
    assert.ok((await waiter).ran);
    assert.deepEqual(await admin.sendCommand(['ACL', 'LOG']), []);
    // Older servers do not know some commands that newer ones refuse.
    assert.doesNotMatch(await admin.info('errorstats'), /errorstat_/);
  });

  test('no request goes to database 0 if a new connection may not select its own', async () => {
    await using server = await startRedis('--user app on >dummy ~* &* +@all'.split(' '));
    await using holder = await openStore(`${server.url}/1`, patiently);
    await using _lease = await acquire(holder, 'job', { ttl: '5m' });
    await using proxy = await startProxy(server.port);
    const url = `redis://app:dummy@127.0.0.1:${proxy.port}/1`;
    await using store = await openStore(url, { timeout: '2s' });
    const isHeld = () =>
      tryAcquire(store, 'job').then(
        (lease) => !lease,
        () => false,
      );
    await eventually('it is connected', isHeld);
    await ask(server.port, 'ACL SETUSER app -select', 30_000);
    proxy.cut();
    await eventually('it has noticed', () => store.connected === false);
    await eventually('the error names the cause', () =>
      tryAcquire(store, 'job').then(
        () => assert.fail('it was answered'),
        ({ message }) => /NOPERM/.test(message),
      ),
    );
    assert.doesNotMatch(`${await ask(server.port, 'INFO keyspace', 30_000)}`, /db0/);
  });
});
