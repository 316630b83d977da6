/** Does what the reader of a page does: starts its program, types its commands, and compares what they print. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import { blocksOf, readPages } from '../../support/documents.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { compile } from '../../support/workers.js';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const pages = await readPages();

/** The code of each block of a page that is in this language. */
export function shown(page: string, language: string): string[] {
  const blocks = blocksOf(page, pages.get(page) ?? '');
  const found = blocks.filter((block) => block.language === language).map(({ code }) => code);
  assert.ok(found.length > 0, `${page} has no ${language} block`);
  return found;
}

/** An output without what differs from run to run: times, other numbers, and the widths of columns. */
export function outline(output = ''): string {
  return output
    .trim()
    .replace(/(\d+m )?\d+(ms|s|m)\b|\d+/g, '0')
    .replace(/ +/g, ' ');
}

/** Replaces a part of a program, such as its placeholder for the work. Fails if the program has no such part. */
export function edited(code: string, part: string, replacement: string): string {
  assert.ok(code.includes(part), `the program has no ${part}`);
  return code.replace(part, () => replacement);
}

export function assertPrinted(printed: string, expected: string | undefined): void {
  assert.equal(outline(printed), outline(expected));
}

/** A reader's project, with the variables of its terminal. */
export class Project {
  readonly folder: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #started: { kill(signal: 'SIGKILL'): unknown }[] = [];

  /** @param packages the folder whose packages the project has installed. */
  constructor(env: NodeJS.ProcessEnv, packages: 'tests' | 'examples' = 'tests') {
    const parent = join(root, packages, '.tmp');
    mkdirSync(parent, { recursive: true });
    this.folder = temporaryDirectory(parent);
    this.#env = { ...env, PATH: `${this.folder}:${process.env.PATH}` };
  }

  /** Saves a program under this name, bundled with the sources of Dlock. */
  async save(file: string, code: string): Promise<void> {
    const source = join(this.folder, `${file}.ts`);
    await writeFile(source, code);
    const compiled = pathToFileURL(compile(pathToFileURL(source)));
    await writeFile(join(this.folder, file), `import '${compiled}';`);
  }

  /** Puts the command `dlock` on the PATH. */
  async install(cli: string): Promise<void> {
    const script = `#!/bin/sh\nexec '${process.execPath}' '${cli}' "$@"\n`;
    await writeFile(join(this.folder, 'dlock'), script, { mode: 0o755 });
  }

  /** Starts a saved program. */
  start(file: string) {
    const child = execa(process.execPath, [file], { ...this.#options, forceKillAfterDelay: false });
    this.#started.push(child);
    let [printed, logged] = ['', ''];
    child.stdout.on('data', (data) => {
      printed += data;
    });
    child.stderr.on('data', (data) => {
      logged += data;
    });
    return {
      printed: () => printed,
      /** What it has written to stderr. */
      logged: () => logged,
      kill: (signal: NodeJS.Signals) => child.kill(signal),
      /** Waits for the end of the program. The exit code is undefined if a signal has ended it. */
      async exitCode(limit = 100_000) {
        await eventually(`${file} ends`, () => child.stdout.readableEnded, limit);
        return (await child).exitCode;
      },
      /** Waits until the program has written this to stdout or stderr. */
      async says(text: string) {
        const hasSaid = () => printed.includes(text) || logged.includes(text);
        const hasEnded = () => child.stdout.readableEnded && child.stderr.readableEnded;
        await eventually(`${file} says ${text}`, () => hasSaid() || hasEnded(), 100_000);
        if (!hasSaid()) assert.fail(`${file} has ended: ${(await child).all}`);
      },
      /** Waits until the program has printed so many lines. */
      async prints(lines: number) {
        const hasPrinted = () => printed.split('\n').length > lines;
        const hasEnded = () => child.stdout.readableEnded;
        await eventually(`${file} prints`, () => hasPrinted() || hasEnded(), 100_000);
        if (!hasPrinted()) assert.fail(`${file} has ended: ${(await child).all}`);
      },
      /** Waits until the program has ended well, by itself or after a signal. */
      async ends(signal?: 'SIGTERM' | 'SIGINT') {
        if (signal) child.kill(signal);
        const { exitCode, all } = await child;
        assert.equal(exitCode, 0, all);
      },
    };
  }

  /** Runs a line in a shell, and returns what a terminal would show. */
  async run(line: string): Promise<string> {
    return (await execa('sh', ['-c', `exec 2>&1; ${line}`], this.#options)).stdout;
  }

  /** Types each line of a `console` block that begins with `$`, and expects the lines below it. */
  async type(session = ''): Promise<void> {
    const steps = session.split(/^\$ /m).slice(1);
    assert.ok(steps.length > 0);
    for (const step of steps) {
      const [line = '', ...output] = step.split('\n');
      assertPrinted(await this.run(line), output.join('\n'));
    }
  }

  get #options() {
    return { cwd: this.folder, env: this.#env, reject: false, all: true } as const;
  }

  [Symbol.dispose](): void {
    for (const child of this.#started) child.kill('SIGKILL');
  }
}
