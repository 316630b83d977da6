/** Checks the answers of a store, so that an invalid one fails its request. */
import type { Attempt } from '../store.js';

/** The store says that somebody else holds the lock. */
export type Refusal = Extract<Attempt, { granted: false }>;

/** Returns a copy, in which each field has been read once. */
export function checkedAttempt(answer: Attempt): Attempt {
  if (answer.granted) {
    const { granted, fence } = answer;
    const isFence = fence === undefined || typeof fence === 'number';
    return { granted: expected(granted, answer, isFence), fence };
  }
  const { granted, retryAfter, placeFor, ahead, holder, dlockIsSkipped } = answer;
  expected(granted, answer, [retryAfter, placeFor, ahead].every(isAmount));
  return { granted, retryAfter, placeFor, ahead, holder, dlockIsSkipped };
}

export function checkedBoolean(answer: boolean): boolean {
  return expected(answer, answer);
}

/** Also rejects if `send` throws. */
export async function booleanFrom(send: () => Promise<boolean>): Promise<boolean> {
  return checkedBoolean(await send());
}

function isAmount(value: unknown): boolean {
  return value === undefined || (typeof value === 'number' && value >= 0);
}

/** Returns `decision`. Throws if it is not a boolean, or if the details of the store's `answer` are invalid. */
function expected<T>(decision: T, answer: unknown, areDetailsValid = true): T {
  if (typeof decision === 'boolean' && areDetailsValid) return decision;
  // A fence may be a bigint, which JSON cannot show.
  const shown = JSON.stringify(answer, (_, part) => (typeof part === 'bigint' ? `${part}n` : part));
  throw new TypeError(`unexpected answer ${shown}`);
}
