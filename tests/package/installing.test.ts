/** Installs the package from a tarball and from a git URL, to test the scripts in its package.json. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { temporaryDirectory } from '../support/servers/directories.js';

const repository = fileURLToPath(new URL('../../', import.meta.url));

/** Installs into a new project, and resolves to the output of npm. */
async function install(source: string): Promise<string> {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'package.json'), '{}');
  const { all } = await execa({
    cwd,
    all: true,
  })`npm install --offline --no-audit --loglevel=warn ${source}`;
  assert.ok(existsSync(join(cwd, 'node_modules/dlock-js/dist/index.js')), all);
  return all;
}

test('the tarball installs without a warning about scripts', async () => {
  const cwd = temporaryDirectory();
  const { stdout } = await execa({ cwd })`npm pack --json --ignore-scripts ${repository}`;
  assert.doesNotMatch(await install(join(cwd, JSON.parse(stdout)[0].filename)), /script|prepare/i);
});

test('npm runs the build when it installs from a git URL', async () => {
  const cwd = temporaryDirectory();
  const { name, version, files, scripts } = JSON.parse(
    readFileSync(join(repository, 'package.json'), 'utf8'),
  );
  // The real build would first install all development packages, which takes a minute.
  scripts.build = `node -e "fs.cpSync('package.json', 'dist/index.js')"`;
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ name, version, files, scripts }));
  const run = execa({ cwd, env: { HOME: cwd } });
  await run`git init`;
  await run`git add .`;
  await run`git -c user.name=test -c user.email=test@localhost commit -m test`;
  await install(`git+${pathToFileURL(cwd)}`);
});
