/**
 * Transfers money between two accounts that no transaction can span, because each is a separate document of a remote
 * service. Each transfer holds the locks of both accounts. Two transfers between the same accounts run one after the
 * other, without a deadlock even if they go in opposite directions. Transfers of other accounts run in parallel.
 */
import { acquireAll, type LockStore } from 'dlock-js';

/** `read` must reject an unknown account, and `write` a fence that is smaller than the last one for that account. */
export interface Accounts {
  read(account: string): Promise<number>;
  write(account: string, balance: number, fence: number | undefined): Promise<void>;
}

/**
 * Transfers `amount` cents. The transfer is half done if the second write fails, or if the process dies or loses a lock
 * between the two writes. To repair that, keep a journal. If `write` can fail after it has written, as in a timeout,
 * even an error of the first write can mean that money has moved.
 */
export async function transfer(
  store: LockStore,
  accounts: Accounts,
  { from, to, amount }: { from: string; to: string; amount: number },
): Promise<void> {
  if (!Number.isSafeInteger(amount) || amount <= 0)
    throw new RangeError('The amount must be a positive number of cents');
  const lockOf = (account: string) => `account ${account}`;
  await using leases = await acquireAll(store, [lockOf(from), lockOf(to)], { wait: 10_000 });
  const add = async (account: string, change: number) => {
    const balance = (await accounts.read(account)) + change;
    if (balance < 0) throw new RangeError(`There is not enough in account ${account}`);
    // Throws if either of the two locks is lost, so that neither account is written any more.
    leases.assertHeld();
    await accounts.write(account, balance, leases.of(lockOf(account)).fence);
  };
  // If the receiver is unknown, this fails before any money is taken.
  await accounts.read(to);
  await add(from, -amount);
  await add(to, amount).catch((cause) => {
    const half = `${amount} cents have left account ${from}, but may not have reached account ${to}`;
    throw new Error(`${half}. Do not repeat the transfer`, { cause });
  });
}
