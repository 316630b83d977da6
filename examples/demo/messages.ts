/** The messages between the demo and its servers, and the clock that all of them share. */
import { setTimeout as sleep } from 'node:timers/promises';

/** How long the lock stays taken if its holder dies, in milliseconds. */
export const ttl = 4_000;

/** A server's report of what has just happened. */
export type Report = { readonly at: number } & Happening;

export type Happening =
  | { readonly type: 'ready' | 'refused' | 'done' | 'asleep' }
  | { readonly type: 'granted'; readonly fence?: number | undefined }
  | { readonly type: 'failed'; readonly message: string };

/**
 * The machine's monotonic clock, in milliseconds. All processes read the same clock, so overlapping imports are noticed
 * even if a message arrives late.
 */
export function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Never resolves early, unlike a timer, which counts in whole milliseconds. */
export async function sleepUntil(moment: number): Promise<void> {
  while (now() < moment) await sleep(Math.ceil(moment - now()));
}
