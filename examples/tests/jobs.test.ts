/** The example for queued jobs. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue } from 'bullmq';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { openStore } from '../../src/open/index.js';
import { IoredisStore } from '../../src/stores/redis/clients/ioredis.js';
import { RedisStore } from '../../src/stores/redis/index.js';
import { eventually } from '../../src/testing/fixture.js';
import { sharedRedis, startRedis } from '../../tests/support/servers.js';
import { type Orders, retries, startWorker } from '../bullmq-per-customer.js';

describe('the BullMQ worker', () => {
  test('handles the orders of each customer one at a time and in order, with two workers', async (t) => {
    const url = await sharedRedis();
    // One worker shares its client with its store. The other worker has a separate client.
    const shared = new Redis(url, { maxRetriesPerRequest: null });
    const client = createClient({ url });
    await client.connect();
    const queue = new Queue('orders', { connection: shared });

    const customers = ['ann', 'bob', 'cleo'];
    const left = new Map(customers.map((customer) => [customer, [...'123456']]));
    const handled = new Map(customers.map((customer) => [customer, [] as string[]]));
    const atWork = new Set<string>();
    let most = 0;
    let failures = 0;
    const orders: Orders = {
      async next(customer) {
        const [order] = left.get(customer) ?? [];
        return order && `${customer} ${order}`;
      },
      async handle(order, signal) {
        const [customer = '', number = ''] = order.split(' ');
        assert.ok(!atWork.has(customer), `two orders of ${customer} at once`);
        atWork.add(customer);
        most = Math.max(most, atWork.size);
        await eventually('customers do not wait for each other', () => most > 1);
        await sleep(20, undefined, { signal });
        atWork.delete(customer);
        if (number === '2' && failures++ < customers.length)
          throw new Error('the first attempt fails');
        left.get(customer)?.shift();
        handled.get(customer)?.push(number);
      },
    };
    const workers = [
      startWorker(new IoredisStore(shared), orders, shared),
      startWorker(new RedisStore(client), orders, { url }),
    ];
    t.after(async () => {
      await Promise.all(workers.map((worker) => worker.close()));
      await queue.obliterate({ force: true });
      await queue.close();
      shared.disconnect();
      client.destroy();
    });
    const unexpected: string[] = [];
    for (const worker of workers) {
      worker.on('failed', (_job, { message }) => unexpected.push(message));
      worker.on('error', ({ message }) => unexpected.push(message));
    }
    const job = (customer: string) => ({
      name: 'turn',
      data: { customer },
      opts: { attempts: 5, backoff: 100 },
    });
    await queue.addBulk([...'123456'].flatMap(() => customers.map(job)));

    const isOver = () => [...left.values()].every((orders) => orders.length === 0);
    await eventually('all is handled', isOver, 60_000);
    for (const numbers of handled.values()) assert.deepEqual(numbers, [...'123456']);
    assert.deepEqual([...new Set(unexpected)], ['the first attempt fails']);
  });

  for (const trouble of ['the store of the locks is down', 'the work throws']) {
    test(`loses no job while ${trouble}`, async () => {
      await using jobs = await startRedis();
      await using locks = await startRedis();
      await using store = await openStore(locks.url);
      let isBroken = trouble === 'the work throws';
      if (!isBroken) await locks.kill();
      const handled: string[] = [];
      const orders: Orders = {
        next: async (customer) => customer,
        async handle(order) {
          if (isBroken) throw new Error('the warehouse is closed');
          handled.push(order);
        },
      };
      const connection = { url: jobs.url };
      const queue = new Queue('orders', { connection });
      const worker = startWorker(store, orders, connection);
      try {
        const customers = ['ann', 'bob', 'cleo'];
        let failures = 0;
        worker.on('failed', () => failures++);
        for (const customer of customers) await queue.add('turn', { customer }, retries);
        // Without a backoff, a job only comes to rest when it has no attempts left.
        const isAtRest = async () =>
          failures >= 2 * customers.length &&
          (await queue.getJobCountByTypes('delayed', 'failed')) === customers.length;
        await eventually('the jobs fail twice', isAtRest, 60_000);
        assert.equal(await queue.getFailedCount(), 0);

        if (isBroken) isBroken = false;
        else await locks.restart();
        await eventually('all is handled', () => handled.length === customers.length, 60_000);
        assert.deepEqual(handled.sort(), customers);
      } finally {
        await worker.close();
        await queue.close();
      }
    });
  }
});
