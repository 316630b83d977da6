/** Numbers the requests of a run, and gives them the fates that a plan names. The search reads it after the run. */
import type { Entry, Request, SimulatedServer } from './server.js';
import type { Fate } from './wire.js';

/** The faults of a run that the search has chosen. A run with a plan has no random pauses. */
export interface Plan {
  /** By the number of the request. */
  readonly fates: Readonly<Record<number, Fate>>;
  /** Requests that are always lost, such as those of one process to one member of a quorum. */
  readonly losses?: readonly Loss[] | undefined;
}

/** Matches the requests that have all of these properties. */
export interface Loss {
  readonly process?: string;
  readonly server?: string;
  readonly operation?: Request['operation'];
  readonly name?: string;
  readonly token?: string;
  /** When the losses begin and end, in true time. Default: they last for the whole run. */
  readonly during?: readonly [from: number, to: number];
}

export interface SentRequest {
  readonly request: Request;
  readonly server: SimulatedServer;
  readonly at: number;
  /** Whether one of the plan's `losses` matches it. */
  readonly isLost: boolean;
}

/** For how many milliseconds a request of a plan hangs at most. All leases of the search end before. */
export const longestDelay = 12_000;

const lost: Fate = { kind: 'request lost', fails: 2 };

export class Trace {
  /** By their numbers. */
  readonly requests: SentRequest[] = [];
  readonly #plan: Plan | undefined;

  constructor(plan?: Plan) {
    this.#plan = plan;
  }

  /** What the servers have executed, in the order of time. */
  get entries(): Entry[] {
    const servers = new Set(this.requests.map(({ server }) => server));
    return [...servers].flatMap(({ log }) => log).sort((a, b) => a.at - b.at);
  }

  /** Adds the next request. Returns its fate, if the plan has one for it. */
  add(request: Request, process: string, server: SimulatedServer, at: number): Fate | undefined {
    const { fates, losses = [] } = this.#plan ?? {};
    const isLost = losses.some(
      ({ during: [from, to] = [0, Infinity], ...loss }) =>
        (loss.process ?? process) === process &&
        (loss.server ?? server.name) === server.name &&
        (loss.operation ?? request.operation) === request.operation &&
        (loss.name ?? request.name) === request.name &&
        (loss.token ?? request.token) === request.token &&
        at >= from &&
        at < to,
    );
    const number = this.requests.push({ request, server, at, isLost }) - 1;
    return isLost ? lost : fates?.[number];
  }
}
