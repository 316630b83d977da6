/** How the Redis stores use a client, without a server. */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { createClient } from 'redis';
import { pause, useClock } from '../../../../src/base/time/clock.js';
import { accessByFunction } from '../../../../src/stores/redis/clients/command-function.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';
import { script } from '../../../../src/stores/redis/lua/script.js';
import { ScriptSender } from '../../../../src/stores/redis/sender.js';
import { FakeClock } from '../../../support/fake-clock.js';

test('a client that throws synchronously fails only that operation', async () => {
  const refuse = () => {
    throw new Error('no thanks');
  };
  const store = new RedisStore(Object.assign(createClient(), { eval: refuse }));
  const operations = [
    store.acquire('a', 'token', 1_000),
    store.extend('a', 'token', 1_000),
    store.extend('b', 'token', 1_000),
    store.release('a', 'token'),
  ];
  for (const operation of operations) await assert.rejects(operation, { message: 'no thanks' });
});

/** A client whose server rejects requests for several locks with this error. */
function refusingSeveral(words: string) {
  const evaluate = async (_: string, { keys }: { keys: string[] }) => {
    if (keys.length > 4) throw new Error(words);
    return [1];
  };
  return Object.assign(createClient(), { eval: evaluate, evalSha: evaluate });
}

test('leases that the server does not renew together are renewed one by one, at once', async () => {
  for (const words of [
    "CROSSSLOT Keys in request don't hash to the same slot",
    "ERR 'EVAL' command keys must in same slot",
    'TRYAGAIN Multiple keys request during rehashing of slot',
  ]) {
    const store = new RedisStore(refusingSeveral(words), { timeout: 60_000 });
    const extensions = ['a', 'b', 'c'].map((name) => store.extend(name, 'token', 1_000, 1));
    assert.deepEqual(await Promise.all(extensions), [true, true, true], words);
  }
});

test('a renewal that starts under fake timers does not block others after they are restored', async (t) => {
  const store = new RedisStore(refusingSeveral('ERR not together'));
  const { mock } = t.mock.method(process, 'nextTick', () => {});
  const first = store.extend('a', 'token', 1_000, 1);
  mock.restore();
  assert.equal(await store.extend('b', 'token', 1_000, 1), true);
  assert.equal(await first, true);
});

test('a temporary error of the server is followed by another request, in whatever words the client reports it', async () => {
  for (const words of [
    'TRYAGAIN Multiple keys request during rehashing of slot',
    'Too many Cluster redirections. Last error: ReplyError: TRYAGAIN Multiple keys request',
    'Too many Cluster redirections. Last error: ReplyError: ASK 2609 127.0.0.1:7001',
    'Too many Cluster redirections. Last error: ReplyError: MOVED 2609 127.0.0.1:7001',
    'An error was signalled by the server: - TryAgain: Multiple keys request',
    'NOSCRIPT No matching script. Please use EVAL.',
  ]) {
    let requests = 0;
    const evaluate = async () => {
      requests += 1;
      if (requests === 1) throw new Error(words);
      return 7;
    };
    const store = new RedisStore(Object.assign(createClient(), { eval: evaluate }));
    assert.deepEqual(await store.acquire('a', 'token', 1_000), { granted: true, fence: 7 }, words);
  }
});

test('a moving slot is noticed, whichever of its errors ioredis reports last', async () => {
  for (const last of [
    'TRYAGAIN Multiple keys',
    'ASK 2609 127.0.0.1:7001',
    'MOVED 2609 127.0.0.1:7001',
  ]) {
    const error = new Error(`Too many Cluster redirections. Last error: ReplyError: ${last}`);
    const sender = new ScriptSender(
      accessByFunction(() => Promise.reject(error)),
      60_000,
    );
    await assert.rejects(sender.send(script(' return 7'), [], [], 0));
    assert.equal(sender.isSlotMoving, true, last);
  }
});

