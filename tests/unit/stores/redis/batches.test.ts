import assert from 'node:assert/strict';
import { test } from 'node:test';
import { extensionBatch, sharingBatch } from '../../../../src/stores/redis/batches.js';
import { script } from '../../../../src/stores/redis/lua/script.js';
import { type Batch, Outbox } from '../../../../src/stores/redis/outbox.js';
import type { ScriptSender } from '../../../../src/stores/redis/sender.js';

const replying = (reply: () => Promise<unknown>) => ({ send: reply }) as unknown as ScriptSender;

/** What two requests get, or the messages of their errors. Sent alone, they would get `answersAlone`. */
function outcomes(batch: Batch, answersAlone: unknown[], isRelease = false): Promise<unknown[]> {
  const outbox = new Outbox();
  const sent = answersAlone.map((answer, index) => {
    const words = { token: `${index}`, keys: [`${index}`], args: [] };
    const sendAlone = async () => answer;
    return outbox.send({ lane: 'extension', ...words, sendAlone, batch, isRelease });
  });
  return Promise.all(sent.map((answer) => answer.catch((error) => error.message)));
}

const alone = ['sent alone', 'sent alone'];

/** The answers to two requests whose batch gets this reply. */
const answersTo = (reply: unknown) =>
  outcomes(
    extensionBatch(
      replying(async () => reply),
      script(''),
    ),
    alone,
  );

test('a request that the batch has not carried out is sent alone', async () => {
  assert.deepEqual(await answersTo([0, 1]), ['sent alone', 1]);
  assert.deepEqual(await answersTo(['1', '0']), [1, 'sent alone']);
});

test('only a list with one answer for each request can confirm a batch', async () => {
  for (const reply of ['01', '1.0', Buffer.of(1, 1), { 0: 1 }, 1, null, [1], [1, 1, 1]]) {
    assert.deepEqual(await answersTo(reply), ['sent alone', 'sent alone'], String(reply));
  }
});

test('a value that merely converts to 1 does not confirm a request', async () => {
  for (const answer of ['01', '0x1', '1.0', [1]]) {
    assert.deepEqual(await answersTo([answer, 1]), ['sent alone', 1], JSON.stringify(answer));
  }
});

/** What two releases get, whose batch fails with this error reply, and which get a no and a yes when sent alone. */
function outcomesAfter(message: string, isRelease = true): Promise<unknown[]> {
  const sender = replying(() => Promise.reject(new Error(message)));
  return outcomes(extensionBatch(sender, script('')), [0, 1], isRelease);
}

test('a no does not count if a proxy may have passed the batch on before its error', async () => {
  for (const message of ['ERR Connection reset by peer', 'ERR Broken pipe', 'ERR unknown']) {
    assert.deepEqual(await outcomesAfter(message), [message, 1]);
  }
});

test('a no to a renewal counts after any error, since a renewal may run twice', async () => {
  assert.deepEqual(await outcomesAfter('ERR Connection timed out', false), [0, 1]);
});

test('a no counts if the batch was certainly refused', async () => {
  for (const message of [
    'ERR Connection refused',
    'ERR keys must be in the same slot',
    "CROSSSLOT Keys in request don't hash to the same slot",
    'NOPERM No permissions to access a key',
  ]) {
    assert.deepEqual(await outcomesAfter(message), [0, 1], message);
  }
});

test('attempts fail with their batch, so that the core knows that it may still take the lock', async () => {
  const sender = replying(() => Promise.reject(new Error('ERR unknown')));
  assert.deepEqual(
    await outcomes(sharingBatch(sender, [], []), alone),
    Array(2).fill('ERR unknown'),
  );
});
