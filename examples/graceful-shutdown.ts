/**
 * A worker that shuts down cleanly on SIGTERM: it stops its work, releases its leases, and exits. Run it with
 * `npx tsx examples/graceful-shutdown.ts`, and press Ctrl-C.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Lease, type LockStore, locked, settled } from 'dlock-js';
import { FileStore } from 'dlock-js/file';

/** Aborts when the process receives SIGTERM or SIGINT. */
function shutdownSignal(): AbortSignal {
  const shutdown = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    // `once`, so that a second Ctrl-C ends the process immediately.
    process.once(signal, () => shutdown.abort(new Error(`Ended by ${signal}`)));
  }
  return shutdown.signal;
}

/** Repeats a piece of work, each time under a new lease, until `shutdown` aborts. */
async function work(store: LockStore, name: string, shutdown: AbortSignal): Promise<void> {
  const body = async (lease: Lease) => {
    console.log(`${name}: working`);
    await doWork(AbortSignal.any([lease.signal, shutdown]));
  };
  for (;;) {
    try {
      // The option `signal` ends the wait for the lock. It does not stop the body, so the body gets the signal as well.
      await locked(store, name, body, { wait: Infinity, signal: shutdown });
    } catch (error) {
      // Stopped work may reject with the reason of the signal or with an AbortError.
      if (shutdown.aborted) return console.log(`${name}: stopped by ${error}`);
      // The store or the work has failed. Throwing would end the process in the middle of its other work.
      console.error(error);
      await sleep(1_000);
    }
  }
}

/** A placeholder for the real work, which must end soon after `signal` aborts. */
async function doWork(signal: AbortSignal): Promise<void> {
  await sleep(60_000, undefined, { signal });
}

async function main(): Promise<void> {
  const store = new FileStore(process.argv[2] ?? 'locks');
  const shutdown = shutdownSignal();
  await Promise.all(['invoices', 'reports'].map((name) => work(store, name, shutdown)));
  // All work has ended, and its leases are released. A request for a lock may still be in flight. `settled` waits until
  // Dlock has released that lock too.
  await settled(store, { wait: 2_000 });
  // Now close the client of the store, if it has one.
  console.log('bye');
}

main();
