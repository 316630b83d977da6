/** Marks the errors by which a store refuses an unsafe set-up. Their messages name the cause and the remedy. */

/** The code under which `checkStore` reports the refusal. */
export type SetUpFault =
  'eviction' | 'locks-fail' | 'table-definition' | 'table-missing' | 'uncommitted';

/** All copies of this package share the symbol. */
const mark = Symbol.for('dlock-js.refused');

/** @param mayHaveWritten true if the request may have written something before the store noticed the fault. */
export function refusedSetUp(fault: SetUpFault, error: Error, mayHaveWritten = false): Error {
  return Object.defineProperty(error, mark, { value: { fault, mayHaveWritten } });
}

export function faultOf(error: unknown): SetUpFault | undefined {
  return Object(error)[mark]?.fault;
}

/** Whether the store has refused the request before it could change anything. */
export function hadNoEffect(error: unknown): boolean {
  return Object(error)[mark]?.mayHaveWritten === false;
}
