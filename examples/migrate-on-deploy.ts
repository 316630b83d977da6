/**
 * Migrates the database at start-up, although all instances start at the same time. One instance applies the migrations.
 * The others wait, and then find nothing left to do. docs/recipes.md#migrate-at-start-up says when the database's own
 * lock is the better choice.
 */
import { type Duration, locked } from 'dlock-js';
import { openStore } from 'dlock-js/open';

/** Runs your migration tool, which skips the migrations that it has applied before. Must stop when `signal` aborts. */
export type ApplyPending = (signal: AbortSignal) => Promise<void>;

/** If this rejects, the instance must not start. */
export async function migrate(
  url: string,
  applyPending: ApplyPending,
  wait: Duration = '10m',
): Promise<void> {
  await using store = await openStore(url);
  const { ran } = await locked(store, 'migrations', ({ signal }) => applyPending(signal), {
    wait,
    // The database may still be starting. A wrong password then causes warnings until the wait ends.
    waitForStore: true,
  });
  if (!ran) throw new Error('Another instance is still migrating');
}
