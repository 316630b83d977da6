/** What happens to held leases while their process makes more attempts than the store can take. */
import { getDefaultHighWaterMark } from 'node:stream';
import type { Contestant, Session } from '../contestants/contestant.js';
import { fromUrl, underLoad } from '../contestants/index.js';
import { number, type Row } from '../table.js';
import { type Bench, failed, type Measure } from './measure.js';
import {
  askFromAfar,
  callAtRate,
  capacityOf,
  cycles,
  held,
  holdLeases,
  percent,
  poolSize,
} from './rates.js';

const duration = 3 * held.ttl;

/** These wait for their two connections, and leave the processor idle. */
const hasPool = ({ server }: Contestant) => server === 'postgres' || server === 'mysql';

export const measure: Measure = {
  tasks: { exceedCapacity },
  async run(bench) {
    const here = [
      ...fromUrl.filter(({ server }) => server === 'redis'),
      ...underLoad.filter(({ name }) => name.startsWith('dlock')),
    ];
    const cells = new Map<Contestant, string[]>();
    const overload = async (contestant: Contestant) => {
      cells.set(contestant, await cellsOf(bench, contestant).catch(failed));
    };
    for (const contestant of here.filter((each) => !hasPool(each))) await overload(contestant);
    await Promise.all(here.filter(hasPool).map(overload));

    const rows = here.map(
      (contestant): Row => ({ contestant, cells: cells.get(contestant) ?? [] }),
    );
    const text = `A process holds ${held.leases} leases with a ttl of ${held.ttl / 1_000} s. For three ttls, it takes and releases other locks at twice the rate that it reached before, as far as its processor allows. Pools have ${poolSize} connections. PostgreSQL and MariaDB mostly wait for these, and are measured side by side. With its defaults, node-redis writes only ${getDefaultHighWaterMark(false) / 1_024} KiB in each turn of the event loop. The client that \`openStore\` creates has a higher \`highWaterMark\`.`;
    const columns = [
      'capacity, a second',
      'attempts a second',
      'served a second',
      'fail as overloaded',
      'fail otherwise',
      'leases lost',
      'next success after the load, ms',
      'peak memory, MB',
    ];
    return [{ title: 'The server 10 ms away', text, columns, rows }];
  },
};

async function cellsOf(bench: Bench, contestant: Contestant): Promise<string[]> {
  const { result } = await askFromAfar(bench, contestant, 10, 'overload', exceedCapacity);
  const { capacity, calls, served, overloaded, lost, recovery, memory } = result;
  return [
    number(capacity),
    number(calls / (duration / 1_000)),
    number(served / (duration / 1_000)),
    percent(overloaded, calls),
    percent(result.failed - overloaded, calls),
    `${lost}`,
    number(recovery),
    number(memory / 2 ** 20),
  ];
}

async function exceedCapacity(session: Session, name: string) {
  const leases = await holdLeases(session, name);
  const cycle = cycles(session, name);
  const capacity = await capacityOf(cycle);
  const load = await callAtRate(2 * capacity, duration, cycle);
  const end = performance.now();
  const { served } = load.counts;
  let isServed = false;
  while (!isServed)
    isServed = await cycle().then(
      () => true,
      () => false,
    );
  const recovery = performance.now() - end;
  await load.ended;
  const memory = process.resourceUsage().maxRSS * 1_024;
  return { ...load.counts, served, capacity, lost: leases.lost, recovery, memory };
}
