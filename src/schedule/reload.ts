/**
 * Applications reload their schedules at round times: they stop a job, and schedule it again. A run that becomes due
 * at that moment belongs to neither job. So the old job hands it on to the new one. It also hands on the time of
 * the last failure, since the store does not tell which server has failed.
 */
import { clock, idlePause } from '../base/time/clock.js';
import type { LockStore } from '../store.js';
import type { Plan } from './plan.js';
import { tolerance } from './witness.js';

/** By store: the runs that have been handed on, each as its due time and the name of its job. */
const handedOn = new WeakMap<LockStore, Set<string>>();

/**
 * Hands on the run at `time`, if it is due within a second of now. A job of the same name that is scheduled within a
 * ttl takes it.
 */
export function handOn({ store, name, terms }: Plan, time: number): void {
  if (Math.abs(time - clock.wall()) > tolerance) return;
  const runs = handedOn.get(store) ?? new Set();
  handedOn.set(store, runs.add(`${time} ${name}`));
  void idlePause(terms.ttl).then(() => runs.delete(`${time} ${name}`));
}

export function takeBack({ store, name }: Plan, time: number): void {
  handedOn.get(store)?.delete(`${time} ${name}`);
}

export function isHandedOn({ store, name }: Plan, time: number): boolean {
  return handedOn.get(store)?.has(`${time} ${name}`) ?? false;
}

/** A failed attempt, and from when the pause after it counts on this server, by the monotonic clock. */
export interface KnownFailure {
  readonly attempt: number;
  readonly at: number;
  /** Whether this attempt or an earlier one of the run has failed on this server. */
  readonly hasFailedHere: boolean;
}

/** By store: the failures that have been handed on, each under its run's due time and the name of its job. */
const failures = new WeakMap<LockStore, Map<string, KnownFailure>>();

/**
 * Hands on a run's last failure. A job of the same name that is scheduled within a ttl goes on with the pause before
 * the retry.
 */
export function handOnFailure(
  { store, name, terms }: Plan,
  time: number,
  failure: KnownFailure,
): void {
  const known = failures.get(store) ?? new Map();
  // A copy, since a second reload may hand the same failure on before this entry expires.
  const [key, entry] = [`${time} ${name}`, { ...failure }];
  failures.set(store, known.set(key, entry));
  void idlePause(terms.ttl).then(() => known.get(key) === entry && known.delete(key));
}

export function failureHandedOn({ store, name }: Plan, time: number): KnownFailure | undefined {
  return failures.get(store)?.get(`${time} ${name}`);
}
