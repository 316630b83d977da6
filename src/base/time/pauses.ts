/** The pauses between retries. */

/**
 * Exponential backoff with jitter, in milliseconds: from `first`, each twice as long as the one before, up to
 * `longest`.
 */
export function* growingPauses(first: number, longest: number): Generator<number, never> {
  for (let ms = Math.min(first, longest); ; ms = Math.min(2 * ms, longest)) yield spread(ms);
}

/** Jitter: subtracts up to a quarter at random, so that processes that failed together do not all retry together. */
export function spread(ms: number): number {
  return ms * (0.75 + Math.random() / 4);
}
