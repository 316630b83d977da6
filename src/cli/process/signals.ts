/**
 * The signals that dlock receives. Until the command has started, the first signal ends dlock. Then signals are
 * passed on to the command.
 */
import { EventEmitter } from 'node:events';

/**
 * The signals that would end dlock by default. The list leaves out
 *
 * - signals that Node.js cannot catch: SIGKILL and the real-time signals;
 * - signals that report a fault of dlock itself, such as SIGSEGV and SIGSYS;
 * - signals that dlock's own writes can cause, and that Node.js ignores: SIGPIPE and SIGXFSZ.
 *
 * If one of those ends dlock, the watchdog stops the command.
 */
const fatal: NodeJS.Signals[] = [
  'SIGTERM',
  'SIGINT',
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR1',
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGABRT',
  'SIGXCPU',
  'SIGIO',
  'SIGPWR',
  'SIGSTKFLT',
];

/** The profiler of Node.js sends SIGPROF to its own process a thousand times a second. */
const isProfiled = /--(cpu-)?prof\b/.test(
  [...process.execArgv, process.env.NODE_OPTIONS].join(' '),
);

/** Whether a signal tells a program to end, as in a shutdown or by Ctrl-C. */
export function isStop(signal: NodeJS.Signals): boolean {
  return signal === 'SIGTERM' || signal === 'SIGINT';
}

/** A signal came before the command was started. */
export class Interrupted extends Error {
  constructor(readonly signal: NodeJS.Signals) {
    super(`interrupted by ${signal}`);
  }
}

/** Emits each signal that dlock receives. A signal without a listener aborts `interruption`. */
export class Signals extends EventEmitter<{ signal: [NodeJS.Signals] }> {
  readonly #interruption = new AbortController();
  #isStopped = false;

  constructor() {
    super();
    const handled = isProfiled ? fatal : [...fatal, 'SIGPROF' as const];
    for (const signal of handled) process.on(signal, () => this.#receive(signal));
  }

  /** Aborts with an {@link Interrupted} if dlock receives a signal before the command has started. */
  get interruption(): AbortSignal {
    return this.#interruption.signal;
  }

  /** Whether dlock was told to end, as in a shutdown or by Ctrl-C. */
  get isStopped(): boolean {
    return this.#isStopped || this.interruption.aborted;
  }

  /** Resolves the next time that dlock is told to end. */
  nextStop(): Promise<NodeJS.Signals> {
    return new Promise((resolve) =>
      this.on('signal', (signal) => isStop(signal) && resolve(signal)),
    );
  }

  #receive(signal: NodeJS.Signals): void {
    this.#isStopped ||= isStop(signal);
    if (!this.emit('signal', signal)) this.#interruption.abort(new Interrupted(signal));
  }
}
