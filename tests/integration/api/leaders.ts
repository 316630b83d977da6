/** Starts processes that want to lead, and checks what they report. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { eventually } from '../../../src/testing/fixture.js';
import { ended, startWorker } from '../../support/workers.js';

/** What a process reports. Times are in milliseconds of the epoch, which all processes of a machine share. */
export type Told =
  | { event: 'refused' }
  /** Its body has started. `bodies`: how many are running in this process. */
  | { event: 'begins'; fence: number; bodies: number }
  /** Its lease was valid at that time. */
  | { event: 'leads'; fence: number; at: number }
  /** The body has ended. */
  | { event: 'ends' };

/** A lease, and the first and the last moment at which it is known to have been valid. */
interface Term {
  readonly fence: number;
  readonly from: number;
  until: number;
}

/** The leases of all processes that want to lead under one name. */
export class Reign {
  readonly #terms: Term[] = [];

  note(fence: number, at: number): void {
    const term = this.#terms.find((term) => term.fence === fence);
    if (term) term.until = at;
    else this.#terms.push({ fence, from: at, until: at });
  }

  /** Asserts that no two leases were valid at the same time, and that each has a higher fence than the one before. */
  assertApart(terms: number): void {
    const shown = JSON.stringify(this.#terms);
    assert.equal(this.#terms.length, terms, shown);
    const inOrder = this.#terms.toSorted((a, b) => a.from - b.from);
    for (const [index, term] of inOrder.slice(1).entries()) {
      const last = inOrder[index] as Term;
      assert.ok(last.until <= term.from && last.fence < term.fence, shown);
    }
  }
}

/** How long a process may take for each step, in milliseconds. On a busy machine, it starts slowly. */
const patience = 60_000;

const file = new URL('./workers/leader.ts', import.meta.url);

/** Starts a process that wants to lead. It is killed when the test ends, in whatever way. */
export function startLeader(test: TestContext, reign: Reign, ...args: string[]) {
  const child = startWorker(file, ...args);
  test.after(() => child.kill('SIGKILL'));
  const count = { refused: 0, begins: 0, leads: 0, ends: 0 };
  const fences = new Set<number>();
  let mostBodies = 0;
  child.on('message', (told: Told) => {
    count[told.event] += 1;
    if (told.event === 'leads') reign.note(told.fence, told.at);
    if (told.event === 'leads') fences.add(told.fence);
    if (told.event === 'begins') mostBodies = Math.max(mostBodies, told.bodies);
  });
  return {
    child,
    /** Resolves once the process has been refused, and waits. */
    waits: () => eventually('the process waits to lead', () => count.refused > 0, patience),
    /** Resolves once the process leads for the nth time. */
    leads: (nth = 1) => eventually(`term ${nth} begins`, () => fences.size >= nth, patience),
    /** Resolves once its first body has ended. */
    ends: () => eventually('the first body has ended', () => count.ends > 0, patience),
    /** Tells the process to return from its body, and to exit. */
    async stop(): Promise<void> {
      child.send('stop');
      assert.equal(await ended(child), 0);
      assert.equal(mostBodies, 1, 'a process never runs two bodies at once');
    },
  };
}
