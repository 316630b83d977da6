/** Cases about a released lock, which the store reserves for the first token in its queue. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { assertTaken, type Case, thief } from '../fixture.js';
import { assertSoon } from '../timing.js';
import { first, joinQueue, patience, queueUp, releaseToQueue, second } from './queue.js';

const newcomer = '3'.repeat(32);

export const reservations: Case[] = [
  {
    title: 'release reserves the lock for the first waiter, whose lease begins when it asks',
    async run(context) {
      const { store, other, lock } = context;
      await queueUp(context);
      const reservation = await releaseToQueue(context);
      reservation.expect((await other.acquire(lock, newcomer, 60_000)).granted, false);
      reservation.expect((await other.acquire(lock, second, 60_000, patience)).granted, false);
      assert.equal(
        await store.extend(lock, first, 60_000),
        false,
        'extend must return false for a reservation',
      );
      reservation.expect((await store.acquire(lock, first, 60_000, patience)).granted, true);
      assert.equal(
        (await store.acquire(lock, first, 60_000, patience)).granted,
        true,
        'a repeated acquire must be granted',
      );
      assert.equal(await store.release(lock, first), true);
      assert.equal((await other.acquire(lock, second, 60_000, patience)).granted, true);
      assert.equal(await other.release(lock, second), true);
    },
  },
  {
    title: 'a waiter that asks again keeps its place',
    essential: true,
    async run(context) {
      const { store, other, lock } = context;
      await queueUp(context);
      assert.equal((await store.acquire(lock, first, 60_000, patience)).granted, false);
      const reservation = await releaseToQueue(context);
      reservation.expect((await other.acquire(lock, second, 60_000, patience)).granted, false);
      reservation.expect((await store.acquire(lock, first, 60_000, patience)).granted, true);
      await store.release(lock, first);
      assert.equal(
        await other.release(lock, second),
        false,
        'release must return false for a reservation',
      );
    },
  },
  {
    title: 'release by a waiter removes its place or its reservation, and returns false',
    essential: true,
    async run(context) {
      const { store, other, lock } = context;
      await queueUp(context);
      assert.equal(await store.release(lock, first), false);
      await assertTaken(other, lock);
      const reservation = await releaseToQueue(context);
      reservation.expect((await store.acquire(lock, newcomer, 60_000)).granted, false);
      assert.equal(
        await other.release(lock, second),
        false,
        'release must return false for a reservation',
      );
      assert.equal(
        (await store.acquire(lock, thief, 60_000)).granted,
        true,
        'the lock must be free after all waiters have left',
      );
      assert.equal(await store.release(lock, thief), true);
    },
  },
  {
    title: 'an unused reservation expires after about a second, and the next waiter gets the lock',
    async run(context) {
      const { store, lock } = context;
      await queueUp(context);
      await store.release(lock, second);
      const { waiting } = await joinQueue(context, store);
      const start = performance.now();
      const reservation = await releaseToQueue(context);
      const lease = await waiting;
      assert.ok(reservation.mayHaveEnded, 'the reservation ended early');
      assert.equal(await lease.release(), true);
      assertSoon('The wait', start, 1_000);
    },
  },
  {
    title: 'during a reservation, the next waiter gets retryAfter with every refusal or with none',
    essential: true,
    async run(context) {
      const { other, lock } = context;
      await queueUp(context);
      const reservation = await releaseToQueue(context);
      const hadRetryAfter = new Set<boolean>();
      for (;;) {
        const attempt = await other.acquire(lock, second, 60_000, patience);
        if (attempt.granted) break;
        hadRetryAfter.add(attempt.retryAfter !== undefined);
        const left = attempt.retryAfter ?? 0;
        // Asks without a pause in the last milliseconds, in which a store might round the time down to 0.
        await delay(left > 20 ? left / 2 : 0);
      }
      assert.ok(hadRetryAfter.size < 2, 'only some refusals had retryAfter');
      reservation.expect(hadRetryAfter.size, 1, 'the lock was not reserved');
      assert.equal(await other.release(lock, second), true);
    },
  },
];
