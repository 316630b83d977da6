import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { beforeEach, describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Batch, Outbox, type Request } from '../../../../src/stores/redis/outbox.js';
import { WriteBacklog } from '../../../../src/stores/redis/write-backlog.js';

/** The scripts that the client has been given, and for each a function that answers it. */
let scripts: string[];
let answers: (() => void)[];
let outbox: Outbox;
let backlog: WriteBacklog | undefined;
const tenant = new AsyncLocalStorage<string>();
beforeEach(() => {
  [scripts, answers, outbox, backlog] = [[], [], new Outbox(), undefined];
});

function give(script: string): Promise<void> {
  scripts.push(script + (tenant.getStore() ?? ''));
  const answer = new Promise<void>((resolve) => answers.push(resolve));
  backlog?.add(script, [], [], answer);
  return answer;
}

const batchOf = (key: string): Batch => ({
  key,
  send: (callers) => give(callers.map(({ request }) => request.token).join('+')),
});

function send(lane: Request['lane'], token: string, batch?: Batch): void {
  const sendAlone = () => give(`${lane} ${token}`);
  void outbox.send({ lane, token, keys: [], args: [], sendAlone, batch });
}

test('a request that shares no script leaves at once', () => {
  send('attempt', 'a');
  assert.deepEqual(scripts, ['attempt a']);
});

test('requests of one tick share a script if their batches have the same key', async () => {
  for (const [token, key] of ['a1', 'b1', 'c2']) send('attempt', `${token}`, batchOf(`${key}`));
  await nextTurn();
  assert.deepEqual(scripts, ['a+b', 'attempt c']);
});

test('a script has at most 100 requests', async () => {
  for (let index = 0; index < 250; index++) send('release', 'x', batchOf(''));
  await nextTurn();
  const sizes = scripts.map((script) => script.split('+').length);
  assert.deepEqual(sizes, [100, 100, 50]);
});

test('a renewal stays ahead of a release, and a release ahead of an attempt', async () => {
  send('extension', 'a', batchOf(''));
  send('release', 'a');
  send('attempt', 'b');
  await nextTurn();
  assert.deepEqual(scripts, ['extension a', 'release a', 'attempt b']);
});

test('a release does not overtake the attempt of its own token', async () => {
  send('attempt', 'a', batchOf('shared'));
  for (const token of 'ab') send('release', token, batchOf(''));
  await nextTurn();
  assert.deepEqual(scripts, ['release b', 'attempt a', 'release a']);
});

test('a request that has waited is sent in the async context of its caller', async () => {
  tenant.run(' of one', () => send('release', 'a', batchOf('')));
  tenant.run(' of another', () => send('attempt', 'b'));
  await nextTurn();
  assert.deepEqual(scripts, ['release a of one', 'attempt b of another']);
});

describe('while the client is behind', () => {
  const tick = () => new Promise((resolve) => process.nextTick(resolve));
  beforeEach(() => {
    backlog = new WriteBacklog(() => 1);
    outbox = new Outbox(backlog);
  });

  test('renewals and releases overtake, and each answer lets the next attempt leave', async () => {
    for (const token of 'abc') send('attempt', token);
    send('release', 'd');
    send('extension', 'e');
    await tick();
    assert.deepEqual(scripts.splice(0), ['attempt a', 'extension e', 'release d']);
    for (const next of ['attempt b', 'attempt c']) {
      answers.at(-1)?.();
      for (let ticks = 0; ticks < 3; ticks++) await tick();
      assert.deepEqual(scripts.splice(0), [next]);
    }
  });

  test('scripts that hang do not hold up the others for good', async () => {
    for (const token of 'abc') send('attempt', token);
    while (scripts.length < 3) await nextTurn();
    assert.deepEqual(scripts, ['attempt a', 'attempt b', 'attempt c']);
  });
});

test('without answers, the client gets a quarter of the bytes that it writes in a turn', () => {
  const backlog = new WriteBacklog(() => 400);
  const fill = () => {
    let bytes = 0;
    for (; !backlog.isFull; bytes++) backlog.add('x', [], [], new Promise(() => {}));
    return bytes;
  };
  assert.equal(fill(), 800);
  backlog.allowMore();
  assert.equal(fill(), 100);
});
