/** Reads and breaks the locks of a quorum, for the command: it asks all members, and combines their answers. */
import { reasonOf } from '../../base/errors.js';
import { within } from '../../base/time-limit.js';
import {
  type Holder,
  hashOf,
  type Inspector,
  type LockStatus,
  pagesWithin,
} from '../shared/inspect.js';

/** How long a member may take to answer, in milliseconds. */
const answerTime = 3_000;

/** @param members each rejects if it cannot connect. */
export function inspectQuorum(members: readonly Promise<Inspector>[]): Inspector {
  const majority = Math.floor(members.length / 2) + 1;
  const notes = new Set<string>();
  /** A member that has failed once is not asked again. */
  const inspectors = new Map(members.entries());
  void Promise.allSettled(members); // a failure is reported with the first request

  /** Resolves to the answers of a majority at least. */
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

  /** A token counts as a holder if it may have a majority, together with the members that have failed. */
  function combine(name: string, views: readonly LockStatus[]): LockStatus {
    const byToken = new Map<string, Holder[]>();
    for (const holder of views.flatMap(({ holders }) => holders)) {
      byToken.set(hashOf(holder), [...(byToken.get(hashOf(holder)) ?? []), holder]);
    }
    const least = majority - (members.length - inspectors.size);
    const holders = [...byToken.values()]
      .filter(({ length }) => length >= least)
      .map((votes) => {
        const times = votes.flatMap(({ expiresIn }) => expiresIn ?? []);
        return {
          ...(votes.find(({ token }) => token.length < 64) ?? (votes[0] as Holder)),
          owner: votes.find(({ owner }) => owner)?.owner,
          fence: undefined,
          expiresIn: times.length > 0 ? Math.max(...times) : undefined,
        };
      });
    return { name, holders, waiting: undefined };
  }

  const read = async (name: string) => combine(name, await ask((member) => member.read(name)));

  /** The names that any member lists. */
  async function* names(start: string): AsyncGenerator<string[]> {
    for (const [index, opened] of inspectors) {
      try {
        const member = await within(answerTime, 'no answer', opened);
        for await (const page of pagesWithin(answerTime, member.list(start))) {
          const exact = page.filter(({ isNameInexact }) => !isNameInexact);
          if (exact.length < page.length)
            notes.add(`store ${index + 1} has locks whose names it cannot tell`);
          yield exact.map(({ name }) => name);
        }
      } catch (error) {
        notes.add(`store ${index + 1} of the quorum cannot list: ${reasonOf(error)}`);
        yield [];
      }
    }
  }

  return {
    notes,
    read,
    async *list(start) {
      // Fails without a majority, so that an outage does not look like an empty list.
      await ask((member) => member.read('any lock'));
      const seen = new Set<string>();
      for await (const page of names(start)) {
        const fresh = page.filter((name) => !seen.has(name) && seen.add(name));
        yield (await Promise.all(fresh.map(read))).filter(({ holders }) => holders.length > 0);
      }
    },
    async replace(name, holder, token) {
      // No member that has answered counts the holder any more, and they are a majority.
      return (await ask((member) => member.replace(name, holder, token))).includes(true);
    },
  };
}
