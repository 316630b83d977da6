/** `handOver` reaches the members of a quorum, also through the stores that Dlock puts around it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type LockStore, tryAcquire } from '../../../../src/index.js';
import { permanent } from '../../../../src/open/backend.js';
import { ManagedStore } from '../../../../src/open/managed-store.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { thief } from '../../../../src/testing/fixture.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { fail, pass } from '../../../support/fates.js';
import { fated, memories } from './members.js';

const clock = useFakeClock();

const ways: Record<string, (quorum: QuorumStore) => LockStore> = {
  'a quorum': (quorum) => quorum,
  'an opened quorum': (store) => new ManagedStore(permanent({ store })) as LockStore,
  'a quorum within a quorum': (quorum) => new QuorumStore([quorum]),
};

for (const [what, around] of Object.entries(ways)) {
  test(`${what} does not repeat the release of a lost round after a hand-over`, async () => {
    const [one, two, three] = memories(3);
    let releases = 0;
    const failing = fated(one, (operation) =>
      operation === 'release' && ++releases ? fail : pass,
    );
    for (const member of [two, three]) await member.acquire('import', thief, 1);
    const store = around(new QuorumStore([failing, two, three]));
    const lease = await clock.passing(tryAcquire(store, 'import'));
    await clock.advance(1_000);
    const before = releases;
    assert.ok(lease && before > 1, 'the release has been repeated so far');
    lease.handOver();
    await clock.advance(60_000);
    assert.equal(releases, before);
  });
}
