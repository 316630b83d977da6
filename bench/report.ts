/** RESULTS.md: the tables, and all that one must know to judge or repeat them. */
import { execFileSync } from 'node:child_process';
import { cpus, release, totalmem, type } from 'node:os';
import type { Contestant } from './contestants/contestant.js';
import { measures } from './measures/index.js';
import { markdown, type Table } from './table.js';

export function report(
  results: ReadonlyMap<string, readonly Table[]>,
  contestants: readonly Contestant[],
  minutes: number,
  load: string,
): string {
  const parts = [
    '# Results of the bench',
    'Written by `npm run bench`; do not edit. Each measure is a file in [measures](measures), each contestant one in [contestants](contestants).',
    conditions(minutes, load),
    settings(contestants),
  ];
  for (const [name, tables] of results) {
    parts.push(`## ${measures[name]?.title}`);
    parts.push(...tables.map(markdown));
  }
  return `${parts.map((part) => part.trimEnd()).join('\n\n')}\n`;
}

function conditions(minutes: number, load: string): string {
  const processors = cpus();
  const lines = [
    ['Date', new Date().toISOString().slice(0, 10)],
    ['Duration', `${Math.round(minutes)} minutes`],
    ['Load average of the five minutes before', load],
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

function settings(contestants: readonly Contestant[]): string {
  const rows = contestants.map(({ name, settings }) => `| ${name} | ${settings} |`);
  return `| contestant | settings |\n| :-- | :-- |\n${rows.join('\n')}`;
}

function firstNumber(command: string, flag: string): string {
  return /\d+(\.\d+)+/.exec(execFileSync(command, [flag], { encoding: 'utf8' }))?.[0] ?? 'unknown';
}
