/** Removes the rows of locks that nobody has used for a day. */
import { randomBytes } from 'node:crypto';
import type { Query } from '../../store.js';
import { valuesOf } from './results.js';
import { type Statements, sampleSize } from './statements.js';

/**
 * Removes a batch. Ids are hashes, so the neighbours of a random id are a random sample. The search for stale rows
 * takes no locks on them, so that it blocks nobody.
 *
 * @returns the share of stale rows in the sample.
 */
export async function removeStale(query: Query, statements: Statements): Promise<number> {
  const stale = statements.findStale(randomBytes(32).toString('hex'));
  const ids = valuesOf(await query(stale.text, stale.values));
  if (ids.length === 0) return 0;
  const removal = statements.removeStale(ids);
  await query(removal.text, removal.values);
  return ids.length / sampleSize;
}
