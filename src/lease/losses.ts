/** The errors for leases that are no longer held. */

import { lockNamed, partsOf } from '../base/arguments/names.js';
import { LeaseLostError, type LossReason } from '../base/errors/errors.js';

function lossOf(name: string, why: string, reason?: LossReason, cause?: unknown): LeaseLostError {
  const message = `The lease on ${lockNamed(name)} is lost: ${why}`;
  const { lock } = partsOf(name);
  return new LeaseLostError(message, { lock, reason, ...(cause ? { cause } : {}) });
}

/** @param cause why the last renewal failed, if it did. */
export function expired(name: string, ttl: number, cause: unknown): LeaseLostError {
  return lossOf(name, `its time ran out, after a ttl of ${ttl} milliseconds`, 'expired', cause);
}

export function heldTooLong(name: string, maxHold: number): LeaseLostError {
  return lossOf(name, `it was held for its maxHold of ${maxHold} milliseconds`, 'max-hold');
}

/** The store says that the token does not hold the lock. */
export function notOurs(name: string): LeaseLostError {
  return lossOf(name, 'the store says that it is not ours', 'not-ours');
}

export function givenAway(name: string): LeaseLostError {
  return lossOf(name, 'it was released or handed over');
}
