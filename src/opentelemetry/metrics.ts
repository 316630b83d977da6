/** Records the events of locks as metrics. */
import type { Meter } from '@opentelemetry/api';
import { type LossReason, subscribe } from 'dlock-js';
import { outcomeOf } from './outcomes.js';

/** The bounds of the histograms' buckets, in seconds. The default buckets of the SDKs are meant for milliseconds. */
const buckets = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30, 60, 300, 900, 3_600];

const lossReasons: readonly LossReason[] = ['expired', 'not-ours', 'max-hold'];

/** Returns the functions that stop the recording. */
export function recordMetrics(meter: Meter, groupOf: (name: string) => string): (() => void)[] {
  const histogram = (name: string, description: string) => {
    const advice = { explicitBucketBoundaries: buckets };
    return meter.createHistogram(name, { description, unit: 's', advice });
  };
  const counter = (name: string, unit: string, description: string) =>
    meter.createCounter(name, { description, unit });

  const waits = histogram('dlock.wait.duration', 'How long callers waited for a lock');
  const holds = histogram('dlock.hold.duration', 'How long leases were held');
  const refusals = counter('dlock.refusals', '{refusal}', 'Requests for a lock that others held');
  const losses = counter('dlock.losses', '{loss}', 'Leases that ended without a release');
  const errors = counter('dlock.store.errors', '{error}', 'Requests that the store did not answer');
  const runs = counter('dlock.runs', '{run}', 'Scheduled runs, as this server saw them end');

  const group = ({ name }: { name: string }) => ({ 'dlock.lock.group': groupOf(name) });
  const recordWait = (event: { name: string; waitedFor: number }, outcome: string) =>
    waits.record(event.waitedFor / 1_000, { ...group(event), 'dlock.wait.outcome': outcome });
  const recordHold = (event: { name: string; heldFor: number }, outcome: string) =>
    holds.record(event.heldFor / 1_000, { ...group(event), 'dlock.hold.outcome': outcome });

  const countLoss = (event: { name: string }, reason: LossReason | undefined, count: number) =>
    losses.add(count, { ...group(event), 'dlock.loss.reason': reason && outcomeOf(reason) });

  return [
    subscribe('granted', (event) => {
      recordWait(event, 'granted');
      // Starts each series at 0. If a series started with its first loss, its rate would not show that loss.
      for (const reason of lossReasons) countLoss(event, reason, 0);
    }),
    subscribe('abandoned', (event) => recordWait(event, outcomeOf(event.reason))),
    subscribe('refused', (event) => refusals.add(1, group(event))),
    subscribe('released', (event) => recordHold(event, 'released')),
    subscribe('handed-over', (event) => recordHold(event, outcomeOf('handed-over'))),
    subscribe('lost', (event) => {
      recordHold(event, 'lost');
      countLoss(event, event.error.reason, 1);
    }),
    subscribe('store-error', (event) =>
      errors.add(1, { ...group(event), 'dlock.store.operation': event.operation }),
    ),
    subscribe('scheduled-run', (event) => {
      const { outcome: given, error } = event;
      const isGivenUp = given === 'missed' && Object(error).code === 'ERR_DLOCK_RUN_GIVEN_UP';
      const counted = isGivenUp ? 'given_up' : given;
      // Starts the series that need an alert at 0, so that their rates show the first such run.
      for (const outcome of new Set([counted, 'failed', 'missed', 'given_up'])) {
        runs.add(Number(outcome === counted), { ...group(event), 'dlock.run.outcome': outcome });
      }
    }),
  ];
}
