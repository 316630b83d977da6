/** Generates scripts for a fleet: deployments and downtimes on a healthy store, all faults together, and many schedules at once. */
import * as fc from 'fast-check';
import { type Action, type Body, type FleetScript, firstDue, type Step } from './script.js';

const some = fc.constantFrom;
const between = (min: number, max: number) => fc.integer({ min, max });
const sometimes = <T>(...values: T[]) => some(undefined, undefined, ...values);
const duration = fc.oneof(between(0, 1_000), between(0, 8_000), between(0, 25_000));
const wait = some(0, 0, 500, 5_000);
const seed = fc.noShrink(fc.integer());
const onAbort = some<Body['onAbort']>('throws', 'fails', 'returns', 'ignores');
const everyMinute = { pattern: '* * * * *', interval: 60_000 };

const ofProcesses: fc.Arbitrary<Action> = fc.oneof(
  fc.record({ do: some('kill' as const), ms: fc.oneof(between(0, 500), duration) }),
  fc.record({ do: some('stop' as const), ms: duration, wait }),
  fc.record({ do: some('deploy' as const), ms: some(0, 300, 2_000), wait }),
  fc.record({ do: some('reload' as const), ms: some(0 as const), wait }),
  fc.record({ do: some('run now' as const, 'run latest' as const), ms: some(0 as const) }),
);
const restart = (ms: fc.Arbitrary<number>) =>
  fc.record({ do: some('restart' as const), ms, memory: some('empty' as const, 'kept' as const) });
const emptyRestart = (ms: number) => some<Action>({ do: 'restart', ms, memory: 'empty' });
const ofStore: fc.Arbitrary<Action> = fc.oneof(
  restart(fc.oneof(some(0), duration)),
  fc.record({ do: some('freeze' as const), ms: duration }),
);
const ofAll: fc.Arbitrary<Action> = fc.oneof(
  ofProcesses,
  ofStore,
  fc.record({
    do: some('partition' as const, 'lose replies' as const, 'stall' as const),
    ms: duration,
  }),
  fc.record({ do: some('set clock' as const), ms: between(-5_000, 25_000) }),
);

const misdelivery: fc.Arbitrary<Action> = fc.record({
  do: some('delay requests' as const, 'hold requests' as const, 'repeat requests' as const),
  ms: duration,
  by: some(50, 900, 4_000, 12_000, 40_000),
});
const ofOneStore: fc.Arbitrary<Action> = fc.record({
  do: some('freeze one' as const, 'restart one' as const),
  ms: fc.oneof(duration, some(60_000)),
  store: fc.nat(2),
});

const bodies = (action: fc.Arbitrary<Action>): fc.Arbitrary<Body[]> =>
  fc.array(
    fc.record({
      ms: fc.oneof(between(1, 1_000), duration),
      end: some<Body['end']>(
        'returns',
        'returns',
        'returns',
        'throws',
        'throws',
        'hangs',
        'blocks',
      ),
      onAbort,
      fault: fc.option(fc.record({ early: some(400, 2_000, 1, -3, -12), action }), {
        nil: undefined,
        freq: 3,
      }),
    }),
    { maxLength: 6 },
  );

const store = {
  timeout: some(1_000, 500),
  wakes: some(true, true, false),
  ordered: fc.boolean(),
  queues: fc.boolean(),
  shares: some(false),
  fences: some(false),
  knowsLife: fc.boolean(),
  keeps: fc.boolean(),
  step: some(1, 1, 1_000),
  latency: some(2, 20),
};

const oneJob = (action: fc.Arbitrary<Action>, clock: fc.Arbitrary<number>) => ({
  seed,
  jobs: some(1),
  timetable: some(
    { pattern: '30s', interval: 30_000 },
    { pattern: '10s', interval: 10_000 },
    everyMinute,
  ),
  options: fc.record({
    ttl: some(3_000),
    attempts: sometimes(1, 2, 3),
    retryDelay: sometimes(0, 6_000),
    wait: some(undefined, undefined, undefined, undefined, 0, 8_000),
    catchUp: some(undefined, undefined, undefined, undefined, 0, 15_000),
    maxHold: sometimes(2_000, 12_000),
  }),
  store: fc.record(store),
  clocks: fc.array(clock, { minLength: 1, maxLength: 3 }),
  bodies: bodies(action),
  usualBody: some(100),
  steps: fc.array(
    fc.record({
      after: fc.oneof(duration, between(firstDue - 20, firstDue + 100)),
      server: fc.nat(2),
      action,
    }),
    { maxLength: 5 },
  ),
});

