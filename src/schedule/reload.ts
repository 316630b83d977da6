/**
 * Applications reload their schedules at round times: they stop a job, and schedule it again. A run that becomes due
 * at that moment belongs to neither job. So the old job hands it on to the new one.
 */
import { clock, idlePause } from '../base/clock.js';
import type { LockStore } from '../store.js';
import type { Plan } from './plan.js';
import { tolerance } from './witness.js';

/** By store: the runs that have been handed on, each as its due time and the name of its job. */
const handedOn = new WeakMap<LockStore, Set<string>>();

/** If the run is due within a second of now, a job that is scheduled within a ttl takes it. */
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
