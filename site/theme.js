/** A plugin for TypeDoc. Its navigation lists the pages of the manual in reading order, and then the API reference. */
import { readFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Converter, DefaultTheme, KindRouter, ReflectionKind } from 'typedoc';

/** The parts of the manual in reading order, with the paths of their pages from the root. */
export const manual = {
  Guide: [
    'docs/requests.md',
    'docs/jobs.md',
    'docs/crontab.md',
    'docs/leading.md',
    'docs/production.md',
    'docs/on-call.md',
  ],
  Library: [
    'docs/api.md',
    'docs/schedule.md',
    'docs/once.md',
    'docs/exactly-once.md',
    'docs/sharing.md',
    'docs/recipes.md',
  ],
  Command: ['docs/cli.md', 'docs/status.md'],
  Stores: [
    'docs/choosing.md',
    'docs/open.md',
    'docs/stores/redis.md',
    'docs/stores/redis-clients.md',
    'docs/stores/postgresql.md',
    'docs/stores/postgresql-clients.md',
    'docs/stores/mysql.md',
    'docs/stores/mongodb.md',
    'docs/stores/dynamodb.md',
    'docs/stores/etcd.md',
    'docs/stores/memcached.md',
    'docs/stores/files.md',
    'docs/stores/quorum.md',
    'docs/custom-store.md',
  ],
  'Your project': [
    'docs/installing.md',
    'docs/frameworks.md',
    'docs/orms.md',
    'docs/testing.md',
    'docs/migrating.md',
  ],
  Operations: [
    'docs/check.md',
    'docs/shutdown.md',
    'docs/telemetry.md',
    'docs/troubleshooting.md',
    'docs/guarantees.md',
    'docs/scale.md',
  ],
  More: ['examples/README.md', 'bench/RESULTS.md', 'CHANGELOG.md', 'SECURITY.md'],
};

const root = fileURLToPath(new URL('..', import.meta.url));

/** The path of a document's Markdown file from the root. */
const pathOf = (document) => relative(root, document.project.files.getReflectionPath(document));

/** The first heading of a page, without backticks. */
function titleOf(path) {
  const [, heading] = /^# (.*)$/m.exec(readFileSync(join(root, path), 'utf8'));
  return heading.replaceAll('`', '');
}

/** Derives the URLs of documents from their file names, so that a new title does not break links. */
class ManualRouter extends KindRouter {
  getIdealBaseName(reflection) {
    if (!reflection.isDocument()) return super.getIdealBaseName(reflection);
    const path = pathOf(reflection);
    return `manual/${path === 'examples/README.md' ? 'examples' : basename(path, '.md').toLowerCase()}`;
  }
}

class ManualTheme extends DefaultTheme {
  buildNavigation(project) {
    const documents = new Map(project.documents.map((document) => [pathOf(document), document]));
    const take = (path) => {
      const page = documents.get(path);
      documents.delete(path);
      return page ? [{ text: page.name, path: this.router.getFullUrl(page) }] : [];
    };
    const parts = Object.entries(manual).flatMap(([text, paths]) => [
      { text },
      ...paths.flatMap(take),
    ]);
    for (const path of documents.keys()) throw new Error(`site/theme.js does not list ${path}`);
    const modules = super
      .buildNavigation(project)
      .filter(({ kind }) => kind === ReflectionKind.Module);
    return [...parts, { text: 'API reference' }, ...modules];
  }
}

/** Called by TypeDoc. */
export function load(app) {
  app.converter.on(Converter.EVENT_CREATE_DOCUMENT, (_context, document) => {
    document.name = titleOf(pathOf(document));
  });
  app.renderer.defineRouter('manual', ManualRouter);
  app.renderer.defineTheme('manual', ManualTheme);
}
