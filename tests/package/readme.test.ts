/** Types the commands of the README into a shell: those that install the package, and start its first program. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { before, test } from 'node:test';
import { execa } from 'execa';
import { blocksOf } from '../support/documents.js';
import { temporaryDirectory } from '../support/servers/directories.js';
import { nodeOf, oldestNode, repository } from './consumer.js';

const readme = await readFile(join(repository, 'README.md'), 'utf8');
const blocks = blocksOf('README.md', readme);
const project = temporaryDirectory();

async function type(line: string, cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  const options = { cwd, env: { NODE_TEST_CONTEXT: undefined, ...env }, timeout: 300_000 };
  return (await execa('sh', ['-c', line], options)).stdout;
}

before(async () => {
  const home = temporaryDirectory();
  const shown = (command: RegExp) =>
    command.exec(readme)?.[0].replace('~', home) ?? assert.fail(`the README lacks ${command}`);
  // Other tests are using the present packages and build, so `npm ci` and the scripts are left out.
  await type(shown(/npm pack [^`]*/), repository, { npm_config_ignore_scripts: 'true' });
  await writeFile(join(project, 'package.json'), '{}');
  await type(shown(/npm install ~.*/), project, { npm_config_prefer_offline: 'true' });
});

test(`of two copies of the first program, one imports, on Node.js ${oldestNode}`, async () => {
  const file = 'import.mts';
  const [program, session] = blocks.filter(({ code }) => code.includes(file));
  assert.ok(program && session);
  // On a busy machine, the two processes may start seconds apart.
  await writeFile(join(project, file), program.code.replace('2_000', '10_000'));
  const [line = '', ...output] = session.code.trim().split('\n');
  const [node] = await nodeOf(oldestNode);
  const env = { PATH: `${dirname(node)}:${process.env.PATH}` };
  assert.equal(await type(line.replace('$ ', ''), project, env), output.join('\n'));
});