/** Each attempt of a run ends badly, and nothing else happens. */
const ofRetries = fc.record({
  ...oneJob(ofProcesses, some(0)),
  timetable: some(everyMinute),
  options: fc.record({
    ttl: some(3_000),
    attempts: sometimes(2, 4),
    retryDelay: sometimes(5_000),
    // The run before the first is not covered.
    catchUp: sometimes(50_000),
  }),
  clocks: some([0], [0], [0, 0], [0, 0, 0, 0]),
  bodies: fc.array(
    fc.oneof(
      { weight: 2, arbitrary: some<Body>({ ms: 300, end: 'throws', onAbort: 'throws' }) },
      { weight: 2, arbitrary: some<Body>({ ms: 3_500, end: 'blocks', onAbort: 'ignores' }) },
      { weight: 3, arbitrary: interrupted(some<Action>({ do: 'kill', ms: 100 })) },
      { weight: 3, arbitrary: interrupted(some<Action>({ do: 'stop', ms: 100, wait: 0 })) },
      interrupted(fc.record({ do: some('kill' as const), ms: between(55_000, 110_000) })),
    ),
    { minLength: 3, maxLength: 5 },
  ),
  steps: some([]),
});

const join = some<Action>({ do: 'join', ms: 0 });
const change = fc.oneof(join, join, ofProcesses, ofProcesses, ofAll);
const changes = fc.array(
  fc.record({ after: between(0, 40_000), server: fc.nat(2), action: change }),
  { maxLength: 4 },
);
const reloads = fc.tuple(some(12_500, 17_000, 25_000), wait).map(([after, wait]) =>
  Array<Step>(Math.floor(125_000 / after)).fill({
    after,
    server: 0,
    action: { do: 'reload', ms: 0, wait },
  }),
);

/** The first run needs many attempts, with pauses of several ttls, while the fleet changes. */
const ofLongRetries = fc.record({
  ...oneJob(ofProcesses, some(0)),
  timetable: some({ pattern: '120s', interval: 120_000 }),
  options: fc.record({
    ttl: some(3_000),
    attempts: sometimes(3, 5, 14, 14),
    retryDelay: some(undefined, 4_000, 15_000, 30_000),
    wait: some(undefined, undefined, undefined, undefined, 0, 70_000),
    catchUp: sometimes(undefined, 100_000),
    maxHold: sometimes(2_000),
  }),
  clocks: some([0], [0], [0, 0], [0, 300, 0]),
  flaw: some<FleetScript['flaw']>(
    'broken server',
    'broken server',
    'always throws',
    'always throws',
    'stops its process',
  ),
  bodies: fc.array(
    fc.oneof(
      some<Body>(
        { ms: 300, end: 'returns', onAbort: 'throws' },
        { ms: 4_000, end: 'returns', onAbort: 'throws' },
      ),
      interrupted(fc.oneof(some<Action>({ do: 'lose machine', ms: 0 }), change)),
    ),
    { maxLength: 3 },
  ),
  steps: fc.oneof(changes, changes, reloads),
});

/** A server joins during the pause before a retry. The machine of that retry is then lost. */
const ofNewcomers = fc.record({
  ...oneJob(ofProcesses, some(0)),
  timetable: some(everyMinute),
  options: fc.record({ ttl: some(3_000), attempts: sometimes(3, 5), retryDelay: some(25_000) }),
  clocks: some([0], [0, 0]),
  bodies: fc.tuple(
    some<Body>({ ms: 300, end: 'throws', onAbort: 'throws' }),
    interrupted(some<Action>({ do: 'lose machine', ms: 0 })),
  ),
  steps: fc.tuple(
    fc.record({
      after: between(firstDue, 30_000),
      server: some(0),
      action: fc.oneof(join, ofProcesses),
    }),
  ),
});

/** All servers are down across a due time: the first one, or a later one after a success or a failure. */
const ofDowntime = fc
  .record({
    ...oneJob(fc.oneof(ofProcesses, ofProcesses, ofAll), some(0, 0, 5, -300, 400)),
    timetable: fc.oneof(
      { weight: 6, arbitrary: some(everyMinute, { pattern: '120s', interval: 120_000 }) },
      some({ pattern: '90m', interval: 5_400_000 }),
    ),
    flaw: sometimes<FleetScript['flaw']>('always throws'),
    bodies: some([]),
    downtime: fc.record({
      do: some('stop' as const, 'kill' as const),
      run: fc.nat(1),
      early: between(0, 2_500),
      /** As a share of the interval. */
      late: fc.oneof(between(0, 100), between(0, 100), between(0, 250)),
    }),
  })
  .map(({ downtime, steps, ...script }): FleetScript => {
    const { interval } = script.timetable;
    const ms = downtime.early + (interval * downtime.late) / 100;
    const down = script.clocks.map((_, server) => ({
      after: server === 0 ? firstDue + downtime.run * interval - downtime.early : 0,
      server,
      action: { do: downtime.do, ms, wait: 0 },
    }));
    // The other faults follow the restart.
    const [first, ...later] = steps;
    const following = first ? [{ ...first, after: ms + (first.after % 4_000) }, ...later] : [];
    return { ...script, steps: [...down, ...following] };
  });

/** The store fails while a body runs or ends, and other servers stand by. */
const ofTakeovers = fc.record({
  ...oneJob(ofStore, some(0)),
  timetable: some({ pattern: '10s', interval: 10_000 }, everyMinute),
  options: some({ ttl: 3_000 }),
  clocks: some([0], [0, 0], [0, 300]),
  bodies: fc.tuple(
    fc.record({
      ms: some(3_000, 9_000, 12_000),
      end: some('returns' as const),
      onAbort,
      fault: fc.record({
        early: some(1, 1_900, 2_900),
        action: fc.oneof(
          emptyRestart(0),
          fc.record({ do: some('partition' as const), ms: between(2_000, 5_000) }),
          ofStore,
        ),
      }),
    }),
  ),
  steps: some([]),
});

