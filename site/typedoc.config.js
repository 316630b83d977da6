import subpaths from '../subpaths.json' with { type: 'json' };

/** @type {Partial<import('typedoc').TypeDocOptions>} */
export default {
  name: 'Dlock',
  includeVersion: true,
  entryPoints: Object.values(subpaths).map((source) => `../${source}`),
  tsconfig: '../tsconfig.json',
  out: 'built',
  plugin: ['./theme.js', './search.js'],
  theme: 'manual',
  router: 'manual',
  customCss: 'site.css',
  readme: '../README.md',
  headings: { readme: false },
  projectDocuments: [
    '../docs/**/*.md',
    '../examples/README.md',
    '../bench/RESULTS.md',
    '../CHANGELOG.md',
    '../SECURITY.md',
  ],
  navigation: { includeGroups: false, includeFolders: false },
  ignoredHighlightLanguages: ['crontab', 'console'],
  highlightLanguages: ['typescript', 'javascript', 'bash', 'json', 'ini', 'sql', 'yaml', 'hcl'],
  disableSources: true,
  excludeInternal: true,
  // That page omits types whose base is not exported, and their links to it would be dead.
  includeHierarchySummary: false,
  treatWarningsAsErrors: true,
  validation: { notDocumented: true },
  // Leaves out properties, since a comment on an inline type also describes its properties.
  requiredToBeDocumented: [
    'Accessor',
    'Class',
    'Function',
    'Interface',
    'Method',
    'TypeAlias',
    'Variable',
  ],
  intentionallyNotExported: [
    'RedisSubscriberClient',
    'IoredisSubscriberClient',
    'MemcacheConnection',
    'QueryOptions',
    'Printable',
    'PostgresJsListening',
    'Stream',
    'Send',
  ],
  // `npm run typecheck` reports type errors.
  skipErrorChecking: true,
};
