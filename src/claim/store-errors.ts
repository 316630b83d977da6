/** Builds the errors for requests that failed or got no answer. */

import { lockNamed, partsOf } from '../base/arguments/names.js';
import { refusedLoginFirst } from '../base/errors/connection-errors.js';
import { type Operation, reasonOf, StoreError } from '../base/errors/errors.js';
import { escapedMessage } from '../base/errors/escaped.js';
import { textWithoutSecrets, withoutSecrets } from '../base/errors/hidden-secrets.js';
import { publish, type Subject } from '../base/events.js';
import { NotSent } from '../session/load/admission.js';
import type { LockStore } from '../store.js';

export function noAnswer(store: LockStore, timeout: number): Error {
  const known = obstacleOf(store);
  const why = known ? textWithoutSecrets(`; ${known}`) : '';
  return new Error(`no answer within ${Math.ceil(timeout)} ms${why}`);
}

/**
 * Why there was no answer, if the store knows. An error of the store's getters is ignored, since the caller must still
 * hear that there was no answer.
 */
function obstacleOf(store: LockStore): string | undefined {
  try {
    const { connected, obstacle } = store;
    if (connected !== false) return obstacle;
    return `the client is not connected${obstacle ? `; ${obstacle}` : ''}`;
  } catch {
    return undefined;
  }
}

/** The error for a failed request. Also publishes it as an event. */
export function reportStoreError(
  subject: Subject,
  operation: Operation,
  cause: unknown,
): StoreError {
  // The search for secrets is too costly for an overload, in which most requests are not sent.
  const reason = cause instanceof NotSent ? cause : withoutSecrets(cause, { token: subject.token });
  const error = storeErrorOf(subject.name, operation, reason);
  publish('store-error', subject, () => ({ operation, error }));
  return error;
}

/** The error for a failed request. */
export function storeErrorOf(name: string, operation: Operation, cause: unknown): StoreError {
  const reason = escapedMessage(refusedLoginFirst(reasonOf(cause)));
  const message = `The store failed to ${operation} ${lockNamed(name)}: ${reason}`;
  return new StoreError(message, { cause, lock: partsOf(name).lock, operation });
}

/** The cause for a grant that came too late. It quotes the ttl, for callers who gave seconds by mistake. */
export function tooLate(ttl: number): Error {
  return new Error(`the answer came only after its ttl of ${ttl} milliseconds`);
}
