/** Only Dlock's own stores get `keep`. Custom stores, wrappers, subclasses and spies see the documented arguments. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, adopt, type LockStore } from '../../../src/index.js';
import { openStore } from '../../../src/open/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../src/stores/quorum/index.js';
import { altered } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';

useFakeClock();

async function renewAndAdopt(store: LockStore): Promise<void> {
  const lease = await acquire(store, 'import');
  await lease.extend();
  assert.ok(await adopt(store, lease.handOver()));
}

describe('`keep` is hidden', () => {
  test('from a wrapper that forwards its arguments', async () => {
    const memory = new MemoryStore();
    const counts: number[] = [];
    const wrapper = altered(memory, {
      extend(...request) {
        counts.push(request.length);
        return memory.extend(request[0], request[1], request[2]);
      },
    });
    await renewAndAdopt(wrapper);
    assert.deepEqual(counts, [4, 4]);
  });

  test('from a spy that forwards the properties of the method', async (t) => {
    const store = new MemoryStore();
    const { mock } = t.mock.method(store, 'extend');
    await renewAndAdopt(store);
    assert.deepEqual(
      mock.calls.map((call) => call.arguments.length),
      [4, 4],
    );
  });

  test('from a spy on a member of a quorum', async (t) => {
    const member = new MemoryStore();
    const { mock } = t.mock.method(member, 'extend');
    await renewAndAdopt(new QuorumStore([member]));
    assert.deepEqual(
      mock.calls.map((call) => call.arguments.length),
      [5, 5],
    );
  });

  test('from a spy on the class behind an opened store', async (t) => {
    await using store = await openStore('memory:');
    const { mock } = t.mock.method(MemoryStore.prototype, 'extend');
    await renewAndAdopt(store);
    assert.equal(mock.callCount(), 2);
    for (const call of mock.calls) assert.ok(call.arguments.length <= 5);
  });
});

test('a ticket can be adopted from a subclass that overrides only `acquire`, and returns smaller fences', async () => {
  class Shifted extends MemoryStore {
    override async acquire(...request: Parameters<MemoryStore['acquire']>) {
      const answer = await super.acquire(...request);
      return answer.granted ? { ...answer, fence: Number(answer.fence) - 1 } : answer;
    }
  }
  const store = new Shifted();
  await (await acquire(store, 'import')).release();
  await renewAndAdopt(store);
});

test('a ticket that was made by hand can be adopted with a fence of 0', async () => {
  const store = new MemoryStore();
  const ticket = (await acquire(store, 'import')).handOver();
  assert.ok(await adopt(store, { ...ticket, fence: 0 }));
});
