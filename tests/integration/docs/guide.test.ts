/**
 * Follows the README and the guide, and checks that their programs and commands print what the pages show. Those with
 * Express and NestJS are in examples/tests, since only the examples have these packages.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { eventually } from '../../../src/testing/fixture.js';
import { cli, fileStore } from '../../support/command.js';
import { blocksOf, readPages } from '../../support/documents.js';
import { startRedis } from '../../support/servers.js';
import { assertPrinted, outline, Project, shown } from './reader.js';

const pages = [...(await readPages())].map(([page, text]) => blocksOf(page, text));

/** The programs that run until they are stopped, each with the output that the page shows next. */
const services = pages.flatMap((blocks) =>
  blocks.flatMap((block, index) => {
    const next = blocks.slice(index + 1).find(({ language }) => language !== 'sh');
    const output = next?.language === 'text' ? next.code : '';
    return block.mark === 'service' ? [{ ...block, output }] : [];
  }),
);
const jobs = services.filter(({ code }) => code.includes('schedule('));

test('each program that runs until it is stopped has a test', () => {
  const others = services.filter((service) => !jobs.includes(service));
  const tested = ['docs/frameworks.md', 'docs/leading.md', 'docs/requests.md'];
  assert.deepEqual(others.map(({ title }) => title.split(':')[0]).sort(), tested);
});

describe('a reader who follows a page sees what it shows', { concurrency: true }, () => {
  for (const { title, code, output } of jobs) {
    // The program of the README leaves the shutdown to the guide.
    const shutsDown = !title.startsWith('README.md');
    test(`${title} runs its job${shutsDown ? ', and ends on SIGTERM' : ''}`, async () => {
      assert.ok(output, 'the page shows what the program prints');
      await using server = await startRedis();
      using project = new Project({ DLOCK_STORE: server.url, NEXT_RUNTIME: 'nodejs' });
      const everySecond = code.replace(/(schedule\(store, [^,]+, )'[^']+'/, "$1'* * * * * *'");
      const start = code.includes('function register(') ? 'await register();' : '';
      await project.save('job.mjs', everySecond + start);
      const job = project.start('job.mjs');
      await job.prints(1);
      // On a busy machine, the job may first report that it has missed some of these seconds.
      const hasPrinted = () => outline(job.printed()).includes(outline(output));
      await eventually(`it prints ${output}`, hasPrinted, 100_000);
      if (shutsDown) await job.ends('SIGTERM');
    });
  }

  test('docs/crontab.md: a period runs once', async () => {
    using project = new Project({ DLOCK_STORE: fileStore() });
    await project.install(cli);
    await project.type(shown('docs/crontab.md', 'console')[0]);
  });

  test('docs/leading.md: the second process leads when the first has stopped', async () => {
    // With files, no connection keeps the process alive.
    using project = new Project({ DLOCK_STORE: fileStore() });
    await project.save('consumer.mjs', shown('docs/leading.md', 'js')[0] ?? '');
    const first = project.start('consumer.mjs');
    await first.prints(2);
    const second = project.start('consumer.mjs');
    await second.prints(1);
    assert.equal(second.printed(), 'standing by\n');
    await first.ends('SIGINT');
    await second.prints(2);
    await second.ends('SIGTERM');
    const [output] = shown('docs/leading.md', 'text');
    for (const each of [first, second]) assertPrinted(each.printed(), output);
  });
});