test('a server that has become a replica is abandoned, whatever its version', async () => {
  for (const words of [
    "READONLY You can't write against a read only replica. script: 1f, on @user_script:1.",
    "ERR Error running script (call to f_1f): @user_script:2: -READONLY You can't write against a read only replica.",
    "An error was signalled by the server: - ReadOnly: You can't write against a read only replica",
  ]) {
    let reconnections = 0;
    const access = accessByFunction(async () =>
      reconnections ? 7 : Promise.reject(new Error(words)),
    );
    const sender = new ScriptSender({ ...access, reconnect: async () => reconnections++ }, 60_000);
    assert.equal(await sender.send(script(' return 7'), [], []), 7, words);
  }
});

test('a command function gets one lock in each request, and its errors do not repeat the request', async () => {
  const send = mock.fn(async (...words: unknown[]) => {
    throw new Error(`OOM no memory, command was: ${JSON.stringify(words)}`);
  });
  const store = new RedisStore(send);
  const extensions = ['a', 'b'].map((name) => store.extend(name, 'token', 1_000));
  await Promise.all(extensions.map((each) => assert.rejects(each, { message: 'OOM no memory' })));
  assert.equal(send.mock.callCount(), 4, 'for each lock, the extension and its fence');
});

test('an extension without an owner is repeated only if one of its keys may have caused the error', async () => {
  const requestsAfter = {
    'MISCONF Redis is configured to save RDB snapshots': 1,
    "NOPERM this user has no permissions to run the 'eval' command": 1,
    'NOPERM No permissions to access a key': 3,
    "ERR 'EVAL' command keys must in same slot": 3,
  };
  for (const [message, requests] of Object.entries(requestsAfter)) {
    const evaluate = mock.fn(() => Promise.reject(new Error(message)));
    const store = new RedisStore(Object.assign(createClient(), { eval: evaluate }));
    await assert.rejects(store.extend('a', 'token', 1_000, 1), { message });
    assert.equal(evaluate.mock.callCount(), requests, message);
  }
});

test('after the server has lost its scripts, leases are still renewed in one request', async () => {
  const sizes: number[] = [];
  const evaluate = async (_: string, { keys }: { keys: string[] }) => {
    sizes.push(keys.length / 4);
    return keys.slice(0, keys.length / 4).map(() => 1);
  };
  const evalSha = async () => {
    throw new Error('NOSCRIPT No matching script. Please use EVAL.');
  };
  const store = new RedisStore(Object.assign(createClient(), { eval: evaluate, evalSha }));
  const renew = () =>
    Promise.all(['a', 'b', 'c'].map((name) => store.extend(name, 'token', 1_000, 1)));
  for (let round = 0; round < 2; round++) assert.deepEqual(await renew(), [true, true, true]);
  assert.deepEqual(sizes, [3, 3]);
});

test('a slow renewal succeeds in time, even if the separate request for its fence fails or hangs', async (t) => {
  const clock = new FakeClock();
  clock.install();
  t.after(() => useClock());
  for (const fault of [() => Promise.reject(new Error('closed')), () => new Promise(() => {})]) {
    let requests = 0;
    const store = new RedisStore(() => (++requests === 1 ? pause(900).then(() => [1]) : fault()));
    const extension = store.extend('a', 'token', 3_000, 1);
    await clock.advance(999);
    assert.equal(await Promise.race([extension, 'late']), true);
    assert.equal(requests, 2);
  }
});

test('the time of a refused request shortens the wait for the fence', async (t) => {
  const clock = new FakeClock();
  clock.install();
  t.after(() => useClock());
  let requests = 0;
  const store = new RedisStore(async () => {
    await pause(400);
    if (++requests === 1) throw new Error('NOPERM No permissions to access a key');
    return [1];
  });
  const extension = store.extend('a', 'token', 3_000, 1, { label: 'web-3', since: 0 });
  await clock.advance(999);
  assert.equal(await Promise.race([extension, 'late']), true);
});
