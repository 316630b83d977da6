/** Keeps the number of workers constant, whatever faults hit them. */

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ended, startWorker } from '../../support/workers.js';
import type { Gauges } from './scenes.js';
import type { Message, Orders } from './worker.js';

/** How long a worker may take to follow an order after the last fault, in milliseconds. */
const orderTimeout = 60_000;

/** A post of the crew, and the worker that has it now. */
interface Post {
  readonly number: number;
  /** The number of earlier workers on this post. */
  predecessors: number;
  worker: ChildProcess;
}

export class Crew {
  readonly #orders: Omit<Orders, 'journal'>;
  readonly #directory: string;
  readonly #posts: Post[];
  readonly #killed = new WeakSet<ChildProcess>();
  /** Errors of workers that no fault can excuse. */
  readonly mishaps: string[] = [];

  /** @param directory for the journals, one for each worker, named by its post and the number of earlier workers. */
  constructor(size: number, orders: Omit<Orders, 'journal'>, directory: string) {
    this.#orders = orders;
    this.#directory = directory;
    this.#posts = Array.from({ length: size }, (_, index) => ({
      number: index + 1,
      predecessors: 0,
      worker: this.#start(`${index + 1}.0`),
    }));
  }

  /** Kills a worker, even if it is stopped, and starts a new one on its post. */
  async replace(post: number): Promise<void> {
    const place = this.#at(post);
    this.#kill(place.worker);
    await ended(place.worker);
    place.predecessors += 1;
    place.worker = this.#start(`${post}.${place.predecessors}`);
  }

  /** Stops a worker for this many milliseconds. */
  async freeze(post: number, ms: number): Promise<void> {
    const { worker } = this.#at(post);
    worker.kill('SIGSTOP');
    await delay(ms);
    worker.kill('SIGCONT');
  }

  /** The means of the figures that the workers of these posts report. */
  async gauges(posts: readonly number[]): Promise<Gauges> {
    const answers = await Promise.all(posts.map((post) => this.#askForGauges(this.#at(post))));
    const means: Gauges = {};
    for (const name of Object.keys(answers[0] ?? {})) {
      means[name] =
        answers.reduce((total, answer) => total + (answer[name] ?? 0), 0) / posts.length;
    }
    return means;
  }

  /** Resolves once all workers have ended by themselves, or were killed because they did not. */
  async end(): Promise<void> {
    await Promise.all(this.#posts.map((post) => this.#end(post)));
  }

  #at(post: number): Post {
    const found = this.#posts[post - 1];
    if (found) return found;
    throw new RangeError(`There is no post ${post}`);
  }

  #start(name: string): ChildProcess {
    const orders: Orders = { ...this.#orders, journal: join(this.#directory, name) };
    const worker = startWorker(new URL('./worker.ts', import.meta.url), JSON.stringify(orders));
    worker.once('exit', (code, signal) => {
      if (code !== 0 && !(signal === 'SIGKILL' && this.#killed.has(worker)))
        this.mishaps.push(`worker ${name} ended with ${code ?? signal}`);
    });
    return worker;
  }

  #kill(worker: ChildProcess): void {
    this.#killed.add(worker);
    worker.kill('SIGKILL');
  }

  async #askForGauges({ number, worker }: Post): Promise<Gauges> {
    tell(worker, 'gauges');
    try {
      const [answer] = await once(worker, 'message', { signal: AbortSignal.timeout(orderTimeout) });
      return answer;
    } catch (cause) {
      const journals = `the journals are in ${this.#directory}`;
      throw new Error(`worker ${number} does not answer (${stateOf(worker)}); ${journals}`, {
        cause,
      });
    }
  }

  async #end({ number, worker }: Post): Promise<void> {
    tell(worker, 'stop');
    const late = setTimeout(() => {
      this.mishaps.push(`worker ${number} hangs`);
      this.#kill(worker);
    }, orderTimeout);
    await ended(worker);
    clearTimeout(late);
  }
}

/** A dead worker does not receive the order. Its exit is noticed elsewhere. */
function tell(worker: ChildProcess, message: Message): void {
  worker.send(message, () => {});
}

/** Tells a dead worker from one that is stopped, blocked or in an endless loop. */
function stateOf({ pid, exitCode, signalCode }: ChildProcess): string {
  const ending = exitCode ?? signalCode;
  if (ending !== null) return `ended with ${ending}`;
  return /^State:.*\((.*)\)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 'alive';
}
