/**
 * Runs test files as `node --test` does, but starts them in the given order: Node.js would sort them by name. At the
 * end, it lists the files that took longest.
 *
 * Usage: run-in-order.js CONCURRENCY FILE...
 */
import { relative, resolve } from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';

const [concurrency, ...paths] = process.argv.slice(2);
const files = paths.map((path) => resolve(path));
const events = run({ files, concurrency: Number(concurrency) });

events.on('test:fail', () => {
  process.exitCode = 1;
});

const times = [];
events.on('test:complete', ({ name, details }) => {
  if (files.includes(name)) times.push({ name, seconds: Math.round(details.duration_ms / 1_000) });
});

for await (const text of events.compose(new spec())) process.stdout.write(text);

const long = times.filter(({ seconds }) => seconds >= 10).sort((a, b) => b.seconds - a.seconds);
if (long.length > 0) console.log('\n== Files that took 10 seconds or more\n');
for (const { name, seconds } of long) {
  console.log(`${`${seconds}`.padStart(5)} s  ${relative('.', name)}`);
}
