/** The simulated world: its time, which no process can read, and all events that are still to come. */

import { type Plan, Trace } from './trace.js';

export interface ScheduledEvent {
  readonly at: number;
  /** Undefined once the event is cancelled. */
  run: (() => void) | undefined;
}

export class World {
  #now = 0;
  /** Sorted by time, the next event last. Events at the same time keep the order in which they were planned. */
  readonly #agenda: ScheduledEvent[] = [];
  /** The kinds of events that have happened, for the statistics. */
  readonly occurred = new Set<string>();
  readonly trace: Trace;
  readonly #narrate: ((line: string) => void) | undefined;

  constructor(narrate?: (line: string) => void, trace = new Trace()) {
    this.trace = trace;
    this.#narrate = narrate;
  }

  get now(): number {
    return this.#now;
  }

  /** Whether any event is still to come. */
  get busy(): boolean {
    while (this.#agenda.length > 0 && !this.#agenda.at(-1)?.run) this.#agenda.pop();
    return this.#agenda.length > 0;
  }

  at(time: number, run: () => void): ScheduledEvent {
    const event = { at: Math.max(time, this.#now), run };
    let place = this.#agenda.length;
    while (place > 0 && (this.#agenda[place - 1] as ScheduledEvent).at <= event.at) place -= 1;
    this.#agenda.splice(place, 0, event);
    return event;
  }

  in(ms: number, run: () => void): ScheduledEvent {
    return this.at(this.#now + ms, run);
  }

  /** Advances time to the next event, runs it, and then lets all resolved promises continue. */
  async advance(): Promise<void> {
    const next = this.busy ? this.#agenda.pop() : undefined;
    if (!next?.run) return;
    this.#now = next.at;
    next.run();
    await settled();
  }

  /** Logs an event, for the reader of a failing run. */
  log(kind: string, who: string, details: () => string = () => ''): void {
    this.occurred.add(kind);
    this.#narrate?.(`${this.#now.toFixed(1).padStart(9)}  ${who.padEnd(6)} ${kind} ${details()}`);
  }
}

/** How many immediates are set at once; how many of them are still to run; and the callers that await one. */
const batch = 64;
let pending = 0;
const resting: (() => void)[] = [];

/**
 * Resolves once every resolved promise has continued. Node.js runs all of them between two immediates. One turn of the
 * event loop costs a system call, so each turn gets many immediates.
 */
function settled(): Promise<void> {
  if (pending === 0) for (; pending < batch; pending++) setImmediate(next);
  return new Promise((resolve) => resting.push(resolve));
}

function next(): void {
  pending -= 1;
  resting.shift()?.();
}

export interface Randomness {
  /** For tokens. */
  random(): number;
  /** For pauses and delays. */
  jitter(): number;
}

/** The search changes one request at a time, so its runs must not differ in anything else. */
export function randomnessOf({ seed, plan }: { seed: number; plan?: Plan }): Randomness {
  const random = randomFrom(seed);
  return { random, jitter: plan ? () => 0.4 : random };
}

/** Random numbers in [0, 1), which the same seed repeats (mulberry32). */
export function randomFrom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
