/** The error of `recordIn` outside a transaction. */
export function noTransaction(remedy: string): TypeError {
  return new TypeError(
    `recordIn must run in the open transaction that writes the results, or the period would stay done after a rollback: ${remedy}`,
  );
}

/** The remedy on PostgreSQL and MySQL. */
export const useTheTransaction =
  'call it after the transaction has begun, with a function that uses that transaction instead of the pool';
