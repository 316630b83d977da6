/** RESULTS.md: the tables, and all that one must know to judge or repeat them. */
import { execFileSync } from 'node:child_process';
import { cpus, release, totalmem, type } from 'node:os';
import { contestants, fromUrl, onPostgres, underLoad } from './contestants/index.js';
import { measures } from './measures/index.js';

/** What a measure has left: its tables in Markdown, or why there are none. */
export interface Result {
  readonly seconds: number;
  readonly tables?: string;
  /** How the tables contradict a claim of the README. */
  readonly contradiction?: string | undefined;
  readonly failure?: string;
}

export interface Run {
  /** One, unless the run was resumed. The load is the average of the five minutes before the start. */
  readonly parts: readonly { start: string; load: number; seconds: number }[];
  readonly results: { readonly [measure: string]: Result };
}

export function report(run: Run): string {
  const parts = [
    '# Results of the bench',
    'Written by `npm run bench`; do not edit. In a checkout, each measure is a file in `bench/measures`. The lock libraries are in `bench/contestants`, and the schedulers in `bench/jobs`.',
    'The measures run one after another, and so do their contestants, unless the text above a table says otherwise. Clients, servers and proxies share one machine.',
    conditions(run),
    settings(),
    ...Object.keys(measures).map((name) => section(name, run.results[name])),
  ];
  return `${parts.map((part) => part.trimEnd()).join('\n\n')}\n`;
}

export function section(name: string, result: Result | undefined): string {
  const heading = `## ${measures[name]?.title}`;
  if (!result) return `${heading}\n\nThe run was interrupted before this measure had ended.\n`;
  const command = `\`npm run bench ${name}\``;
  if (result.failure) return `${heading}\n\n${command} failed: ${result.failure}.\n`;
  return `${heading}\n\n${command} took ${result.seconds} s.\n\n${result.tables}`;
}

function conditions({ parts }: Run): string {
  const processors = cpus();
  const minutes = parts.map(({ seconds }) => Math.round(seconds / 60)).join(' + ');
  const resumed = parts.length > 1 ? '; the run was resumed for measures that had not ended' : '';
  const lines = [
    ['Date', [...new Set(parts.map(({ start }) => start.slice(0, 10)))].join(', ')],
    ['Duration', `${minutes} minutes${resumed}`],
    [
      'Load average of the five minutes before',
      parts.map(({ load }) => load.toFixed(1)).join(', '),
    ],
    [
      'Machine',
      `${processors.length} × ${processors[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GiB, ${type()} ${release()}`,
    ],
    ['Node.js', process.version],
    ['Redis', firstNumber('redis-server', '--version')],
    ['Memcached', firstNumber('memcached', '--version')],
    ['PostgreSQL', firstNumber('postgres', '--version')],
    ['MariaDB', firstNumber('mariadbd', '--version')],
    ['etcd', firstNumber('etcd', '--version')],
    ['MongoDB', firstNumber(process.env.DLOCK_TEST_MONGODB_PROGRAM ?? 'mongod', '--version')],
  ];
  return `| | |\n| :-- | :-- |\n${lines.map((line) => `| ${line.join(' | ')} |`).join('\n')}`;
}

function settings(): string {
  const all = [...new Set([...contestants, ...underLoad, ...fromUrl, ...onPostgres])];
  const rows = all.map(({ name, settings }) => `| ${name} | ${settings} |`);
  return `| contestant | settings |\n| :-- | :-- |\n${rows.join('\n')}`;
}

function firstNumber(command: string, flag: string): string {
  return /\d+(\.\d+)+/.exec(execFileSync(command, [flag], { encoding: 'utf8' }))?.[0] ?? 'unknown';
}
