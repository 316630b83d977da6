/** The conformance suite on a quorum in memory. It runs in real time, so each size has a file of its own. */
import { after } from 'node:test';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { testStore } from '../../../../src/testing/index.js';
import { memories } from './members.js';

export function testQuorum(size: number): void {
  // The background work of a quorum does not keep the process alive. This does while the tests wait for it.
  const alive = setInterval(() => {}, 60_000);
  after(() => clearInterval(alive));
  testStore({
    name: `QuorumStore of ${size}`,
    sharing: 'unlimited',
    fence: false,
    create() {
      const members = memories(size);
      return { store: new QuorumStore(members), other: new QuorumStore(members) };
    },
  });
}
