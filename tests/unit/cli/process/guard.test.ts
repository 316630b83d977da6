/** How the command notices that its lease is in danger. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire } from '../../../../src/api/acquire.js';
import { LeaseLostError } from '../../../../src/base/errors/errors.js';
import { guard } from '../../../../src/cli/process/guard.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { ScriptedStore } from '../../../support/scripted-store.js';

const clock = useFakeClock();
const ttl = 30_000;

let store: ScriptedStore;
beforeEach(() => {
  store = new ScriptedStore();
});

describe('the guard of the command', () => {
  test('reports a lease that expired while the process was stopped as lost, whichever timer fires first', async () => {
    const lease = await acquire(store, 'import');
    // The alarm of the guard fires first, since it is set for a time before the lease expires.
    const { danger } = guard(lease, ttl, 10_000);
    clock.block(ttl);
    await clock.advance(0);
    const told = await danger;
    assert.ok(told instanceof LeaseLostError, String(told));
    assert.equal(
      told.message,
      'The lease on lock "import" is lost: its time ran out, after a ttl of 30000 milliseconds',
    );
    assert.equal(lease.signal.reason, told);
  });

  test('reports a lease that cannot be renewed before it is lost', async () => {
    store.answers.extend = [new Error('down')];
    const lease = await acquire(store, 'import');
    const { danger, grace } = guard(lease, ttl, 5_000);
    assert.equal(await clock.passing(danger), 'unrenewed');
    assert.equal(lease.held, true);
    assert.equal(grace(), 5_000);
    clock.block(3_000);
    assert.ok(grace() < 3_000, 'less time is left if the loss is noticed late');
  });

  test('reports a lease that reaches its maxHold as such', async () => {
    for (const maxHold of [100_000, 10_000]) {
      const lease = await acquire(store, 'import', { maxHold });
      const start = clock.monotonic();
      const { danger } = guard(lease, Math.min(ttl, maxHold), 3_000, maxHold);
      assert.equal(await clock.passing(danger), 'max-hold');
      const left = start + maxHold - clock.monotonic();
      assert.ok(lease.held && left > 3_000 && left < 4_000, `${left}`);
      await lease.release();
    }
    const lease = await acquire(store, 'import', { maxHold: 100_000 });
    store.answers.extend = [new Error('down')];
    const { danger } = guard(lease, ttl, 3_000, 100_000);
    assert.equal(await clock.passing(danger), 'unrenewed');
  });

  test('reports a lease that another process has taken at once', async () => {
    store.answers.extend = [false];
    const lease = await acquire(store, 'import');
    const { danger } = guard(lease, ttl, 5_000);
    const told = await clock.passing(danger);
    assert.ok(told instanceof LeaseLostError, String(told));
    assert.match(told.message, /the store says that it is not ours/);
  });
});

test('the deadline for SIGKILL is half a second before the lease ends, and moves with each renewal', async () => {
  await using lease = await acquire(store, 'import');
  const reported: [margin: number, grace: number][] = [];
  const { cancel } = guard(lease, ttl, 3_600_000, Infinity, (timeLeft, grace) => {
    reported.push([Math.round(lease.remaining - timeLeft), grace]);
  });
  await lease.extend();
  cancel();
  assert.deepEqual(reported, Array(2).fill([500, ttl / 3]));
});
