/** Servers with a schedule, on the test clock. They share a store that can fail, and forget everything. */
import assert from 'node:assert/strict';
import { afterEach, beforeEach } from 'node:test';
import { sleepUnlessAborted } from '../../../src/base/time/sleep.js';
import { type Lease, type LockStore, subscribe } from '../../../src/index.js';
import { type ScheduledRun, type ScheduleOptions, schedule } from '../../../src/schedule/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut } from '../../support/scripted-store.js';
import { rememberWarnings } from '../../support/warnings.js';

export const clock = useFakeClock();
export const warnings = rememberWarnings();
export const [minute, hour] = [60_000, 3_600_000];
export const period = '2027-01-01T05:00:00Z';
export const five = Date.parse(period);
export const elapsed = () => Math.round(clock.wall() - five);
// Without jitter, the servers always take their turns in the same order.
Math.random = () => 0;

export const shared = { memory: new MemoryStore(), isDown: false, requests: 0 };
export const runs: { period: string; start: number; end?: number }[] = [];
export const attempts: number[] = [];
export const errors: string[] = [];
export const outcomes: string[] = [];
/** The outcomes with the time of their run, such as `05:00 ran`. */
export const events: string[] = [];
let overlaps = 0;

subscribe('scheduled-run', (event) => {
  const isGivenUp = Object(event.error).code === 'ERR_DLOCK_RUN_GIVEN_UP';
  outcomes.push(isGivenUp ? `${event.outcome}, given up` : event.outcome);
  events.push(`${event.period?.slice(11, 16)} ${event.outcome}`);
});
beforeEach(() => {
  clock.step(five - 1_000 - clock.wall());
  Object.assign(shared, { memory: new MemoryStore(), isDown: false, requests: 0 });
  for (const list of [runs, attempts, errors, outcomes, events]) list.length = 0;
  overlaps = 0;
});
afterEach(() => assert.equal(overlaps, 0));

export function connect(): LockStore {
  const reach = () => {
    shared.requests += 1;
    if (shared.isDown) throw cut;
    return shared.memory;
  };
  return {
    acquire: async (name, token, ttl) => reach().acquire(name, token, ttl),
    extend: async (name, token, ttl) => reach().extend(name, token, ttl),
    release: async (name, token) => reach().release(name, token),
  };
}

export type Body = (lease: Lease, run: ScheduledRun) => unknown;
export type Options = ScheduleOptions & { pattern?: string | Temporal.Duration; store?: LockStore };

/** A body that returns early if its signal aborts. */
export const working = (ms: number) => (lease: Lease) => sleepUnlessAborted(ms, lease.signal);
export const failing = () => Promise.reject(new Error('no data'));
export const hanging = () => new Promise(() => {});

export function server(
  body: Body = working(1_000),
  { pattern = '@hourly', store = connect(), ...options }: Options = {},
) {
  const logged: Body = async (lease, run) => {
    if (runs.some(({ end }) => end === undefined)) overlaps += 1;
    const entry: (typeof runs)[0] = { period: run.period, start: elapsed() };
    runs.push(entry);
    attempts.push(run.attempt);
    try {
      return await body(lease, run);
    } finally {
      entry.end ??= elapsed();
    }
  };
  return schedule(store, 'import', pattern, logged, {
    onError: (error) => errors.push(`${error}`),
    ...options,
  });
}

/** A server that is killed by its own body: from then on, it sends no request and reports nothing. */
export function dyingServer(options: Options = {}): void {
  const store = connect();
  const die = () => {
    Object.assign(store, { acquire: hanging, extend: hanging, release: hanging });
    abandonBody();
    return hanging();
  };
  const death = new AbortController();
  const onError = (error: unknown) => death.signal.aborted || errors.push(`${error}`);
  const body = () => {
    death.abort();
    return die();
  };
  server(body, { ...options, store, onError, signal: death.signal });
}

/** The body that is running no longer counts as an overlap. */
export function abandonBody(): void {
  for (const run of runs) run.end ??= elapsed();
}

/** Advances to this many milliseconds after five o'clock. */
export const until = (ms: number) => clock.advance(five + ms - clock.wall());
export const times = () => runs.map(({ period }) => period.slice(11, 19));
