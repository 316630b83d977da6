/** The examples for shared locks and for several locks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FileStore } from '../../src/stores/file/index.js';
import { callPartner } from '../rate-limit.js';
import { acquireOne, tryAcquireOne } from '../slots.js';
import { type Accounts, transfer } from '../transfer.js';
import { twoStores } from './two-stores.js';

test('two servers together do not exceed the rate limit', async () => {
  const stores = twoStores();
  const start = performance.now();
  const begun: number[] = [];
  const call = async () => void begun.push(performance.now());
  const rate = { calls: 2, within: 1_000 };
  await Promise.all(
    [0, 1, 2, 3, 4].map((index) => callPartner(stores[index % 2] as FileStore, call, rate)),
  );
  for (const [index, time] of begun.entries()) {
    assert.ok(time - start > Math.floor(index / 2) * 990, `call ${index} after ${time - start} ms`);
  }
});

test('each of several resources has one holder, and the signal ends a wait', async () => {
  const [one, two] = twoStores();
  const gpus = ['gpu 0', 'gpu 1', 'gpu 2'];
  const leases = [
    await acquireOne(one, gpus),
    await acquireOne(two, gpus),
    await acquireOne(one, gpus),
  ];
  assert.deepEqual(leases.map(({ name }) => name).sort(), gpus);
  assert.equal(await tryAcquireOne(two, gpus), null);
  const controller = new AbortController();
  const waiting = acquireOne(two, gpus, controller.signal);
  controller.abort();
  await assert.rejects(waiting, { name: 'AbortError' });
  const served = acquireOne(two, gpus);
  await leases[1]?.release();
  assert.equal((await served).name, leases[1]?.name);
});

describe('transfers between accounts', () => {
  const open = () => {
    const balances = new Map([
      ['1', 100],
      ['2', 100],
    ]);
    const fences = new Map<string, number>();
    const accounts: Accounts = {
      async read(account) {
        await sleep(2);
        return balances.get(account) ?? assert.fail(`There is no account ${account}`);
      },
      async write(account, balance, fence = NaN) {
        await sleep(2);
        assert.ok(fence >= (fences.get(account) ?? 0), `${fence}`);
        fences.set(account, fence);
        balances.set(account, balance);
      },
    };
    return { balances, accounts };
  };

  test('in both directions at the same time, on two servers, no money is lost', async () => {
    const { balances, accounts } = open();
    const [one, two] = twoStores();
    const transfers = Array.from({ length: 20 }, (_, index) => {
      const there = { from: '1', to: '2', amount: 3 };
      const back = { from: '2', to: '1', amount: 1 };
      return transfer(index % 2 ? one : two, accounts, index % 4 < 2 ? there : back);
    });
    await Promise.all(transfers);
    assert.deepEqual(Object.fromEntries(balances), { 1: 80, 2: 120 });
  });

  test('no balance changes if the balance is too low, or if both accounts are the same', async () => {
    const { balances, accounts } = open();
    const [store] = twoStores();
    const tooMuch = transfer(store, accounts, { from: '1', to: '2', amount: 101 });
    await assert.rejects(tooMuch, /not enough in account 1/);
    await transfer(store, accounts, { from: '1', to: '1', amount: 50 });
    assert.deepEqual(Object.fromEntries(balances), { 1: 100, 2: 100 });
  });

  test('if the second write fails, the error says that money has left the sender', async () => {
    const { balances, accounts } = open();
    const [store] = twoStores();
    const cause = new Error('the service is down');
    const write: Accounts['write'] = (account, ...rest) =>
      account === '2' ? Promise.reject(cause) : accounts.write(account, ...rest);
    const half = transfer(store, { ...accounts, write }, { from: '1', to: '2', amount: 30 });
    await assert.rejects(half, { message: /^30 cents have left account 1, but /, cause });
    assert.deepEqual(Object.fromEntries(balances), { 1: 70, 2: 100 });
  });

  test('no money is taken if the receiver is unknown', async () => {
    const { balances, accounts } = open();
    const [store] = twoStores();
    const toNobody = transfer(store, accounts, { from: '1', to: '3', amount: 30 });
    await assert.rejects(toNobody, /no account 3/);
    assert.deepEqual(Object.fromEntries(balances), { 1: 100, 2: 100 });
  });

  test('no balance changes if the amount is not a positive whole number', async () => {
    const { balances, accounts } = open();
    const [store] = twoStores();
    for (const amount of [-500, -1, 0, 0.5, NaN, Infinity]) {
      const invalid = transfer(store, accounts, { from: '1', to: '2', amount });
      await assert.rejects(invalid, RangeError);
      assert.deepEqual(Object.fromEntries(balances), { 1: 100, 2: 100 }, `${amount}`);
    }
  });
});
