/**
 * A Next.js route handler, `app/api/report/route.ts`, that rebuilds a report on one server at a time. The store is kept on
 * `globalThis`, so that other routes, `instrumentation.js` and each reload of this file use the same one.
 */
import { locked, StoreError } from 'dlock-js';
import { type OpenedStore, openStore } from 'dlock-js/open';

// Dlock needs TCP or files, which the edge runtime does not have.
export const runtime = 'nodejs';

const kept = globalThis as typeof globalThis & { lockStore?: Promise<OpenedStore> };

/** Opens the store at the first request, because `next build` also loads this file, perhaps without `DLOCK_STORE`. */
function lockStore(): Promise<OpenedStore> {
  kept.lockStore ??= openStore(process.env.DLOCK_STORE);
  return kept.lockStore;
}

export async function POST(request: Request): Promise<Response> {
  try {
    const outcome = await locked(await lockStore(), 'report', ({ signal }) =>
      // `request.signal` aborts when the client disconnects.
      buildReport(AbortSignal.any([signal, request.signal])),
    );
    if (outcome.ran) return Response.json(outcome.value);
    return Response.json({ error: 'The report is being built' }, { status: 409 });
  } catch (error) {
    // Next.js logs other errors, and answers with 500.
    if (!(error instanceof StoreError)) throw error;
    console.error(error);
    return Response.json({ error: 'Try again later' }, { status: 503 });
  }
}

/** A placeholder for the real work, which must stop when `signal` aborts. */
async function buildReport(signal: AbortSignal): Promise<{ rows: number }> {
  const rows = await countRows();
  signal.throwIfAborted();
  return { rows };
}

/** A placeholder for a query. */
async function countRows(): Promise<number> {
  return 42;
}
