/** Removes the rows of locks that nobody has used for a day. */
import type { Query } from '../../store.js';
import { batch } from '../shared/sweep.js';
import { valuesOf } from './results.js';
import type { Statements } from './statements.js';

/**
 * Removes a batch. The search for stale rows takes no locks on them, so that it blocks nobody.
 *
 * @returns whether there may be more stale rows.
 */
export async function removeStale(query: Query, statements: Statements): Promise<boolean> {
  const stale = statements.findStale();
  const ids = valuesOf(await query(stale.text, stale.values));
  if (ids.length === 0) return false;
  const removal = statements.removeStale(ids);
  await query(removal.text, removal.values);
  return ids.length === batch;
}
