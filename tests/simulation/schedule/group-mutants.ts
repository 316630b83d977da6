/** Faults in the option `concurrency` that the fleets with a group must reveal. */
import type { Mutant } from '../core.js';

export const groupMutants: readonly Mutant[] = [
  {
    name: 'a group lets in one body too many',
    file: 'schedule/group.ts',
    text: 'const how = { limit,',
    replacement: 'const how = { limit: limit + 1,',
  },
  {
    name: 'a run by hand ignores the limit of its group',
    file: 'schedule/by-hand.ts',
    text: 'if (plan.group && ',
    replacement: 'if (false && ',
  },
  {
    name: 'a body goes on after the lease on its group is lost',
    file: 'schedule/group.ts',
    text: 'lock.lease.dependOn(groupLease);',
    replacement: '',
  },
  {
    name: 'a waiting run begins at once when the store has forgotten the group',
    file: 'schedule/group.ts',
    text: 'await lock.lease.extend();',
    replacement: '',
  },
  {
    name: 'a new process leaves a run that was waiting for its group',
    file: 'schedule/verdict.ts',
    text: ' && !isPending',
    replacement: '',
  },
  {
    name: 'no server records that a run is queued',
    file: 'schedule/agenda.ts',
    text: 'recordQueued(plan, run);',
    replacement: '',
  },
  {
    name: 'a stop does not end the wait for the group',
    file: 'schedule/group.ts',
    text: '[shutdown.stopping, lock.lease.lost]',
    replacement: '[lock.lease.lost]',
  },
];