/** The line of first attempts takes seconds, and the store may forget everything at any moment. */
const ofBacklog = fc.record({
  seed,
  jobs: between(32, 44),
  timetable: some({ pattern: '60s', interval: 60_000 }),
  // Without `catchUp: 0`, the line would still be busy with the reads of the start.
  options: fc.record({ ttl: some(12_000), catchUp: some(0), attempts: sometimes(1) }),
  store: fc.record({
    ...store,
    timeout: some(4_000),
    wakes: some(true),
    latency: some(100, 150),
    maxAttemptsInFlight: some(4),
  }),
  clocks: some([0, 0], [0, 0], [0, 300], [0, -500], [0]),
  bodies: some([]),
  usualBody: some(5_000),
  steps: fc.oneof(
    some([]),
    duringBacklog(emptyRestart(0)),
    duringBacklog(emptyRestart(200)),
    duringBacklog(between(0, 400).chain(emptyRestart)),
    duringBacklog(fc.oneof(ofStore, ofAll)),
  ),
});

function duringBacklog(action: fc.Arbitrary<Action>): fc.Arbitrary<Step[]> {
  const after = fc.oneof(between(0, firstDue + 2_500), between(firstDue, firstDue + 2_500));
  return fc.tuple(fc.record({ after, server: fc.nat(1), action }));
}

function interrupted(action: fc.Arbitrary<Action>): fc.Arbitrary<Body> {
  return fc.tuple(action, some('throws' as const, 'fails' as const)).map(([action, onAbort]) => ({
    ms: 800,
    end: 'returns',
    onAbort,
    fault: { early: 400, action },
  }));
}

const nearlyRight = some(0, 0, 5, -300, 400);

/** Has a fault that begins before the first run. Most stores are Dlock's own, some of them behind a wrapper. */
const troubled = (first: fc.Arbitrary<Action>, further: fc.Arbitrary<Action>) => {
  const usual = oneJob(further, nearlyRight);
  const step = fc.record({ after: between(4_000, firstDue), server: fc.nat(2), action: first });
  return {
    ...usual,
    store: fc.record({ ...store, keeps: some(true, true, true, false), isWrapped: fc.boolean() }),
    steps: fc.tuple(step, usual.steps).map(([step, steps]) => [step, ...steps]),
  };
};

const ofLateRequests = fc.oneof(
  fc.record(troubled(misdelivery, misdelivery)),
  fc.record(troubled(misdelivery, fc.oneof(misdelivery, ofProcesses, ofAll))),
);

const onQuorum = (first: fc.Arbitrary<Action>, further: fc.Arbitrary<Action>) =>
  fc.record({ ...troubled(first, further), isQuorum: some(true) });

const ofQuorum = fc.oneof(
  onQuorum(ofOneStore, ofProcesses),
  onQuorum(misdelivery, misdelivery),
  onQuorum(fc.oneof(ofOneStore, misdelivery), fc.oneof(ofOneStore, misdelivery, ofAll)),
);

export const ofFleet: fc.Arbitrary<FleetScript> = fc.oneof(
  { weight: 3, arbitrary: fc.record(oneJob(ofProcesses, nearlyRight)) },
  { weight: 1, arbitrary: fc.record(oneJob(ofStore, nearlyRight)) },
  { weight: 4, arbitrary: fc.record(oneJob(ofAll, fc.oneof(nearlyRight, between(-4_000, 4_000)))) },
  { weight: 3, arbitrary: ofRetries },
  { weight: 3, arbitrary: ofLongRetries },
  { weight: 1, arbitrary: ofNewcomers },
  { weight: 3, arbitrary: ofDowntime },
  { weight: 3, arbitrary: ofTakeovers },
  { weight: 1, arbitrary: ofBacklog },
  { weight: 3, arbitrary: ofLateRequests },
  { weight: 3, arbitrary: ofQuorum },
);

/** A few jobs share a limit of one or two, so most faults find some runs waiting. */
const inGroup = (action: fc.Arbitrary<Action>) => {
  const usual = oneJob(action, nearlyRight);
  const concurrency = fc.record({ group: some('group'), limit: some(1, 2, 2) });
  return fc.record({
    ...usual,
    jobs: between(3, 5),
    options: fc
      .tuple(usual.options, concurrency)
      .map(([options, concurrency]) => ({ ...options, concurrency })),
    store: fc.record({ ...store, shares: some(true), keeps: some(true, true, true, false) }),
    usualBody: some(100, 1_500, 1_500, 4_000),
  });
};

export const ofGroups: fc.Arbitrary<FleetScript> = fc.oneof(
  { weight: 2, arbitrary: inGroup(ofProcesses) },
  { weight: 1, arbitrary: inGroup(ofStore) },
  { weight: 2, arbitrary: inGroup(fc.oneof(ofAll, ofAll, misdelivery)) },
);
