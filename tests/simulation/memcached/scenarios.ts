/** Generates scripts in which processes queue for a lock in Memcached, give up, and die. Times are in milliseconds. */
import * as fc from 'fast-check';

export interface Call {
  /** The time since the call before it. */
  readonly after: number;
  readonly process: number;
  readonly wait: number;
  /** Infinity: the lease is neither renewed nor released. */
  readonly hold: number;
  /** What the caller does when another caller releases the lock, how much later, and at which release. */
  readonly fate: 'stays' | 'gives up' | 'dies';
  readonly lag: number;
  readonly release: number;
}

export interface MemcachedScript {
  readonly seed: number;
  /** The longest time that a message takes. */
  readonly latency: number;
  /** When the clock of the server first ticks. It skips a second then. */
  readonly tick: number;
  readonly calls: readonly Call[];
}

const some = fc.constantFrom;

const scriptsOf = (fate: fc.Arbitrary<Call['fate']>, hold: fc.Arbitrary<number>) =>
  fc.record({
    seed: fc.noShrink(fc.integer()),
    latency: some(1, 5),
    tick: fc.nat(999),
    calls: fc.array(
      fc.record({
        after: fc.nat(15),
        process: fc.nat(5),
        wait: some(Infinity, Infinity, Infinity, 0, 100),
        hold,
        fate,
        lag: some(0, 0, 1, 3, 8),
        release: some(1, 1, 2, 3),
      }),
      { minLength: 2, maxLength: 10 },
    ),
  });

export const ofMemcached: fc.Arbitrary<MemcachedScript> = fc.oneof(
  scriptsOf(some('stays', 'gives up', 'gives up'), some(1, 20, 80)),
  scriptsOf(some('dies'), some(80)),
  scriptsOf(some('stays', 'gives up', 'dies'), some(1, 20, 80, Infinity)),
);
