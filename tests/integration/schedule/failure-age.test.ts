/** The pause before a retry relies on the time of the last failure, which each kind of store tells in its own way. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openStore } from 'dlock-js/open';
import { doneToken } from '../../../src/base/token-format.js';
import { historyLife, lastRecord } from '../../../src/schedule/format.js';
import { readPlan } from '../../../src/schedule/plan.js';
import { ageOfLast } from '../../../src/schedule/records.js';
import { withoutMongodb } from '../../support/servers/mongodb.js';
import { type Backend, findSdkFromSources, starts } from '../open/backends.js';

findSdkFromSources();

for (const kind of [
  'Redis',
  'PostgreSQL',
  'MySQL',
  'MongoDB',
  'etcd',
  'DynamoDB',
  'Memcached',
] as const) {
  const tells = kind !== 'Memcached';
  test(`${kind} ${tells ? 'tells' : 'cannot tell'} the age of a failure`, {
    skip: kind === 'MongoDB' && withoutMongodb,
  }, async (t) => {
    const { url, routes, stop }: Backend = await starts[kind]();
    t.after(() => Promise.all([stop?.(), ...routes.map((route) => route.close())]));
    await using store = await openStore(url, { timeout: '1m' });
    const plan = readPlan({ store, name: 'import' }, '@hourly', () => {}, {});
    await store.acquire(lastRecord('import', 'failure'), doneToken, historyLife(store) - 600_000);
    for (const read of ['first', 'second'])
      assert.equal(
        Math.round((await ageOfLast(plan, 'failure')) / 60_000),
        tells ? 10 : Infinity,
        read,
      );
  });
}
