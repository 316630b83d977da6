/** Fetches credentials anew when DynamoDB refuses them. The SDK keeps a key without an expiry for ever. */
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import type { DynamoClient } from '../../stores/dynamodb/index.js';

export type SigningClient = DynamoClient & {
  readonly config: { credentials(options: { forceRefresh: boolean }): Promise<unknown> };
};

/** The errors for a key that has been rotated or revoked. */
const refusals = /^(UnrecognizedClient|InvalidSignature|ExpiredToken|AccessDenied)/;

/** For how many milliseconds all refused requests share one fetch. */
const sharedFor = 2_000;

/**
 * Makes the client fetch its credentials again after a refusal. The SDK keeps the old credentials if the fetch fails.
 *
 * @param timeLimit for how many milliseconds a refused request waits for the fetch, so that its repetition succeeds.
 */
export function refreshAfterRefusal(client: SigningClient, timeLimit: number): void {
  let last: { readonly ended: Promise<unknown>; readonly at: number } | undefined;
  const refresh = () => {
    if (!last || clock.monotonic() >= last.at + sharedFor) {
      const fetched = client.config.credentials({ forceRefresh: true });
      const ended = within(timeLimit, 'no credentials', fetched, 'idle').catch(() => {});
      last = { ended, at: clock.monotonic() };
    }
    return last.ended;
  };
  const middleware = (next: (request: unknown) => Promise<unknown>) => (request: unknown) =>
    next(request).catch(async (error) => {
      if (refusals.test(Object(error).name)) await refresh();
      throw error;
    });
  client.middlewareStack.add(middleware as never, { step: 'initialize' } as never);
}
