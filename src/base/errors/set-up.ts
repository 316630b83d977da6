/** Marks the errors by which a store refuses an unsafe set-up. Their messages name the cause and the remedy. */

/** The value of `StoreError.refusal`, and the code under which `checkStore` reports the refusal. */
export type SetUpFault =
  | 'eviction'
  | 'locks-fail'
  | 'no-compare-and-swap'
  | 'several-servers'
  | 'table-definition'
  | 'table-missing'
  | 'uncommitted';

/** All copies of this package share the symbol. */
const mark = Symbol.for('dlock-js.refused');

/** @param mayHaveWritten true if the request may have written something before the store noticed the fault. */
export function refusedSetUp(fault: SetUpFault, error: Error, mayHaveWritten = false): Error {
  return Object.defineProperty(error, mark, {
    value: { fault, mayHaveWritten },
    configurable: true,
  });
}

/** Rethrows the error of a request's later step. If that is a refusal, the earlier steps may have written something. */
export function throwAfterWrite(error: unknown): never {
  const fault = faultOf(error);
  throw fault ? refusedSetUp(fault, error as Error, true) : error;
}

export function faultOf(error: unknown): SetUpFault | undefined {
  return Object(error)[mark]?.fault;
}

/** Whether the store has refused the request before it could change anything. */
export function hadNoEffect(error: unknown): boolean {
  return Object(error)[mark]?.mayHaveWritten === false;
}

/** Whether the store has refused the request although it may have written something. */
export function isRefusedAfterWrite(error: unknown): boolean {
  return Object(error)[mark]?.mayHaveWritten === true;
}
