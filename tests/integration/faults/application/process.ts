/** Starts `worker.ts` or `waiter.ts` in a process of its own, and judges what it reports. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { eventually } from '../../../../src/testing/fixture.js';
import { ended, forkWorker, nextMessage } from '../../../support/workers.js';
import type { Report } from './worker.js';

export const allJobs = [0, 1, 2, 3, 4, 5, 6, 7];
/** In milliseconds. It is far shorter than the ttl, so a lock or a timer that only expires fails the test. */
const limit = 90_000;

interface Options {
  /** Begins the name of each job's lock. */
  readonly id?: string;
  readonly jobCount?: number;
}

export class Application implements Disposable {
  readonly #process;
  readonly #jobs: readonly number[];
  /** The outcomes since the last call of `untilEachJobHas`. */
  #reports: Report[] = [];
  #stderr = '';
  #held = 0;

  constructor(
    client: string,
    url: string,
    { id = randomUUID(), jobCount = allJobs.length }: Options = {},
  ) {
    this.#jobs = allJobs.slice(0, jobCount);
    const file = new URL('worker.ts', import.meta.url);
    this.#process = forkWorker(file, [client, url, id, `${jobCount}`], {
      execArgv: ['--no-warnings'],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#process.stderr?.on('data', (text) => (this.#stderr += text));
    this.#process.on('message', (report: Report) => {
      this.#reports.push(report);
      if (report.outcome === 'held') this.#held += 1;
    });
  }

  async untilEachJobHas(outcome: Report['outcome'], times = 1, jobs = this.#jobs): Promise<void> {
    this.#reports = [];
    const hasEnough = (job: number) =>
      this.#reports.filter((each) => each.job === job && each.outcome === outcome).length >= times;
    await eventually(
      `each job has the outcome "${outcome}"`,
      () => {
        assert.ok(!this.#hasExited, `the process has crashed: ${this.#stderr}`);
        return jobs.every(hasEnough);
      },
      limit,
    );
  }

  async shutDown(): Promise<void> {
    this.#process.send('stop');
    await eventually('the process exits', () => this.#hasExited, limit);
    assert.equal(this.#process.exitCode, 0, this.#stderr);
    assert.equal(this.#held, 0, 'calls that were told "held"');
  }

  get #hasExited(): boolean {
    return (this.#process.exitCode ?? this.#process.signalCode) !== null;
  }

  [Symbol.dispose](): void {
    this.#process.kill('SIGKILL');
  }
}

/** Calls `disturb` just before a process begins to wait for a lock, and asserts that the process exits afterwards. */
export async function assertWaiterExits(client: string, url: string, disturb: () => void) {
  const waiter = forkWorker(new URL('waiter.ts', import.meta.url), [client, url]);
  try {
    await nextMessage(waiter);
    disturb();
    waiter.send('wait');
    const hasExited = () => (waiter.exitCode ?? waiter.signalCode) !== null;
    await eventually('the process exits', hasExited, limit);
    assert.equal(await ended(waiter), 0);
  } finally {
    waiter.kill('SIGKILL');
  }
}
