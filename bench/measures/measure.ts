/** The shape that all measures share. */
import { randomInt } from 'node:crypto';
import type { Addresses, Session } from '../contestants/contestant.js';
import type { Table } from '../table.js';

export interface Measure {
  run(bench: Bench): Promise<readonly Table[]>;
  /** What its worker processes can be asked to do; answers travel between processes. */
  readonly tasks?: { readonly [task: string]: Task };
}

// biome-ignore lint/suspicious/noExplicitAny: each task has parameters of its own
export type Task = (session: Session, parameters: any) => Promise<unknown>;

/** What a measure is given. */
export interface Bench {
  readonly addresses: Addresses;
  /** Says what is going on, on stderr. */
  progress(text: string): void;
}

/** The cells of a contestant that could not be measured. The others go on. */
export function failed(error: Error): string[] {
  return [error.message.split('\n')[0] ?? ''];
}

/** The items in their order, `size` at a time. */
export function inGroups<T>(items: readonly T[], size: number): T[][] {
  const length = Math.ceil(items.length / size);
  return Array.from({ length }, (_, index) => items.slice(index * size, (index + 1) * size));
}

/**
 * Calls back for each item in each round, in a new random order. In a fixed order, an item would mostly follow the same
 * other one, and pay for the work that this has left to the server.
 */
export async function interleave<T>(
  items: readonly T[],
  rounds: number,
  run: (item: T, round: number) => Promise<void>,
): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const left = [...items];
    while (left.length > 0) await run(left.splice(randomInt(left.length), 1)[0] as T, round);
  }
}
