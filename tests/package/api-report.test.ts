/**
 * Compares the public API with `api/`, which has a file for each subpath, so that a diff shows every change. `npm run
 * api` writes these files after a build.
 */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import {
  CompilerState,
  Extractor,
  ExtractorConfig,
  type ExtractorMessage,
} from '@microsoft/api-extractor';
import subpaths from '../../subpaths.json' with { type: 'json' };
import { repository } from './consumer.js';

const isWritten = process.env.DLOCK_WRITE_API !== undefined;
const folder = join(repository, 'api');
if (isWritten) await mkdir(folder, { recursive: true });
const temporary = await mkdtemp(join(tmpdir(), 'dlock-api-'));
after(() => rm(temporary, { recursive: true }));

const entries = Object.keys(subpaths).map((subpath) => subpath.slice(2) || 'index');
const typesOf = (entry: string) => join(repository, 'dist', `${entry}.d.ts`);

function configOf(entry: string): ExtractorConfig {
  const configObject = {
    projectFolder: repository,
    mainEntryPointFilePath: typesOf(entry),
    newlineKind: 'lf' as const,
    compiler: {
      // Compiles like a user's project: with the built core, not its source.
      overrideTsconfig: {
        compilerOptions: {
          target: 'ES2022',
          lib: ['ES2022', 'ESNext.Disposable'],
          module: 'NodeNext',
          types: ['node'],
          strict: true,
          skipLibCheck: true,
        },
      },
    },
    apiReport: {
      enabled: true,
      reportFolder: folder,
      reportTempFolder: temporary,
      reportFileName: `${entry}.api.md`,
      // Shows what a store inherits from classes and interfaces that are not exported themselves.
      includeForgottenExports: true,
    },
    docModel: { enabled: false },
    dtsRollup: { enabled: false },
  };
  return ExtractorConfig.prepare({
    configObject,
    configObjectFullPath: undefined,
    packageJsonFullPath: join(repository, 'package.json'),
  });
}

// One compilation serves all subpaths.
const compilerState = CompilerState.create(configOf('index'), {
  additionalEntryPoints: entries.map(typesOf),
});

for (const entry of entries) {
  test(`api/${entry}.api.md lists all exports`, () => {
    const messages: string[] = [];
    const messageCallback = (message: ExtractorMessage) => {
      messages.push(message.text);
      message.handled = true;
    };
    const result = Extractor.invoke(configOf(entry), {
      compilerState,
      localBuild: isWritten,
      messageCallback,
    });
    const isKept = isWritten || !result.apiReportChanged;
    assert.ok(isKept, `It has changed: run \`npm run api\`, and read what that changes`);
    assert.ok(result.succeeded, messages.join('\n'));
  });
}
