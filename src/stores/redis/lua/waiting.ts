/**
 * The scripts for a caller that waits for a lock, or shares it. `QueuedLock` in `queued-lock.ts` is their specification:
 * change the rules there first. `queue-model.test.ts` compares the two.
 *
 * A lock has up to five keys, all in the same slot of a cluster:
 *
 * - `lock`: a string, the token of the holder
 * - `fenceKey`: the last fence
 * - `queue`: a sorted set of the waiting tokens, in the order of their arrival
 * - `places`: a hash with details of each waiting token: until when its place is kept (in milliseconds, by the server's
 *   clock), its limit, and its mailbox, the channel on which its process is woken. The hash also has the owner of an
 *   exclusive lease in the field `owner`, and the owner of a shared lease under its token's id
 * - `holders`: for a shared lock, a sorted set of the holders' tokens, with the time at which each lease expires
 *
 * `queue` and `places` contain the SHA-1 of a token, the token's id: with the token itself, a reader could release the
 * lock.
 *
 * A release reserves the lock for the next token in the queue: for a moment, `lock` contains `>` and the id of that
 * token. The existence of the key is enough to keep all others out, so an attempt that does not wait need not look at
 * the queue.
 *
 * While a lock is shared, `lock` contains `>shared` and expires with the last of the holders. A reservation of a shared
 * lock is an entry of `holders`, made of `>` and the id of the token.
 */
import { refusingEviction } from '../eviction.js';
import { returnLastFence, returnNewFence } from './fences.js';
import {
  basics,
  calling,
  lifetime,
  queueing,
  recognising,
  refusing,
  settling,
  tidying,
} from './queue.js';
import { script } from './script.js';

/** The body of `waitScript`. Needs all keys and arguments of that script as locals. */
const acquiring = `
local limit = tonumber(limitText)
${basics}${lifetime}${recognising}${queueing}${tidying}${settling}${calling}
local held = call('GET', lock)${refusing}
if held == token then ${returnLastFence}
else
  local isReserved = held == '>' .. id
  local isShared = held == '>shared' and (limit > 1 or type(try('ZSCORE', holders, '>' .. id)) == 'string')
  local others = isShared and count() or 0
  if held and others == 0 and not isReserved then
    local refusal = refuse(lifetime())
    return {refusal[1], refusal[2], refusal[3], foreign(held)}
  end
  local own = others > 0 and call('ZSCORE', holders, token)
  if own then
    if tonumber(own) < now + ttl then settle(token, ttl) end
  else
    if others > 0 and call('ZREM', holders, '>' .. id) == 1 then
      isReserved = true
      others = others - 1
    end
    if others >= limit or others > 0 and not isReserved and (first() or id) ~= id then
      settle()
      local ends = call('ZRANGE', holders, 0, 0, 'WITHSCORES')[2]
      return refuse(limit == 1 and lifetime() or ends - now, isReserved)
    end
    if limit == 1 then call('SET', lock, token, 'PX', ttl) else settle(token, ttl) end
    leave(id)
    if limit > 1 then
      callNext()
      tidy()
    end
  end
end ${returnNewFence('(limit == 1 and ttl or lifetime())')}`;

/**
 * Acquires a lock for a caller that waits, or that shares the lock.
 *
 * Only a waiting caller sends `patience` and `mailbox`. The mailbox is empty if its process polls. A place stores
 * `limitText`, since Lua would write a very large `limit` with an exponent.
 *
 * Granted: returns the fence. Refused: returns the three numbers of `refuse`. If another library holds the lock, a
 * fourth number follows: the checksum from `foreign`. The script builds a new list for that, since ioredis-mock cannot
 * return one that was changed.
 *
 * The script refuses if another token holds or has reserved the lock exclusively, if a shared lock already has `limit`
 * holders, or if joining its holders would overtake the queue. Otherwise the token takes the lock and leaves the queue.
 * A shared lock may have room for one more holder, so the script then calls the next process.
 *
 * If the lock had been reserved for the token, but holders with a larger limit came in first, the token gets a place at
 * the front of the queue.
 *
 * A free lock that is not reserved is granted at once, even if others are in the queue: they may be dead.
 *
 * Unlike in `QueuedLock`, a token that already shares the lock gets a new fence: Redis keeps only the last one, which
 * may belong to another holder. If such a token asks for the lock alone, it is refused, and waits until its
 * own share has expired.
 */
export const waitScript = script(`
local lock, fenceKey, queue, places, holders = unpack(KEYS)
local token, ttl, checksEviction, limitText, channel, patience, mailbox = unpack(ARGV)${refusingEviction}${acquiring}`);

/**
 * Does what `waitScript` does, for several tokens that want to share one lock and do not wait. The tokens follow
 * `channel`. Returns a list with the answer for each.
 *
 * After a grant with an empty queue, the next tokens just join the holders while there is room, and get fences that are
 * set aside for them. After a refusal, the next tokens are refused, too, unless they are holders already. So the
 * loop keeps the last `answer`, which is a fence or a refusal, and the `room` that is left.
 */
export const batchShareScript = script(`
local lock, fenceKey, queue, places, holders = unpack(KEYS)
local ttl, checksEviction, limitText, channel = unpack(ARGV, 1, 4)${refusingEviction}
local function acquire(token, patience, mailbox)${acquiring}
end${basics}
local answers, room, ends, answer = {}, 0, ms(now + ttl)
for index = 5, #ARGV do
  local token = ARGV[index]
  if room > 0 and call('ZADD', holders, 'NX', ends, token) == 1 then
    room, answer = room - 1, answer + 1
  elseif type(answer) ~= 'table' or type(try('ZSCORE', holders, token)) == 'string' then
    room, answer = 0, acquire(token)
    if type(answer) == 'number' and call('GET', lock) == '>shared' and try('ZCARD', queue) == 0 then
      room = math.min(#ARGV - index, limitText - call('ZCARD', holders))
    end
    if room > 0 then call('SET', fenceKey, ms(answer + room), 'PX', ms(call('PTTL', fenceKey))) end
  end
  answers[index - 4] = answer
end
return answers`);
