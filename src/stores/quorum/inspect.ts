/** Reads and breaks the locks of a quorum, for the command: it asks all members, and combines their answers. */

import { reasonOf } from '../../base/errors/errors.js';
import { within } from '../../base/time/time-limit.js';
import { doneToken } from '../../base/token-format.js';
import {
  foreignKey,
  type Holder,
  hashOf,
  type Inspector,
  type LockStatus,
  pagesWithin,
} from '../shared/inspect.js';

/** How long a member may take to answer, in milliseconds. */
const answerTime = 3_000;
/** How many locks a list reads at once. An SQL store has two connections, and must answer for all of them in time. */
const readsAtOnce = 16;

/** @param members the inspector of each store, which rejects if it cannot connect. */
export function inspectQuorum(members: readonly Promise<Inspector>[]): Inspector {
  const majority = Math.floor(members.length / 2) + 1;
  const notes = new Set<string>();
  const gaps = new Set<string>();
  /** A member that has failed once is not asked again. */
  const inspectors = new Map(members.entries());
  void Promise.allSettled(members); // a failure is reported with the first request

  /** Asks all members that have not failed. Rejects unless a majority answers. */
  async function ask<T>(request: (member: Inspector) => Promise<T>): Promise<T[]> {
    const answers: T[] = [];
    const asked = [...inspectors].map(async ([index, opened]) => {
      try {
        answers.push(await within(answerTime, 'no answer', opened.then(request)));
        for (const note of (await opened).notes ?? []) notes.add(`store ${index + 1}: ${note}`);
      } catch (error) {
        inspectors.delete(index);
        notes.add(`store ${index + 1} of the quorum has failed: ${reasonOf(error)}`);
      }
    });
    await Promise.all(asked);
    if (answers.length < majority)
      throw new Error(`no majority has answered: ${[...notes].join('; ')}`);
    return answers;
  }

  /**
   * A token counts as a holder if it may have a majority, together with the members that have failed. The other tokens
   * count, too, if their votes leave no majority free: then no caller can get the lock, although none holds it.
   */
  function combine(name: string, views: readonly LockStatus[]): LockStatus {
    const byToken = new Map<string, Holder[]>();
    for (const holder of views.flatMap(({ holders }) => holders)) {
      byToken.set(hashOf(holder), [...(byToken.get(hashOf(holder)) ?? []), holder]);
    }
    const minVotes = majority - (members.length - views.length);
    const mayHaveMajority = (holder: Holder) =>
      Number(byToken.get(hashOf(holder))?.length) >= minVotes;
    const usable = views.filter((view) => !view.isForeign && view.holders.every(mayHaveMajority));
    const isBlocked = usable.length < majority;
    if (isBlocked && byToken.size === 0) return foreignKey(name);
    const holders = [...byToken.values()]
      .filter(({ length }) => isBlocked || length >= minVotes)
      .map(holderWith);
    return { name, holders, waiting: undefined };
  }

  const read = async (name: string) => combine(name, await ask((member) => member.read(name)));

  /**
   * The names that any member lists. A lock that is held has the votes of a majority, so the lists of another majority
   * are enough to find it.
   */
  async function* names(start: string): AsyncGenerator<string[]> {
    let [lists, wholeLists] = [0, 0];
    for (const [index, opened] of inspectors) {
      try {
        const member = await within(answerTime, 'no answer', opened);
        const lacks = new Set<string>();
        for await (const page of pagesWithin(answerTime, member.list(start))) {
          yield takenNames(page, start, lacks);
        }
        const reasons = [...lacks, ...(member.gaps ?? [])];
        for (const reason of reasons) notes.add(`store ${index + 1}: ${reason}`);
        lists++;
        if (reasons.length === 0) wholeLists++;
      } catch (error) {
        notes.add(`store ${index + 1} of the quorum cannot list: ${reasonOf(error)}`);
        yield [];
      }
    }
    checkLists(lists, wholeLists);
  }

  /** Throws unless a majority of the members has listed its locks. Records a gap if too few lists are complete. */
  function checkLists(lists: number, wholeLists: number): void {
    if (lists < majority)
      throw new Error(`no majority can list its locks: ${[...notes].join('; ')}`);
    if (wholeLists < majority)
      gaps.add('no majority can name all its locks, so some may be missing');
  }

  return {
    notes,
    gaps,
    read,
    async *list(start) {
      // Fails without a majority, so that an outage does not look like an empty list.
      await ask((member) => member.read('any lock'));
      const seen = new Set<string>();
      for await (const page of names(start)) {
        const fresh = page.filter((name) => !seen.has(name) && seen.add(name));
        do yield await Promise.all(fresh.splice(0, readsAtOnce).map(read));
        while (fresh.length > 0);
      }
    },
    async replace(name, holder, token) {
      // One replacement is enough: a majority has answered, and the holder no longer has the lock at any of them.
      return (await ask((member) => member.replace(name, holder, token))).includes(true);
    },
  };
}

/** Returns the names of a page's locks that are not free. If a name is unknown, adds the reason to `lacks`. */
function takenNames(page: readonly LockStatus[], start: string, lacks: Set<string>): string[] {
  const taken = page.filter(({ holders, isForeign }) => holders.length > 0 || isForeign);
  if (taken.some((lock) => lock.isNameInexact && mayBeListed(lock, start)))
    lacks.add('it has only a hash or a part of some names');
  return taken.filter(({ isNameInexact }) => !isNameInexact).map(({ name }) => name);
}

/** Whether a lock with an unknown name could belong in the list. Without a prefix, finished periods are left out. */
function mayBeListed({ holders }: LockStatus, start: string): boolean {
  return start !== '' || holders.some(({ token }) => token !== doneToken);
}

/** Combines what several members report about the same token into one holder. */
function holderWith(votes: readonly Holder[]): Holder {
  const longest = (field: 'heldFor' | 'expiresIn') => {
    const times = votes.flatMap((vote) => vote[field] ?? []);
    return times.length > 0 ? Math.max(...times) : undefined;
  };
  return {
    // MySQL has only the hash of the token.
    ...(votes.find(({ token }) => token.length < 64) ?? (votes[0] as Holder)),
    owner: votes.find(({ owner }) => owner)?.owner,
    fence: undefined,
    heldFor: longest('heldFor'),
    expiresIn: longest('expiresIn'),
  };
}
