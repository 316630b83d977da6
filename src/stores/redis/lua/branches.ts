/** The less common branches of the scripts in `../index.ts`, and the loops that run a script for many locks. */
import { doneToken } from '../../../base/token-format.js';
import { fenceLife, keeping } from './fences.js';
import { basics, calling, lifetime, queueing, recognising, settling } from './queue.js';

/** Ends a chained attempt with `skipped` unless `previousToken` holds the lock `previous`. Also needs `lock` and `token`. */
export const skipUnlessPrevious = `
if previous and call('GET', previous) ~= previousToken and call('GET', lock) ~= token then return 'skipped' end`;

/**
 * Returns the negative remaining life of the lock in milliseconds, or 0 if it never expires: one integer costs less than
 * a list. If another library holds the lock, it returns a list like that of `waitScript`. So it does for the mark of a
 * period, with -1 as the checksum.
 *
 * Needs `lock`, and its value `held`.
 */
export const returnRefusal = `${lifetime}${recognising}
    local sum = held == '${doneToken}' and -1 or foreign(held)
    return sum and {lifetime(), 0, 0, sum} or -lifetime()`;

/** Ends `extend` for a lock whose value `held` is not the token: it may be shared, or its key may have another type. */
export const extendShare = `
    if type(held) == 'table' then return held.err end
    if held ~= '>shared' or holders == lock then return 0 end
    local life = tonumber(call('ZSCORE', holders, token) or 0) - now
    if life <= 0 then return 0 end
    if keeps and life > tonumber(ttl) then return 1 end
    call('ZREM', holders, token)
    settle(token, ttl)
    return 1`;

/**
 * Calls the Lua function `extend` for any number of locks.
 *
 * Each lock has four keys and five arguments, which the loop names at its top. The caller repeats `lock` instead of a
 * key that it does not need. These arguments may be empty:
 *
 * - `mode`: with `keep`, a later expiry stays.
 * - `lastFence`: the highest fence that the lease can have. It is only compared for an exclusive lease, since Redis does
 *   not keep the fence of each holder, and only if the script gets `fenceKey`.
 * - `owner`: the owner to record.
 *
 * Returns a list. For each lock it has 1 if the lease was extended, 0 if the token does not hold the lock, or the text
 * of an error if the key has another type.
 */
export const extendingEach = (extend: string) => `
local lock, holders, places, fenceKey
${basics}${settling}${keeping}${extend}
local answers = {}
for index = 0, #KEYS / 4 - 1 do
  lock, holders, places, fenceKey = unpack(KEYS, 4 * index + 1, 4 * index + 4)
  local token, ttl, mode, lastFence, owner = unpack(ARGV, 5 * index + 1, 5 * index + 5)
  local answer = extend(token, ttl, mode == 'keep', lastFence ~= '' and tonumber(lastFence))
  if answer == 1 and fenceKey ~= lock then keep(fenceKey, ${fenceLife('ttl')}) end
  if answer == 1 and owner ~= '' then
    try('HSET', places, holders == lock and 'owner' or redis.sha1hex(token), owner)
    keep(places, tonumber(ttl))
  end
  table.insert(answers, answer)
end
return answers`;

/**
 * Releases any number of exclusive locks whose queues are empty. Each lock has two keys and one argument, which the
 * loop names at its top.
 *
 * The client may put a prefix before each key, but not before the names of channels. So the last argument, `keyLength`,
 * is the length in bytes of the first key without that prefix. The channel of a lock is its key from `start` on.
 *
 * Needs the function `releaseIfUnawaited`, and returns a list with its result for each lock.
 */
export const releaseEach = `
local firstKey, keyLength = KEYS[1], ARGV[#ARGV]
local answers, start = {}, #firstKey - keyLength + 1
for index = 1, #ARGV - 1 do
  local lock, queue, token = KEYS[2 * index - 1], KEYS[2 * index], ARGV[index]
  answers[index] = releaseIfUnawaited(lock, queue, token, string.sub(lock, start))
end
return answers`;

/**
 * Releases a lock that is shared, or that others wait for. For a token that does not hold the lock, it removes the token
 * from the queue, and withdraws a reservation for it. Returns 1, or 0 if the token did not hold the lock.
 *
 * The lock is reserved for the heir, if there is one. The heir is not woken, since its request follows at once.
 * Otherwise the lock goes to the next in the queue, and only that process is woken. If there is no queue, the release
 * is published on the channel, for processes that watch the lock. A release also succeeds if the user has no right to
 * publish.
 *
 * Needs the keys and arguments of `releaseScript`.
 */
export const freeOrReserve = `
${basics}${queueing}${settling}${calling}
local held = call('GET', lock)
local wasFirst = first() == id
leave(id)
local ours, reserved = held == token, held == '>' .. id
if held == '>shared' then
  count()
  ours = call('ZREM', holders, token) == 1
  reserved = call('ZREM', holders, '>' .. id) == 1
  if ours or reserved then settle() end
elseif ours and heir then
  heir = redis.sha1hex(heir)
  leave(heir)
  reserve(heir, 1)
  return 1
elseif ours or reserved then
  call('DEL', lock)
end
if not callNext(wasFirst) and (ours or reserved) then try('PUBLISH', channel, '') end
return ours and 1 or 0`;
