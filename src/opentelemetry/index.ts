/**
 * Records how long callers wait for locks and hold them, as OpenTelemetry metrics and spans.
 *
 * @module dlock-js/opentelemetry
 */
import { type Meter, metrics, type Tracer, trace } from '@opentelemetry/api';
import { checkOptions } from '../base/arguments/arguments.js';
import { bounded, withoutIds } from './groups.js';
import { recordMetrics } from './metrics.js';
import { traceSpans } from './spans.js';

/** Where to record metrics and spans, and how to group locks. */
export interface InstrumentOptions {
  /** Null for no metrics. Default: a meter of the global provider, which must already be registered. */
  meter?: Meter | null | undefined;
  /** Null for no spans. Default: a tracer of the global provider. */
  tracer?: Tracer | null | undefined;
  /**
   * Returns the group of a lock by its name. Keep the number of groups small, since each one adds a time series to
   * every metric. After the first hundred groups in a process, all further locks are in the group `_OTHER`. Default:
   * the name with each word that contains a digit replaced by `*`, so that `order 4711` and `order 4712` are both
   * `order *`.
   */
  groupOf?: ((name: string) => string) | undefined;
}

/**
 * Starts to record metrics and spans for all locks of this process.
 *
 * All metrics have the attribute `dlock.lock.group`:
 *
 * - `dlock.wait.duration`: a histogram in seconds, by `dlock.wait.outcome`: `granted`, `timeout`, `abort` or
 *   `store_error`.
 * - `dlock.hold.duration`: a histogram in seconds, by `dlock.hold.outcome`: `released`, `lost` or `handed_over`.
 * - `dlock.losses`: a counter, by `dlock.loss.reason`: `expired`, `not_ours` or `max_hold`.
 * - `dlock.refusals`: a counter.
 * - `dlock.store.errors`: a counter, by `dlock.store.operation`.
 * - `dlock.runs`: a counter of the runs of `schedule`, by `dlock.run.outcome`.
 *
 * Each lease has two spans, one for the wait and one for the hold. Both are children of the span in which the caller
 * requested the lock. They carry the whole name of the lock, the fence, and the first 8 characters of the token.
 *
 * ```ts
 * const stop = instrument({ groupOf: (name) => name.split(':')[0] ?? name });
 * ```
 *
 * @returns a function that stops the recording, and ends the spans of leases that are still held.
 * @throws TypeError for an unknown option.
 */
export function instrument(options: InstrumentOptions = {}): () => void {
  checkOptions('instrument', options, ['meter', 'tracer', 'groupOf']);
  const {
    meter = metrics.getMeter('dlock-js'),
    tracer = trace.getTracer('dlock-js'),
    groupOf = withoutIds,
  } = options;
  const group = bounded(groupOf);
  const stops = [
    ...(meter ? recordMetrics(meter, group) : []),
    ...(tracer ? traceSpans(tracer, group) : []),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}
