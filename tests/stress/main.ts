/** `npm run stress -- NAME [ARGUMENT...]`: starts a long run. The first comment of its file lists the arguments. */
import { execaNode } from 'execa';

const runs: Record<string, string> = {
  simulation: '../simulation/main.ts',
  search: '../simulation/search/main.ts',
  mutants: '../simulation/mutants.ts',
  traces: '../simulation/traces.ts',
  chaos: 'chaos/main.ts',
  soak: 'chaos/soak.ts',
  failover: 'chaos/failover.ts',
  crashes: 'chaos/crashes.ts',
  weather: 'weather/main.ts',
  scale: 'scale/main.ts',
  crowds: 'scale/crowds.ts',
};

const [name = '', ...args] = process.argv.slice(2);
const file = runs[name];
if (!file) {
  console.error(`usage: npm run stress -- ${Object.keys(runs).join('|')} [ARGUMENT...]`);
  process.exit(64);
}
const options = { stdio: 'inherit', ipc: false, reject: false } as const;
process.exitCode = (await execaNode(new URL(file, import.meta.url), args, options)).exitCode ?? 1;
