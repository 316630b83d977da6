/** All mutants, each group with the scenarios in which the simulation must notice them. */
import type { Mutant } from './core.js';
import { coreMutants } from './core-mutants.js';
import { loadMutants } from './load-mutants.js';
import { memcachedMutants } from './memcached/mutants.js';
import { outageMutants } from './outage-mutants.js';
import { quorumMutants } from './quorum-mutants.js';
import { scripts } from './scenarios.js';
import { groupMutants } from './schedule/group-mutants.js';
import { scheduleMutants } from './schedule/mutants.js';
import { serverMutants } from './server-mutants.js';
import { severalMutants } from './several-mutants.js';
import { sharingMutants } from './sharing-mutants.js';
import { waitingMutants } from './waiting-mutants.js';

interface MutantGroup {
  readonly group: string;
  readonly mutants: readonly Mutant[];
  readonly scripts: (typeof scripts)[keyof typeof scripts];
}

export const mutantGroups: readonly MutantGroup[] = [
  { group: 'server', mutants: serverMutants, scripts: scripts.core },
  { group: 'core', mutants: coreMutants, scripts: scripts.core },
  { group: 'waiting', mutants: waitingMutants, scripts: scripts.core },
  { group: 'load', mutants: loadMutants, scripts: scripts.core },
  { group: 'sharing', mutants: sharingMutants, scripts: scripts.core },
  { group: 'several', mutants: severalMutants, scripts: scripts.several },
  { group: 'quorum', mutants: quorumMutants, scripts: scripts.quorum },
  { group: 'outages', mutants: outageMutants, scripts: scripts.outages },
  { group: 'memcached', mutants: memcachedMutants, scripts: scripts.memcached },
  { group: 'schedule', mutants: scheduleMutants, scripts: scripts.schedule },
  { group: 'groups', mutants: groupMutants, scripts: scripts.groups },
];
