/**
 * Looks for several servers behind one address: one connection holds a lock, and new ones ask for it in turn. It does
 * not compare the ids of the servers, since a sound proxy may show a new one each time.
 *
 * A store from `openStore` is itself the holder, which also shows that its address has moved to another server. A
 * store over the application's client takes no part: a subclass or a `select()` may put its locks elsewhere.
 */
import type { Duplicate } from '../stores/shared/server-access.js';
import { briefly, type Finding, finding } from './findings.js';
import { findingForRefusal } from './refusals.js';
import { isReplica } from './servers/index.js';
import type { Reading } from './servers/reading.js';
import { type Check, Subject } from './subject.js';
import { tooSlow } from './trial.js';
import { claimAt, TrialLock } from './trial-lock.js';

/** How many new connections ask for the lock. If each reaches one of two servers at random, 3 % of checks miss one. */
const challengers = 5;

type Open = () => Duplicate | Promise<Duplicate>;

export async function tryConnections(subject: Subject, reading: Reading): Promise<Finding[]> {
  const open = subject.opened?.duplicate ?? reading.duplicate;
  if (!open)
    return [unknown('it cannot duplicate this client', 'Run dlock --check with the same address.')];
  const { check, unwrapped } = subject;
  const hold = (holder: Subject) => holdAgainstOthers(holder, open);
  try {
    return await (unwrapped
      ? hold(new Subject(check, unwrapped))
      : withDuplicate(check, open, hold));
  } catch (error) {
    return [unknown(`a further connection failed: ${briefly(error)}`)];
  }
}

async function holdAgainstOthers(holder: Subject, open: Open): Promise<Finding[]> {
  const lock = new TrialLock(holder.check, [holder]);
  try {
    await holder.connect();
    if (!(await lock.acquire(claimAt(holder)))) return [unknown('a free lock was refused')];
    for (let count = 0; count < challengers; count++) {
      const found = await withDuplicate(holder.check, open, (challenger) =>
        challenge(lock, challenger),
      );
      if (found) return [found];
    }
    return [];
  } finally {
    await lock.end();
  }
}

async function challenge(lock: TrialLock, challenger: Subject): Promise<Finding | undefined> {
  // A replica that accepts writes has a copy of the holder's lock, and so would refuse it.
  if (await isReplica(await challenger.connect(), challenger)) return reachesReplica();
  const claim = claimAt(challenger);
  try {
    if (!(await lock.acquire(claim))) return undefined;
  } catch (error) {
    const code = findingForRefusal(error)?.code;
    if (code === 'table-missing') return severalServers('did not find the table of the locks');
    if (code === 'replica') return reachesReplica();
    throw error;
  }
  await lock.release(claim).catch(() => {});
  return lock.isStale ? tooSlow() : severalServers('got a lock that another one held');
}

async function withDuplicate<T>(
  check: Check,
  open: Open,
  work: (subject: Subject) => Promise<T>,
): Promise<T> {
  check.signal.throwIfAborted();
  const duplicate = await open();
  const subject = new Subject(check, duplicate, duplicate);
  return work(subject).finally(() => subject.close());
}

function severalServers(evidence: string): Finding {
  return finding(
    'several-servers',
    `A new connection ${evidence}, so the address leads to several servers, or has moved. Connect to one server, or name each in a quorum.`,
  );
}

function reachesReplica(): Finding {
  return finding(
    'replica',
    'Some connections to this address reach a replica, which refuses locks or grants them a second time. Use an address that leads only to the primary.',
  );
}

function unknown(
  reason: string,
  remedy = 'If this comes again, make sure yourself that it leads to one.',
): Finding {
  return finding(
    'one-connection',
    `The check cannot see whether the address leads to several servers (${reason}). ${remedy}`,
  );
}
