import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { defineConfig, type Options } from 'tsup';
import subpaths from './subpaths.json' with { type: 'json' };

/** For each subpath of the package: the name of its built file, and its source. */
const entries = Object.entries(subpaths).map(
  ([subpath, source]) => [subpath.slice(2) || 'index', source] as const,
);
/** These modules import the library by its public name, so their files contain no copy of it. */
const isLayer = ([name]: readonly [string, string]) => ['opentelemetry', 'testing'].includes(name);
const layers = Object.fromEntries(entries.filter(isLayer));
const library = Object.fromEntries(entries.filter((entry) => !isLayer(entry)));

/** Small modules that a store shares with `openStore`. */
const usedByOpen = ['mysql/errors', 'postgres/errors', 'postgres/cancel'].map(
  (name) => `src/stores/${name}.ts`,
);

/**
 * Makes every entry import all shared modules, so that these become one file. Otherwise the bundler creates about
 * twenty files: one for each set of entries that share the same modules.
 */
const withShared: Plugin = {
  name: 'with-shared',
  setup({ initialOptions, onResolve, onLoad }) {
    const shared = ['src/base', 'src/stores/shared']
      .flatMap((folder) =>
        readdirSync(folder, { recursive: true }).map((file) => `${folder}/${file}`),
      )
      .filter((file) => file.endsWith('.ts'))
      .concat(usedByOpen);
    initialOptions.inject = ['shared'];
    // Otherwise the bundler drops these imports, since package.json has `sideEffects: false` and nothing uses them.
    initialOptions.ignoreAnnotations = true;
    onResolve({ filter: /^shared$/ }, ({ path }) => ({ path, namespace: 'shared' }));
    onLoad({ filter: /./, namespace: 'shared' }, () => ({
      contents: shared.map((file) => `import './${file}';`).join('\n'),
      resolveDir: '.',
    }));
  },
};

/** The files with Lua scripts. A user's minifier leaves the text of a script as it is. */
const withLua = /\/redis\/(scripts|lua-fragments)\.ts$/;

/**
 * Matches indentation, and the spaces beside commas and some operators. The groups are what stays: a string in single
 * quotes, or the operator. A space before a minus stays, too, since `--` would begin a comment.
 */
const optionalSpaces = /('.*?')|^ +|(?<=,) | ([=~<>]?=|\.\.|[<>+*/-]) (?!-)/gm;

/**
 * Drops doc comments, which the declarations have, and the optional spaces of Lua scripts. The bundler would keep the
 * comments inside of classes.
 */
const compacted: Plugin = {
  name: 'compacted',
  setup({ onLoad }) {
    onLoad({ filter: /\/src\/.*\.ts$/, namespace: 'file' }, ({ path }) => {
      const code = readFileSync(path, 'utf8').replace(/^ *\/\*\*.*?\*\/\n/gms, '');
      return {
        contents: withLua.test(path) ? code.replace(optionalSpaces, '$1$2') : code,
        loader: 'ts',
      };
    });
  },
};

/** Lets the command and `openStore` import the core and the stores by their public subpaths. */
const publicNames: Plugin = {
  name: 'public-names',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\.\/.*\.js$/ }, ({ path, resolveDir }) => {
      if (!['src/cli', 'src/open'].some((folder) => resolveDir.startsWith(resolve(folder)))) return;
      const source = resolve(resolveDir, path).replace(/js$/, 'ts');
      const found = Object.entries(subpaths).find(([, entry]) => resolve(entry) === source);
      return found && { path: found[0].replace('.', 'dlock-js'), external: true };
    });
  },
};

/** Converts built modules to CommonJS, for `require`. */
async function writeCommonJs(names: string[]): Promise<void> {
  const sameFormat: Plugin = {
    name: 'same-format',
    setup({ onResolve, onLoad }) {
      // Bundlers tolerate a missing client only if its `require` is directly in a `try` block.
      onLoad({ filter: /\.js$/ }, ({ path }) => ({
        contents: readFileSync(path, 'utf8').replaceAll('await import(', 'require('),
      }));
      onResolve({ filter: /^\.\/.*\.js$/ }, ({ path, kind }) =>
        kind === 'entry-point' ? null : { path: path.replace(/js$/, 'cjs'), external: true },
      );
    },
  };
  await build({
    entryPoints: names.map((name) => `dist/${name}.js`),
    outdir: 'dist',
    outExtension: { '.js': '.cjs' },
    format: 'cjs',
    platform: 'node',
    target: 'node20.11',
    bundle: true,
    packages: 'external',
    external: ['dlock-js'],
    // Jest supports `import()` only with a flag.
    supported: { 'dynamic-import': false },
    plugins: [sameFormat],
  });
}

const common: Options = {
  format: ['esm'],
  target: 'node20.11',
  // Keeps the prefix `node:` of imports, which tsup removes by default.
  removeNodeProtocol: false,
  external: ['dlock-js'],
};

// The builds below run at the same time, so with tsup's `clean`, one would delete the files of another.
rmSync('dist', { recursive: true, force: true });

export default defineConfig([
  {
    ...common,
    entry: library,
    esbuildPlugins: [compacted, withShared, publicNames],
    onSuccess: () => writeCommonJs([...Object.keys(library), 'chunk-*']),
  },
  {
    ...common,
    entry: layers,
    esbuildPlugins: [compacted],
    onSuccess: () => writeCommonJs(Object.keys(layers)),
  },
  {
    ...common,
    entry: { 'cli/main': 'src/cli/main.ts' },
    esbuildPlugins: [compacted, publicNames],
    esbuildOptions(options) {
      options.chunkNames = 'cli/[name]-[hash]';
    },
  },
  // This file tells users of an old Node.js that it is too old, so that version must be able to run it.
  {
    ...common,
    entry: { 'cli/start': 'src/cli/start.ts' },
    target: 'node12.20',
    external: ['./main.js'],
  },
  {
    ...common,
    entry: { ...library, ...layers },
    format: ['esm', 'cjs'],
    dts: {
      only: true,
      // References in source files are lost when the declarations are bundled.
      banner: '/// <reference lib="esnext.disposable" />',
      // `npm run typecheck` checks the types. Checking them here would take longer than the rest of the build.
      compilerOptions: { noCheck: true, stripInternal: true },
    },
  },
]);
