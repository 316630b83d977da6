/**
 * Runs the measures named on the command line, or all of them, and prints their tables. Only a run of all, with all
 * contestants, writes RESULTS.md: its figures are of one hour and one state of the code. It writes the file after each
 * measure. After a failure or an interruption, `--resume` runs only the measures that the file lacks.
 *
 * It exits with 1 if a measure fails, or contradicts a claim of the README.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { isAllChosen } from './choice.js';
import type { Addresses } from './contestants/contestant.js';
import type { Message } from './measure-process.js';
import { measures } from './measures/index.js';
import { type Result, type Run, report, section } from './report.js';
import { startServers } from './servers.js';
import { buildRelease, versions } from './versions.js';

/** A measure that takes longer than this many minutes is ended. An earlier release takes as long again. */
const patience = 25 * versions.length;
// This file runs as built, two levels below the package.
const resultsFile = new URL('../../RESULTS.md', import.meta.url);
const runFile = new URL('../run.json', import.meta.url);

const args = process.argv.slice(2);
const chosen = args.filter((arg) => arg !== '--resume');
for (const name of chosen) {
  if (!measures[name]) {
    console.error(`There is no measure ${name}; there are ${Object.keys(measures).join(', ')}.`);
    process.exit(64);
  }
}
const isWhole = chosen.length === 0 && isAllChosen;

const began = performance.now();
const secondsSince = (time: number) => Math.round((performance.now() - time) / 1_000);
const earlier: Run = args.includes('--resume')
  ? JSON.parse(readFileSync(runFile, 'utf8'))
  : { parts: [], results: {} };
const results = { ...earlier.results };
const part = { start: new Date().toISOString(), load: loadavg()[1] ?? 0 };

buildRelease();
const { addresses, stop } = await startServers();
const running: Promise<void>[] = [];
for (const [name, { inBackground }] of Object.entries(measures)) {
  if (chosen.length > 0 ? !chosen.includes(name) : results[name]?.tables !== undefined) continue;
  const recorded = measure(name, addresses).then((result) => record(name, result));
  running.push(recorded);
  if (!inBackground) await recorded;
}
await Promise.all(running);
// The directory of a server can only be removed once it has stopped writing.
await stop();

const failures = Object.keys(results).filter((name) => results[name]?.failure);
if (failures.length > 0) console.error(`These measures failed: ${failures.join(', ')}.`);
const contradictions = Object.values(results).flatMap(({ contradiction }) => contradiction ?? []);
for (const contradiction of contradictions) console.error(contradiction);
process.exit(failures.length + contradictions.length > 0 ? 1 : 0);

async function measure(name: string, addresses: Addresses): Promise<Result> {
  const start = performance.now();
  const file = new URL('measure-process.js', import.meta.url);
  const child = fork(file, [name, JSON.stringify(addresses)], { timeout: patience * 60_000 });
  let findings: Omit<Result, 'seconds'> | undefined;
  child.on('message', (message: Message) => {
    if ('progress' in message) {
      console.error(`${String(secondsSince(began)).padStart(4)} s  ${name}  ${message.progress}`);
    } else findings = message;
  });
  const [code, signal] = await once(child, 'close');
  const seconds = secondsSince(start);
  if (findings) return { seconds, ...findings };
  const failure = child.killed
    ? `it had not ended after ${patience} minutes`
    : `its process ended with ${signal ?? `exit code ${code}`}`;
  return { seconds, failure };
}

function record(name: string, result: Result): void {
  results[name] = result;
  console.log(section(name, result));
  if (!isWhole) return;
  const run = { parts: [...earlier.parts, { ...part, seconds: secondsSince(began) }], results };
  writeFileSync(runFile, JSON.stringify(run));
  writeFileSync(resultsFile, report(run));
}
