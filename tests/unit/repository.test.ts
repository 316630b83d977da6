/** Checks what the project says about itself. (`npm run lint` checks which folder may import which.) */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import * as testing from '../../src/testing/index.js';
import subpaths from '../../subpaths.json' with { type: 'json' };

const root = fileURLToPath(new URL('../../', import.meta.url));

/** The lines of the map in CONTRIBUTING.md, as paths. Folders end with a slash. */
function readMap(): string[] {
  const text = readFileSync(join(root, 'CONTRIBUTING.md'), 'utf8');
  const [, map = ''] = /^```\n(src\/\n.*?)^```$/ms.exec(text) ?? [];
  const folders: string[] = [];
  return [...map.matchAll(/^( *)(\S+)/gm)].map(([, indent = '', name = '']) => {
    folders.length = indent.length / 2;
    folders.push(name);
    return folders.join('');
  });
}

const map = readMap();

test('every path in the map of CONTRIBUTING.md exists', () => {
  assert.ok(map.includes('src/base/'));
  for (const path of map) assert.ok(existsSync(join(root, path)), `there is no ${path}`);
});

test('package.json, tsconfig.json and the README have the subpaths of subpaths.json', () => {
  const listed = Object.keys(subpaths);
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  assert.deepEqual(
    exports,
    Object.fromEntries([
      ...listed.map((subpath) => [subpath, conditionsOf(subpath.slice(2) || 'index')]),
      ['./package.json', './package.json'],
    ]),
  );
  const { compilerOptions } = JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8'));
  const paths = Object.entries(subpaths).map(([subpath, path]) => [
    subpath.replace('.', 'dlock-js'),
    [`./${path}`],
  ]);
  assert.deepEqual(compilerOptions.paths, Object.fromEntries(paths));
  const readme = readFileSync(join(root, 'README.md'), 'utf8');
  for (const subpath of listed.slice(1)) {
    assert.ok(
      readme.includes(`\`${subpath.replace('.', 'dlock-js')}\``),
      `${subpath} in the README`,
    );
  }
});

test('the packages of the tests hide none of the root behind an older version', () => {
  const read = (file: string) => JSON.parse(readFileSync(join(root, file), 'utf8'));
  const { packages } = read('tests/package-lock.json');
  const hidden = Object.keys(read('package.json').devDependencies).filter(
    (name) => !name.startsWith('@types/') && `node_modules/${name}` in packages,
  );
  assert.deepEqual(hidden, [], 'install with --install-strategy=shallow');
});

test('the conformance suite exports only its function, not the helpers of its cases', () => {
  assert.deepEqual(Object.keys(testing), ['testStore']);
});

function conditionsOf(file: string) {
  return { import: `./dist/${file}.js`, require: `./dist/${file}.cjs` };
}
