/** Takes a lock through a URL. */
import assert from 'node:assert/strict';
import { locked } from 'dlock-js';
import { type OpenStoreOptions, openStore } from 'dlock-js/open';
import { within } from '../../../src/base/time/time-limit.js';

export const ran = /^ran$/;

/** Resolves to `ran`, or to the error as text. */
export async function attempt(url: string, options?: OpenStoreOptions): Promise<string> {
  try {
    await using store = await openStore(url, options);
    // Unlike a failed attempt, this leaves no background work that `close` would wait for.
    await within(120_000, 'no answer', store.release('job', 'nobody'));
    return (await locked(store, 'job', () => {})).ran ? 'ran' : 'held';
  } catch (error) {
    return String(error);
  }
}

type Case = readonly [parameters: string, outcome: RegExp, variables?: Record<string, string>];

export async function assertEach(url: string, cases: readonly Case[]): Promise<void> {
  const { env } = process;
  for (const [parameters, expected, variables = {}] of cases) {
    process.env = { ...env, ...variables };
    const outcome = await attempt(`${url}?${parameters}`);
    process.env = env;
    assert.match(outcome, expected, `${url}?${parameters} ${Object.keys(variables)}: ${outcome}`);
  }
}
