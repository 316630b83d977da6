/**
 * Plays a script once for each way in which up to `bound` of its requests can go wrong. Random runs hardly ever make
 * two faults meet at the right moment, and this tries them all.
 *
 * A faulty request is lost, loses its reply, hangs, gets its answer late, or is sent twice. If something is then still
 * on its way, it arrives never, or just before or just after any later request. That choice does not count as a fault.
 *
 * The search repeats the run from its start for each choice. A run is the same as its parent up to the time of its
 * last choice, so the parent's trace tells which choices can follow. These runs are left out:
 *
 * - A request whose answer nobody awaits does not arrive where it would change nothing.
 * - Of the members of a quorum that are still alike, only the first gets a fault.
 * - Between two requests that are at most `instant` apart, there is only one moment of arrival.
 */
import type { CoreCopy } from '../core.js';
import { type MakeCore, play } from '../run.js';
import type { FleetScript } from '../schedule/script.js';
import type { Script } from '../script.js';
import type { Entry, SimulatedServer } from '../server.js';
import { longestDelay, type Plan, type SentRequest, Trace } from '../trace.js';
import { type Fate, grace } from '../wire.js';
import { randomFrom } from '../world.js';

export interface Scenario {
  readonly title: string;
  readonly script: Script | FleetScript;
  /** Only requests that are sent during this time get a fault, in true time. */
  readonly during: readonly [from: number, to: number];
  /** Requests that are lost in every run. They do not count as faults. */
  readonly losses?: Plan['losses'];
  /** The members of a quorum that the script and its `losses` treat alike. Default: none. */
  readonly alike?: readonly string[];
}

export interface Result {
  readonly runs: number;
  /** The first run that has broken an invariant. No other has fewer faults. */
  readonly failure?: { readonly error: unknown; readonly script: Script | FleetScript };
}

/** A way in which a request goes wrong. */
interface Fault {
  /** What happens if nothing more arrives. */
  readonly fate: Fate;
  /** What may still arrive: a request whose answer is `awaited` or not, or only the answer. */
  readonly late?: 'awaited request' | 'stray request' | 'answer';
  /** The fate if it arrives `ms` after the request was sent. */
  readonly arrival?: (ms: number, timeout: number) => Fate;
}

const faults: readonly Fault[] = [
  { fate: { kind: 'reply lost', there: 1, fails: 2 } },
  { fate: { kind: 'sent again', there: 1, again: 0, back: 1 } },
  {
    fate: { kind: 'request lost', fails: 2 },
    late: 'stray request',
    arrival: (ms, timeout) => ({ kind: 'late', fails: 2, share: (ms - 2) / grace / timeout }),
  },
  {
    fate: { kind: 'delivered', there: 1, back: 1 },
    late: 'stray request',
    arrival: (ms) => ({ kind: 'duplicated', there: 1, again: ms - 1, back: 1 }),
  },
  {
    fate: { kind: 'request lost', fails: longestDelay },
    late: 'awaited request',
    arrival: (ms) => ({ kind: 'delivered', there: ms, back: 1 }),
  },
  {
    fate: { kind: 'reply lost', there: 1, fails: longestDelay },
    late: 'answer',
    arrival: (ms) => ({ kind: 'delivered', there: 1, back: ms - 1 }),
  },
];

/** "Just before" and "just after" a request, and the longest gap that counts as one moment. In milliseconds. */
const [moment, instant] = [1 / 64, 3];

/** The choices of one run. */
interface Choices {
  readonly fates: Plan['fates'];
  /** The faults of which something is still on its way, by the number of their request. */
  readonly open: ReadonlyMap<number, Fault>;
  /** The last choice was made at this time, and no request before this number can get a fault any more. */
  readonly at: number;
  readonly next: number;
}

export async function search(
  makeCore: MakeCore,
  scenario: Scenario,
  bound: number,
): Promise<Result> {
  const copies = new Copies(makeCore);
  let runs = 0;
  // The bound grows step by step, so that a failure has as few faults as possible.
  for (let most = 1; most <= bound; most++) {
    const pending: Choices[] = [{ fates: {}, open: new Map(), at: 0, next: 0 }];
    for (let choices = pending.pop(); choices; choices = pending.pop()) {
      const plan = { fates: choices.fates, losses: scenario.losses };
      const script = { ...scenario.script, plan };
      const trace = new Trace(plan);
      runs += 1;
      try {
        await play(copies.forNextRun(), script, undefined, trace);
      } catch (error) {
        return { runs, failure: { error, script } };
      }
      pending.push(...arrivalsAfter(choices, trace, timeoutOf(script)));
      if (Object.keys(choices.fates).length < most)
        pending.push(...faultsAfter(choices, trace, scenario));
    }
  }
  return { runs };
}

