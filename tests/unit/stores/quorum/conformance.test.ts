import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { testStore } from '../../../../src/testing/index.js';
import { memories } from './members.js';

testStore({
  name: 'QuorumStore of 4',
  sharing: 'unlimited',
  fence: false,
  create() {
    const members = memories(4);
    return { store: new QuorumStore(members), other: new QuorumStore(members) };
  },
});
