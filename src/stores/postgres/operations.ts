/** The operations on the table of the locks, and what the store must know to send each of them. */
import { booleanColumn, type Row } from './answers.js';
import { type BatchOptions, batchForm, type Form } from './batch-form.js';
import { acquireQueued, readPlace, releaseQueued } from './queue-statements.js';
import { acquireSharedBatch, extendSharedBatch, releaseSharedBatch } from './shared-batches.js';
import {
  acquire,
  extend,
  findLocker,
  notify,
  relay,
  release,
  releaseShared,
  sweep,
  watch,
} from './statements.js';

export interface Operation {
  readonly single: (table: string) => string;
  /** Absent if requests are always sent alone. If it is there, the first value of a request is the key of its lock. */
  readonly batch?: (table: string) => string;
  /** Requests with the same id cannot be in one batch. Default: the key of the lock. */
  readonly idOf?: (values: readonly string[]) => string;
  /** Whether the statement is part of an attempt, which the core's admission counts. */
  readonly isAttempt?: boolean;
  /** Whether a row says that a lease has begun or was lengthened. Absent if the statement cannot do that. */
  readonly isGrant?: (row: Row, values: readonly string[]) => boolean;
}

/**
 * Every statement on a lock has a batch. One without would get a hundred requests at once, right after the batch that
 * leads to it, and these would fill the pool's queue.
 */
const inBothForms = (
  statement: (table: string, form?: Form) => string,
  options?: BatchOptions,
) => ({
  single: statement,
  batch: (table: string) => statement(table, batchForm(table, options)),
});

const keyAndToken = ([key, token]: readonly string[]) => `${key}${token}`;
const isGranted = (row: Row) => booleanColumn(row.granted);
const isOurs = (row: Row) => booleanColumn(row.ours);

export const operations = {
  acquire: {
    ...inBothForms(acquire),
    isAttempt: true,
    isGrant: (row, [_key, _name, token]) => row.token === token,
  },
  acquireQueued: { ...inBothForms(acquireQueued), isAttempt: true, isGrant: isGranted },
  acquireShared: {
    single: acquireQueued,
    batch: acquireSharedBatch,
    idOf: ([key, _name, token]) => `${key}${token}`,
    isAttempt: true,
    isGrant: isGranted,
  },
  readPlace: { ...inBothForms(readPlace, { skipsIf: 'false' }), isAttempt: true },
  relay: { ...inBothForms(relay), isAttempt: true, isGrant: () => true },
  extend: { ...inBothForms(extend), isGrant: isOurs },
  extendShared: { single: extend, batch: extendSharedBatch, idOf: keyAndToken, isGrant: isOurs },
  release: inBothForms(release),
  releaseQueued: inBothForms(releaseQueued),
  releaseShared: { single: releaseShared, batch: releaseSharedBatch, idOf: keyAndToken },
  watch: inBothForms(watch),
  findLocker: { single: findLocker },
  notify: { single: notify },
  sweep: { single: sweep },
} satisfies Record<string, Operation>;

export type OperationName = keyof typeof operations;
