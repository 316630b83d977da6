/** An application server with an import for each tenant. Each import lasts until the test lets it finish, or until SIGTERM. */
import { type Lease, subscribe } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { schedule } from 'dlock-js/schedule';

export interface Order {
  readonly tenants: number;
  readonly pattern: string;
  readonly catchUp?: string;
}

export interface Report {
  readonly what: 'ready' | 'locked' | 'began' | 'finished' | 'error';
  readonly name: string;
  readonly error?: string;
}

const tell = (report: Report) => process.send?.(report);
subscribe('granted', ({ name, period }) => {
  if (name !== 'imports' && period === undefined) tell({ what: 'locked', name });
});
process.on('warning', (warning) => tell({ what: 'error', name: '', error: `${warning}` }));

const finishers = new Map<string, () => void>();
const stopping = Promise.withResolvers<void>();
process.on('message', (name: string) => finishers.get(name)?.());

async function importTenant({ name }: Lease): Promise<void> {
  tell({ what: 'began', name });
  await Promise.race([
    stopping.promise,
    new Promise<void>((resolve) => finishers.set(name, resolve)),
  ]);
}
subscribe('scheduled-run', ({ name, outcome }) => {
  if (outcome === 'ran') tell({ what: 'finished', name });
});

const [url, order = ''] = process.argv.slice(2);
const { tenants, pattern, catchUp }: Order = JSON.parse(order);
// While all workers start, an answer can take longer than the default timeout. It must still come within the ttl.
const store = await openStore(url, { ttl: '10s', timeout: '1m' });
const jobs = Array.from({ length: tenants }, (_, tenant) =>
  schedule(store, `import ${tenant}`, pattern, importTenant, {
    concurrency: { group: 'imports', limit: 5 },
    attempts: 1,
    catchUp,
    onError: (error, { name }) => tell({ what: 'error', name, error: `${error}` }),
  }),
);
process.once('SIGTERM', async () => {
  const stops = Promise.all(jobs.map((job) => job.stop({ wait: '1m' })));
  stopping.resolve();
  await stops;
  await store.close();
  process.disconnect?.();
});
tell({ what: 'ready', name: '' });
