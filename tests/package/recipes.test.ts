/** The manual's recipes for Sentry and for hot reload, with the installed package. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { blocksOf, readPages } from '../support/documents.js';
import { Consumer } from './consumer.js';

const consumer = await Consumer.create({ '@sentry/node': '^11', croner: '^11', vite: '^8' });
after(() => consumer[Symbol.asyncDispose]());

const page = 'docs/recipes.md';
const blocks = blocksOf(page, (await readPages()).get(page) ?? '');
const recipeWith = (part: string) =>
  blocks.find(({ code }) => code.includes(part))?.code ?? assert.fail(`no recipe has ${part}`);

test('Sentry gets each failure once, with the trace and the breadcrumbs of its own run', async () => {
  const sentryImport = "import * as Sentry from '@sentry/node';";
  await consumer.write(
    'sentry.mjs',
    `import { once } from 'node:events';
    ${sentryImport}
    import { MemoryStore } from 'dlock-js/memory';
    import { schedule } from 'dlock-js/schedule';

    const events = [];
    // The transport keeps the events here, so the address is never used.
    const send = async ([, items]) => void events.push(...items.filter(([{ type }]) => type === 'event'));
    Sentry.init({ dsn: 'http://key@127.0.0.1:1/1', transport: () => ({ send, flush: async () => true }) });

    const store = new MemoryStore({ ttl: '2s' });
    let [runs, beginThird] = [0];
    const third = new Promise((resolve) => (beginThird = resolve));
    async function importOrders({ signal }) {
      Sentry.addBreadcrumb({ message: 'run ' + ++runs });
      if (runs < 3) throw new Error('failure ' + runs);
      beginThird();
      await once(signal, 'abort');
      throw signal.reason;
    }
    // Without the recipe, all runs would continue this trace.
    await Sentry.continueTrace({ sentryTrace: 'a'.repeat(32) + '-' + 'b'.repeat(16) }, async () => {
      ${recipeWith('Sentry').replace(sentryImport, '').replace("'0 * * * *'", "'4s'")}
      await third;
      await job.stop();
    });
    await Sentry.flush();
    const summary = ([, { exception, breadcrumbs = [], contexts }]) => ({
      error: exception.values.at(-1).value,
      breadcrumbs: breadcrumbs.map(({ message }) => message).filter((text) => text.startsWith('run ')),
      trace: contexts.trace.trace_id,
    });
    console.log(JSON.stringify(events.map(summary)));`,
  );
  const all: { error: string; breadcrumbs: string[]; trace: string }[] = JSON.parse(
    await consumer.run('sentry.mjs'),
  );
  // A busy machine can also miss a run.
  const events = all.filter(({ error }) => !error.startsWith('This server missed'));
  assert.deepEqual(
    events.map(({ error, breadcrumbs }) => [error, breadcrumbs]),
    [
      ['failure 1', ['run 1']],
      ['failure 2', ['run 2']],
    ],
  );
  assert.notEqual(events[0]?.trace, events[1]?.trace);
});

test('after each edit under Vite, the old version stops, and the new one leads', async () => {
  await consumer.write(
    'leader.js',
    `import { once } from 'node:events';
    import { lead } from 'dlock-js';
    import { openStore } from 'dlock-js/open';

    async function consume({ signal }) {
      console.log('version 0 leads');
      process.emit('leading');
      await once(signal, 'abort');
      console.log('version 0 stops');
    }
    ${recipeWith('globalThis.leader')}`,
  );
  await consumer.write(
    'develop.mjs',
    `import { once } from 'node:events';
    import { readFile, writeFile } from 'node:fs/promises';
    import { createServer } from 'vite';

    process.env.DLOCK_STORE = 'memory:';
    const vite = await createServer({ logLevel: 'error', server: { middlewareMode: true, ws: false, watch: null } });
    const source = await readFile('leader.js', 'utf8');
    for (const version of [1, 2, 3]) {
      await writeFile('leader.js', source.replaceAll('version 0', 'version ' + version));
      vite.moduleGraph.invalidateAll();
      await Promise.all([once(process, 'leading'), vite.ssrLoadModule('/leader.js')]);
    }
    await vite.close();`,
  );
  assert.deepEqual((await consumer.run('develop.mjs')).split('\n'), [
    'version 1 leads',
    'version 1 stops',
    'version 2 leads',
    'version 2 stops',
    'version 3 leads',
  ]);
});
