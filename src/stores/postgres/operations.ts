/** The operations on the table of the locks, and what the store must know to send each of them. */
import { booleanColumn, type Row } from './answers.js';
import { batchForm, type Form, isPlainTable } from './batch-form.js';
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

/** Returns the text of a statement on this table. */
export type Statement = (table: string) => string;

export interface Operation {
  readonly single: Statement;
  /** For requests on different locks. If it is there, the first value of a request is the key of its lock. */
  readonly batch?: Statement;
  /** For several requests on one lock, whose tokens must differ. Absent if they cannot be in one batch. */
  readonly grouped?: { readonly batch: Statement; readonly tokenIndex: number };
  /** Whether the statement is part of an attempt, which the core's admission counts. */
  readonly isAttempt?: boolean;
  readonly isRenewal?: boolean;
  /** Whether a row says that a lease has begun or was lengthened. Absent if the statement cannot do that. */
  readonly isGrant?: (row: Row, values: readonly string[]) => boolean;
}

/**
 * All statements of an attempt, a renewal, a release or a watch have a batch. One without would get a hundred requests at
 * once, right after the batch that leads to it, and these would fill the pool's queue.
 */
const inBothForms = (statement: (table: string, form?: Form) => string, locksRows = true) => ({
  single: statement,
  batch: (table: string) => statement(table, batchForm(table, locksRows)),
});

const queuedAttempt = {
  ...inBothForms(acquireQueued),
  isAttempt: true,
  isGrant: (row: Row) => booleanColumn(row.granted),
};
const extension = {
  ...inBothForms(extend),
  isRenewal: true,
  isGrant: (row: Row) => booleanColumn(row.ours),
};

export const operations = {
  acquire: {
    ...inBothForms(acquire),
    isAttempt: true,
    isGrant: (row, [_key, _name, token]) => row.token === token,
  },
  acquireQueued: queuedAttempt,
  acquireShared: { ...queuedAttempt, grouped: { batch: acquireSharedBatch, tokenIndex: 2 } },
  readPlace: { ...inBothForms(readPlace, false), isAttempt: true },
  relay: { ...inBothForms(relay), isAttempt: true, isGrant: () => true },
  extend: extension,
  extendShared: { ...extension, grouped: { batch: extendSharedBatch, tokenIndex: 1 } },
  release: inBothForms(release),
  releaseQueued: inBothForms(releaseQueued),
  releaseShared: {
    ...inBothForms(releaseShared),
    grouped: { batch: releaseSharedBatch, tokenIndex: 1 },
  },
  watch: inBothForms(watch),
  findLocker: { single: findLocker },
  isPlainTable: { single: isPlainTable },
  notify: { single: notify },
  sweep: { single: sweep },
} satisfies Record<string, Operation>;

export type OperationName = keyof typeof operations;
