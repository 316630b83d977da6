/** Real tickets, as they are or with one changed field. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { adopt, type LeaseTicket, tryAcquire } from 'dlock-js';
import { MemoryStore } from 'dlock-js/memory';
import * as fc from 'fast-check';
import { altered } from '../../../src/testing/fixture.js';
import { anyText, anyToken, checkCases, optional } from '../../support/properties.js';

const locks = fc.record({
  name: anyText.filter((name) => !name.startsWith('\0')),
  ttl: fc.integer({ min: 600_000, max: 3_600_000 }),
  limit: fc.constantFrom(1, 2, Infinity),
});

/** Takes a lock in a new store, and sends its ticket through JSON. `asked` counts the requests of adoptions. */
async function handedOver({ name, ...options }: { name: string; ttl: number; limit: number }) {
  const memory = new MemoryStore({ timeout: 60_000 });
  const lease = await tryAcquire(memory, name, options);
  assert.ok(lease);
  const ticket: LeaseTicket = JSON.parse(JSON.stringify(lease.handOver()));
  const asked = { requests: 0 };
  const store = altered(memory, {
    extend(name, token, ttl) {
      asked.requests += 1;
      return memory.extend(name, token, ttl);
    },
  });
  return { store, ticket, asked };
}

test('of well-formed tickets, only the right one is adopted', () => {
  const change = fc.oneof(
    fc.record({ token: anyToken }),
    fc.record({ digit: fc.nat(31) }),
    fc.record({ suffix: anyText }),
  );
  return checkCases(
    fc.tuple(locks, change),
    { 'both reached the store': 1 },
    async ([lock, change]) => {
      const { store, ticket, asked } = await handedOver(lock);
      const wrong = { ...ticket };
      if ('token' in change) wrong.token = change.token;
      else if ('suffix' in change) wrong.name += change.suffix;
      else wrong.token = withOtherDigit(ticket.token, change.digit);
      assert.equal(await adopt(store, wrong), null);

      const lease = await adopt(store, ticket);
      assert.ok(lease);
      const outcome = asked.requests === 2 ? 'both reached the store' : 'decided without the store';
      assert.deepEqual(JSON.parse(JSON.stringify(lease.handOver())), ticket);
      assert.equal(await store.release(ticket.name, ticket.token), true);
      assert.equal(await adopt(store, ticket), null);
      return outcome;
    },
    200,
  );
});

function withOtherDigit(token: string, index: number): string {
  return [...token].with(index, token[index] === '0' ? '1' : '0').join('');
}

/** Fields with an invalid value. In a text, `*` stands for the real token. */
const damages = Object.entries<unknown[]>({
  name: [undefined, '', 1, '\0a', '\ud800'],
  token: [undefined, 1, 'done', '*0', ' *', '*\n', 'a'.repeat(31), 'A'.repeat(32)],
  ttl: [undefined, null, 0, -1, 1.5, '30s', 2 ** 53],
  fence: [null, 1.5, '1', 2 ** 53],
  limit: [0, -1, 1.5, '2'],
}).flatMap(([field, values]) => values.map((value) => ({ field, value })));

test('a ticket with one invalid field is refused before any request, and the error shows no token', () => {
  const cases = fc.tuple(locks, optional(fc.constantFrom(...damages)));
  return checkCases(cases, { adopted: 0.25, refused: 0.25 }, async ([lock, damage]) => {
    const { store, ticket, asked } = await handedOver(lock);
    if (damage) {
      const { field, value } = damage;
      const given = typeof value === 'string' ? value.replace('*', ticket.token) : value;
      await assert.rejects(adopt(store, { ...ticket, [field]: given }), (error) => {
        assert.ok(error instanceof TypeError || error instanceof RangeError);
        assert.ok(error.message.startsWith(`The ${field} `), error.message);
        return !inspect(error).includes(ticket.token.slice(0, 16));
      });
      assert.equal(asked.requests, 0);
    }
    await using lease = await adopt(store, ticket);
    assert.ok(lease);
    return damage ? 'refused' : 'adopted';
  });
});
