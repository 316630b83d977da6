/** Scripts of fleets that once broke an invariant, or that random runs hardly ever produce. */
import type { Body, FleetScript } from './script.js';

const fleet: FleetScript = {
  seed: 1,
  jobs: 1,
  timetable: { pattern: '60s', interval: 60_000 },
  options: { ttl: 3_000 },
  store: {
    timeout: 1_000,
    wakes: true,
    ordered: true,
    queues: false,
    shares: false,
    fences: false,
    knowsLife: true,
    step: 1,
    latency: 20,
  },
  clocks: [0],
  bodies: [],
  usualBody: 100,
  steps: [],
};

const deadly: Body = {
  ms: 800,
  end: 'returns',
  onAbort: 'throws',
  fault: { early: 400, action: { do: 'kill', ms: 100 } },
};

type Regression = { title: string; script: FleetScript };

export const fleetRegressions: readonly Regression[] = [
  {
    title: 'no retry is expected of a server whose own body hangs after the lease is lost',
    script: {
      ...fleet,
      seed: 1918126033,
      timetable: { pattern: '30s', interval: 30_000 },
      store: { ...fleet.store, ordered: false, knowsLife: false, latency: 2 },
      clocks: [0, 1],
      bodies: [
        { ms: 0, end: 'hangs', onAbort: 'ignores' },
        { ms: 0, end: 'throws', onAbort: 'throws' },
      ],
      steps: [{ after: 5_010, server: 1, action: { do: 'partition', ms: 2_954 } }],
    },
  },
  {
    title: 'a new process may leave a run that has not begun if it looks between two holders',
    script: {
      ...fleet,
      seed: 1821660356,
      options: { ttl: 3_000, attempts: 5, retryDelay: 25_000 },
      store: { ...fleet.store, ordered: false, knowsLife: false, latency: 2 },
      clocks: [0, 0],
      bodies: [
        { ms: 300, end: 'throws', onAbort: 'throws' },
        { ...deadly, fault: { early: 400, action: { do: 'lose machine', ms: 0 } } },
      ],
      steps: [{ after: 5_000, server: 0, action: { do: 'kill', ms: 0 } }],
    },
  },
  {
    title:
      'the rejection of a run by hand after maxHold is its report, even if the process is killed later',
    script: {
      ...fleet,
      options: { ttl: 3_000, attempts: 1, maxHold: 2_000 },
      bodies: [{ ms: 0, end: 'hangs', onAbort: 'ignores' }],
      steps: [
        { after: 4_000, server: 0, action: { do: 'kill', ms: 2_000 } },
        { after: 6_000, server: 0, action: { do: 'run latest', ms: 0 } },
        { after: 4_000, server: 0, action: { do: 'kill', ms: 100 } },
      ],
    },
  },
  {
    title: 'a run by hand stands in for a catch-up that is waiting for the lock on another server',
    script: {
      ...fleet,
      clocks: [0, 0],
      bodies: [{ ms: 2_000, end: 'returns', onAbort: 'throws' }],
      steps: [
        { after: 4_000, server: 0, action: { do: 'stop', ms: 2_500, wait: 0 } },
        { after: 0, server: 1, action: { do: 'stop', ms: 3_000, wait: 0 } },
        { after: 2_501, server: 0, action: { do: 'run now', ms: 0 } },
      ],
    },
  },
  {
    title: 'a run that is more than an hour old is reported, and not caught up',
    script: {
      ...fleet,
      timetable: { pattern: '90m', interval: 5_400_000 },
      steps: [{ after: 4_000, server: 0, action: { do: 'stop', ms: 3_602_000, wait: 0 } }],
    },
  },
  {
    title: 'a catch-up does not begin so late that a server whose clock is ahead reports its run',
    script: {
      ...fleet,
      seed: -13,
      store: { ...fleet.store, ordered: false, knowsLife: false },
      clocks: [400, 0],
      steps: [
        { after: 4_693, server: 0, action: { do: 'stop', ms: 56_707, wait: 0 } },
        { after: 0, server: 1, action: { do: 'stop', ms: 56_707, wait: 0 } },
      ],
    },
  },
  {
    title: 'a body that blocks its process beyond maxHold, and then returns, has succeeded',
    script: {
      ...fleet,
      options: { ttl: 3_000, maxHold: 2_000 },
      bodies: [{ ms: 2_001, end: 'blocks', onAbort: 'ignores' }],
    },
  },
  {
    title: 'three deaths end a run, also on a server that has stood by from the start',
    script: { ...fleet, clocks: [0, 0, 0, 0], bodies: [deadly, deadly, deadly] },
  },
  {
    title: 'a new process does not report a run while an older one pauses before it',
    script: {
      ...fleet,
      timetable: { pattern: '30s', interval: 30_000 },
      clocks: [0, 0],
      steps: [
        { after: 33_000, server: 1, action: { do: 'kill', ms: 2_500 } },
        { after: 1_000, server: 0, action: { do: 'partition', ms: 2_300 } },
      ],
    },
  },
  // With about half of all seeds, the new process looks at the lock between its expiry and the next grant. With
  // `attempts: 1`, it does not catch the run up itself.
  ...[1, 2, 3, 4, 5, 6, 7, 8].map(
    (seed): Regression => ({
      title: `a new process does not report a run whose lock has just expired while another waits for it, seed ${seed}`,
      script: {
        ...fleet,
        seed,
        options: { ttl: 3_000, attempts: 1 },
        timetable: { pattern: '10s', interval: 10_000 },
        store: { ...fleet.store, ordered: false, knowsLife: false, latency: 2 },
        clocks: [0, 0],
        bodies: [
          { ms: 0, end: 'returns', onAbort: 'throws' },
          {
            ms: 0,
            end: 'hangs',
            onAbort: 'ignores',
            fault: { early: 400, action: { do: 'stop', ms: 0, wait: 5_000 } },
          },
        ],
        steps: [{ after: 5_012, server: 0, action: { do: 'stop', ms: 20_694, wait: 5_000 } }],
      },
    }),
  ),
  {
    title: 'a run is not missed if its record arrives just after the next run is due',
    script: {
      ...fleet,
      timetable: { pattern: '10s', interval: 10_000 },
      clocks: [0, -300],
      bodies: [
        {
          ms: 10_200,
          end: 'returns',
          onAbort: 'throws',
          fault: { early: -3, action: { do: 'stall', ms: 1_800 } },
        },
      ],
    },
  },
];