function timeoutOf(script: Script | FleetScript): number {
  return 'store' in script ? script.store.timeout : script.server.timeout;
}

/** The runs in which one more request goes wrong. */
function* faultsAfter(choices: Choices, trace: Trace, scenario: Scenario): Generator<Choices> {
  const { during, alike = [] } = scenario;
  const hit = Object.keys(choices.fates).map(
    (number) => trace.requests[Number(number)]?.server.name,
  );
  const [, ...twins] = alike.filter((name) => !hit.includes(name));
  for (const [number, { server, at, isLost }] of trace.requests.entries()) {
    const isDue = number >= choices.next && at >= Math.max(choices.at, during[0]) && at < during[1];
    if (!isDue || isLost || twins.includes(server.name)) continue;
    for (const fault of faults) {
      const open = fault.late ? new Map(choices.open).set(number, fault) : choices.open;
      yield { fates: { ...choices.fates, [number]: fault.fate }, open, at, next: number + 1 };
    }
  }
}

/** The runs in which one more of the late requests or answers arrives. */
function* arrivalsAfter(choices: Choices, trace: Trace, timeout: number): Generator<Choices> {
  if (choices.open.size === 0) return;
  const { entries } = trace;
  for (const [number, fault] of choices.open) {
    const sent = trace.requests[number] as SentRequest;
    const open = new Map(choices.open);
    open.delete(number);
    for (const at of momentsOfArrival(sent, fault, entries, choices.at)) {
      const fate = fault.arrival?.(at - sent.at, timeout) as Fate;
      yield { fates: { ...choices.fates, [number]: fate }, open, at, next: choices.next };
    }
  }
}

/** @param since the time of the last choice. */
function momentsOfArrival(
  sent: SentRequest,
  { late }: Fault,
  entries: readonly Entry[],
  since: number,
): number[] {
  const { request, server } = sent;
  const isStray = late === 'stray request';
  // A stray request only affects its own lock. An answer also lets its process go on.
  const others = isStray ? server.log.filter(({ name }) => name === request.name) : entries;
  // A prompt answer would have come after 2 ms.
  const earliest = Math.max(since, sent.at + 2);
  const latest = isStray ? Infinity : sent.at + longestDelay - instant;
  const moments: number[] = [];
  for (const time of new Set(others.map(({ at }) => at))) {
    const isApart = time - (moments.at(-1) ?? -Infinity) > instant;
    for (const at of isApart ? [time - moment, time + moment] : [time + moment]) {
      if (at > earliest && at < latest && (!isStray || changesLock(sent, server, at)))
        moments.push(at);
    }
  }
  return moments;
}

/** Whether the request may change its lock or the lock's queue if it arrives at that time. */
function changesLock({ request }: SentRequest, { log }: SimulatedServer, at: number): boolean {
  const { operation, name, token, patience, limit = 1 } = request;
  const before = log.filter((entry) => entry.name === name && entry.at < at);
  const holders = before.at(-1)?.holders.filter(({ end }) => end > at) ?? [];
  if (holders.some((holder) => holder.token === token)) return true;
  if (operation === 'acquire') return holders.length < limit || patience !== undefined;
  return operation === 'release' && before.some((entry) => entry.token === token && entry.patience);
}

/** Lets one run after another use the same copies of the library. New copies would take most of the time. */
class Copies {
  readonly #makeCore: MakeCore;
  readonly #copies: CoreCopy[] = [];
  /** It goes on from run to run, so no token recurs. */
  readonly #random = randomFrom(1);
  #runs = 0;

  constructor(makeCore: MakeCore) {
    this.#makeCore = makeCore;
  }

  forNextRun(): MakeCore {
    // A copy keeps the alarms of a killed process, and with them its whole run.
    if (++this.#runs % 1_000 === 0) this.#copies.length = 0;
    let used = 0;
    return (environment) => {
      const copy = this.#copies[used] ?? this.#makeCore({ ...environment, random: this.#random });
      this.#copies[used++] = copy;
      copy.reset();
      return copy;
    };
  }
}
