/** How a GlideStore uses its client, without a server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/time/clock.js';
import { GlideStore } from '../../../../src/stores/redis/clients/glide.js';
import { eventually } from '../../../../src/testing/fixture.js';

const timeoutError = () => Object.assign(new Error('timed out'), { name: 'TimeoutError' });
const isProbe = (words: string[]) => words[1] === 'return 1';

test('while a server is silent, the client sends one probe after another', async () => {
  let isSilent = true;
  let probes = 0;
  let most = 0;
  const customCommand = async (words: string[]) => {
    if (isProbe(words)) {
      probes += 1;
      most = Math.max(most, probes);
      await pause(1);
      probes -= 1;
    }
    if (isSilent) throw timeoutError();
    return 1;
  };
  const store = new GlideStore({ customCommand, invokeScript: true });
  const names = ['a', 'b', 'c', 'd', 'e'];
  const requests = [...names, ...names].map((name) => store.release(name, 'token'));
  let answers: PromiseSettledResult<boolean>[] = [];
  Promise.allSettled(requests).then((settled) => (answers = settled));
  await eventually('a probe is sent', () => most > 0);
  assert.equal(most, 1);
  isSilent = false;
  await eventually('all requests are answered', () => answers.length === requests.length);
  assert.ok(answers.every(({ status }) => status === 'rejected'));
  assert.equal(most, 1);
});

test('a silent server of a cluster does not delay the answer of another one', async () => {
  const customCommand = async (words: string[]) => {
    if (isProbe(words) && words[3] === 'dlock:on another server') return 1;
    throw timeoutError();
  };
  const store = new GlideStore({ customCommand, invokeScript: true });
  store.release('on a silent server', 'token').catch(() => {});
  await assert.rejects(store.release('on another server', 'token'), { name: 'TimeoutError' });
});
