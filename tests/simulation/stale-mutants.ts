/**
 * A mutant that calls a method which no longer exists throws a TypeError. That may break some invariant, but not by the
 * fault that the mutant describes. Mutants are built without type checks, so this file asks the compiler.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import type { Mutant } from './core.js';

/** The compiler's codes for "cannot find name" and "property does not exist", each with and without a suggestion. */
const unknownNameCodes = [2304, 2552, 2339, 2551];

const root = fileURLToPath(new URL('../../', import.meta.url));
const { config } = ts.readConfigFile(`${root}tsconfig.json`, ts.sys.readFile);
const { options } = ts.parseJsonConfigFileContent(config, ts.sys, root);

let mutated = { path: '', source: '', version: 0 };
const service = ts.createLanguageService({
  ...ts.sys,
  useCaseSensitiveFileNames: () => true,
  getCompilationSettings: () => options,
  getDefaultLibFileName: ts.getDefaultLibFilePath,
  getScriptFileNames: () => [mutated.path],
  getScriptVersion: (path) => `${path === mutated.path && mutated.version}`,
  getScriptSnapshot: (path) =>
    ts.ScriptSnapshot.fromString(
      path === mutated.path ? mutated.source : readFileSync(path, 'utf8'),
    ),
});

/** The compiler's message if the mutant uses a name or a member that does not exist. */
export function unknownNameIn({ file, text, replacement }: Mutant): string | undefined {
  const path = `${root}src/${file}`;
  const source = readFileSync(path, 'utf8').split(text).join(replacement);
  mutated = { path, source, version: mutated.version + 1 };
  return (
    service
      .getSemanticDiagnostics(path)
      .filter(({ code }) => unknownNameCodes.includes(code))
      .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, ' '))
      // That is the type in code which the mutant has made unreachable.
      .find((message) => !message.includes("type 'never'"))
  );
}
