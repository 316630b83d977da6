/** The installed package in separate processes, without any client. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Consumer, nodeOf, oldestNode, readManifest, runtimes, specifiersOf } from './consumer.js';

const consumer = await Consumer.create();
after(() => consumer[Symbol.asyncDispose]());
const manifest = await readManifest(consumer.installed);

test('every subpath can be imported and required without any client', async () => {
  const peers = { 'dlock-js/opentelemetry': '@opentelemetry/api', 'dlock-js/schedule': 'croner' };
  const args = specifiersOf(manifest).filter((specifier) => !(specifier in peers));
  await consumer.runConsumer('exported.mjs', { args });
  for (const [specifier, peer] of Object.entries(peers)) {
    const run = consumer.runConsumer('exported.mjs', { args: [specifier] });
    await assert.rejects(run, new RegExp(`Cannot find package '${peer}'`));
  }
});

test('files that are not exported cannot be imported', async () => {
  const files = ['dist/index.js', 'dist/index.cjs', 'dist/redis.js', 'src/index.ts', 'README.md'];
  const guesses = ['index', 'index.js', 'redis.js', 'stores/redis', 'lease', 'options', 'types'];
  const args = [...files, ...guesses].map((path) => `${manifest.name}/${path}`);
  await consumer.runConsumer('closed.mjs', { args });
});

test('the ESM copy and the CJS copy work together in one process', async () => {
  await consumer.runConsumer('both.mjs');
});

for (const [name, find] of Object.entries(runtimes)) {
  test(`a lease can be taken and released on ${name}`, async () => {
    const runtime = await find();
    for (const script of ['esm.mjs', 'cjs.cjs', 'both.mjs']) {
      await consumer.runConsumer(script, { runtime });
    }
  });

  test(`a lease that the program drops keeps its lock on ${name}, with a warning`, async () => {
    const printed = await consumer.runConsumer('dropped.mjs', { runtime: await find() });
    assert.equal(printed, 'DLOCK_LEASE_FORGOTTEN');
  });
}

test(`the conformance suite runs on Node.js ${oldestNode}`, async () => {
  const runtime = await nodeOf(oldestNode);
  const scripts = ['suite.mjs', 'suite.cjs'];
  const runs = scripts.map((script) => consumer.runConsumer(script, { runtime, timeout: 300_000 }));
  for (const output of await Promise.all(runs)) assert.match(output, /pass [1-9]\d/);
});
