/** What a thousand schedules cost between their runs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { settled } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { schedule } from 'dlock-js/schedule';
import { createClient } from 'redis';
import { contestants } from '../contestants/index.js';
import { spread } from '../statistics.js';
import { withSpread } from '../table.js';
import type { Measure } from './measure.js';
import { proxied } from './waiters.js';

/** Each schedule checks the time once in a slice. */
const seconds = 30;
/** In one or two of them, Node.js shrinks the heap, since the process is idle. */
const slices = 5;

export const measure: Measure = {
  async run({ addresses }) {
    const contestant = contestants.find(
      ({ name, server }) => /^dlock/i.test(name) && server === 'redis',
    );
    const way = contestant && (await proxied(contestant, addresses));
    if (!contestant || !way) return []; // not among the chosen contestants
    await using proxy = way.proxy;
    const client = createClient({ url: `redis://127.0.0.1:${proxy.port}` });
    await client.connect();
    const store = new RedisStore(client);
    const inHalfAnHour = `${(new Date().getUTCMinutes() + 30) % 60} * * * *`;
    const jobs = Array.from({ length: 1_000 }, (_, index) =>
      schedule(store, `job ${index}`, inHalfAnHour, () => {}),
    );
    // At its start, each schedule looks for a run to resume, and looks again after a ttl.
    await sleep(store.ttl);
    for (let seen = -1; seen < proxy.commands; await sleep(store.timeout)) seen = proxy.commands;
    await settled(store);

    const { commands } = proxy;
    const shares: number[] = [];
    while (shares.length < slices) {
      const cpu = process.cpuUsage();
      await sleep(seconds * 1_000);
      const { user, system } = process.cpuUsage(cpu);
      shares.push((user + system) / seconds / 10_000);
    }
    const cells = [withSpread(spread(shares)), String(proxy.commands - commands)];
    await Promise.all(jobs.map((job) => job.stop()));
    await client.close();
    const text = `Hourly schedules between two runs. The median of ${slices} slices of ${seconds} s, in brackets the middle half. The process only sleeps, so a whole run of the bench goes on with the next measures meanwhile.`;
    return [
      {
        title: '1,000 schedules',
        text,
        columns: ['% of a core', 'requests'],
        rows: [{ contestant, cells }],
      },
    ];
  },
};
