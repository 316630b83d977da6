/** Reads the code blocks of the README and the docs, as programs that can be run. */
import { readdir, readFile } from 'node:fs/promises';

const root = new URL('../../', import.meta.url);

/**
 * A block of code: ` ```ts ` or ` ```ts mark `. A block without a mark is a whole program. The mark `continued` appends
 * the block to the last whole program above it. The mark `service` is for a program that runs until it is stopped. The
 * mark `addition` is for lines that are added to such a program, and `vitest` for a test of that runner.
 */
export interface Block {
  /** The page and line where it begins, such as `README.md:31`. */
  readonly title: string;
  readonly language: string;
  readonly mark: string;
  readonly code: string;
}

/** A complete program. */
export interface Program {
  readonly title: string;
  readonly language: string;
  readonly code: string;
}

/** The README, all pages of the docs, the README of the examples, and the internals, by their path from the root. */
export async function readPages(): Promise<Map<string, string>> {
  const folders = ['docs', 'docs/stores'];
  const manual = folders.map(async (folder) => {
    const files = await readdir(new URL(folder, root));
    return files.filter((file) => file.endsWith('.md')).map((file) => `${folder}/${file}`);
  });
  const pages = [
    'README.md',
    'examples/README.md',
    'INTERNALS.md',
    ...(await Promise.all(manual)).flat(),
  ];
  const texts = pages.map((page) => readFile(new URL(page, root), 'utf8'));
  return new Map((await Promise.all(texts)).map((text, index) => [pages[index] ?? '', text]));
}

export function blocksOf(page: string, text: string): Block[] {
  return [...text.matchAll(/^```(\S*) ?([^\n]*)\n(.*?)^```$/gms)].map(
    ({ 1: language = '', 2: mark = '', 3: code = '', index }) => {
      const line = text.slice(0, index).split('\n').length;
      return { title: `${page}:${line}`, language, mark, code };
    },
  );
}

/** All programs in these languages, from all pages. */
export async function readPrograms(...languages: string[]): Promise<Program[]> {
  const pages = [...(await readPages())].map(([page, text]) => blocksOf(page, text));
  return pages.flatMap((blocks) => {
    const program = (block: Block, index: number): Program => {
      if (block.mark === '') return block;
      const isBegun = ({ language, mark }: Block) => language === block.language && mark === '';
      const begun = blocks.slice(0, index).findLast(isBegun);
      if (!begun) throw new Error(`${block.title} continues nothing`);
      return { ...block, code: begun.code + block.code };
    };
    return blocks.flatMap((block, index) =>
      languages.includes(block.language) && ['', 'continued'].includes(block.mark)
        ? [program(block, index)]
        : [],
    );
  });
}

/** Replaces the addresses in a program, such as `127.0.0.1:6379`, by those of the servers of a test. */
export function relocated(code: string, addresses: Readonly<Record<string, string>>): string {
  return code.replace(/127\.0\.0\.1:\d+/g, (usual) => {
    const address = addresses[usual];
    if (!address) throw new Error(`No server stands for ${usual}`);
    return address;
  });
}
