/**
 * Runs the measures named on the command line, or all of them, and prints their tables. Only a run of all, with all
 * contestants, writes RESULTS.md: its figures are of one hour and one state of the code.
 */
import { writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { contestants, underLoad } from './contestants/index.js';
import { measures } from './measures/index.js';
import { report } from './report.js';
import { startServers } from './servers.js';
import { markdown, type Table } from './table.js';

const chosen = process.argv.slice(2);
for (const name of chosen) {
  if (!measures[name]) {
    console.error(`There is no measure ${name}; there are ${Object.keys(measures).join(', ')}.`);
    process.exit(64);
  }
}

const began = performance.now();
const load = (loadavg()[1] ?? 0).toFixed(1);
const { addresses, stop } = await startServers();
const results = new Map<string, readonly Table[]>();
for (const [name, measure] of Object.entries(measures)) {
  if (chosen.length > 0 && !chosen.includes(name)) continue;
  const progress = (text: string) => {
    const seconds = Math.round((performance.now() - began) / 1_000);
    console.error(`${String(seconds).padStart(4)} s  ${name}  ${text}`);
  };
  const tables = await measure.run({ addresses, progress });
  results.set(name, tables);
  console.log(`## ${measure.title}\n\n${tables.map(markdown).join('\n')}`);
}

const isWhole = results.size === Object.keys(measures).length;
if (isWhole && !process.env.DLOCK_BENCH_CONTESTANTS) {
  const minutes = (performance.now() - began) / 60_000;
  // This file runs as built, two levels below the package.
  const file = new URL('../../RESULTS.md', import.meta.url);
  writeFileSync(file, report(results, [...new Set([...contestants, ...underLoad])], minutes, load));
}
// The directory of a server can only be removed once it has stopped writing.
await stop();
process.exit();
