/** Reads the replies of the scripts. */
import { doneToken, foreignHolder } from '../../base/token-format.js';
import type { Attempt } from '../../store.js';
import { unexpected } from '../shared/replies.js';

/** Reads the reply of `tryScript`. */
export function parseTry(reply: unknown): Attempt {
  if (Array.isArray(reply) && reply.length === 4) return refusalOf(reply, false);
  const number = integer(reply);
  return number > 0
    ? { granted: true, fence: number }
    : { granted: false, retryAfter: -number || undefined };
}

/**
 * Reads the reply of `waitScript`.
 *
 * @param isWoken whether the store notifies this process when its turn comes.
 */
export function parseWait(reply: unknown, isWoken: boolean): Attempt {
  return Array.isArray(reply)
    ? refusalOf(reply, isWoken)
    : { granted: true, fence: positive(reply) };
}

/** Reads the list with which a script refuses a lock. `waitScript` describes its numbers. */
function refusalOf(reply: unknown[], isWoken: boolean): Attempt {
  const [delay = -1, placeFor = -1, ahead = -1, checksum] = reply.map(integer);
  if (Math.min(delay, placeFor, ahead) < 0 || reply.length > 4) throw unexpected(reply);
  const known = checksum !== undefined && {
    holder: checksum < 0 ? doneToken : foreignHolder + checksum,
  };
  const refused = { granted: false, retryAfter: delay || undefined, ...known } as const;
  if (placeFor === 0) return refused;
  return { ...refused, placeFor, ahead: isWoken ? undefined : ahead };
}

/** Unwraps the answer for a single lock from the list that `extendScript` returns. */
export function onlyAnswer(answers: unknown): unknown {
  return Array.isArray(answers) && answers.length === 1 ? answers[0] : answers;
}

export function parseBoolean(reply: unknown): boolean {
  const number = integer(reply);
  if (number === 0 || number === 1) return number === 1;
  throw unexpected(reply);
}

/**
 * Reads an integer, given as a number or as a string: clients can be set to return numbers as strings (`stringNumbers`
 * of ioredis, the type mapping of node-redis), and not all of them can override that for a single command.
 */
function integer(reply: unknown): number {
  const number = typeof reply === 'string' && `${Number(reply)}` === reply ? Number(reply) : reply;
  if (Number.isSafeInteger(number)) return number as number;
  throw unexpected(reply);
}

function positive(reply: unknown): number {
  const number = integer(reply);
  if (number > 0) return number;
  throw unexpected(reply);
}
