/**
 * Lua functions for the queue and the holders of a lock. `lock`, `queue`, `places` and `holders` are keys, `token` is the
 * caller's token, and `channel` is where releases of the lock are published.
 *
 * Commands on the queue use `try`: a user without the right to them can still acquire and release locks, but in no
 * fixed order.
 */
import { defaults } from '../../../base/arguments/defaults.js';
import { brokenToken, doneToken, tokenMark } from '../../../base/token-format.js';
import {
  backupWaiterDelays,
  backupWaiterOffset,
  lastWaiterDelay,
  maxRankFactor,
  reservationTtl,
  stagger,
} from '../../shared/queue-policy.js';

/**
 * `lifetime` returns the remaining life of the lock's key in milliseconds, at least 1; or 0 if it never expires.
 *
 * Needs `lock`.
 */
export const lifetime = `
local function lifetime()
  local life = call('PTTL', lock)
  return life == -1 and 0 or math.max(life, 1)
end`;

/**
 * `foreign` returns nil if Dlock has written the lock's value. Otherwise it returns a checksum of that value, by which a
 * waiting process notices a new holder. It cannot use `redis.sha1hex`, which ioredis-mock lacks.
 *
 * A token without the mark looks like one of redlock, and is still valid in stored data. Under the default prefix, it counts
 * as Dlock's: only Dlock for PHP shares those keys, and it writes `1`.
 *
 * Needs `lock`.
 */
export const recognising = `
local function foreign(held)
  if not held or held == '${doneToken}' or string.find(held, '^${brokenToken}') or string.sub(held, 1, 1) == '>' then return nil end
  local isMarked = string.sub(held, -${tokenMark.length}) == '${tokenMark}'
  if #held == 32 and (isMarked or string.sub(lock, 1, ${defaults.prefix.length}) == '${defaults.prefix}') then return nil end
  local sum = 0
  for index = 1, math.min(#held, 64) do sum = (sum * 31 + string.byte(held, index)) % 1000003 end
  return sum
end`;

/**
 * `clock` is the reply to TIME, and `now` is the server's time in milliseconds.
 *
 * `ms` formats a time for a command. Redis 7.2.0 to 7.2.4 may format a plain number as `1e+08`, and then reject it.
 */
export const basics = `
local clock = call('TIME')
local now = clock[1] * 1000 + math.floor(clock[2] / 1000)
local function ms(time) return string.format('%.0f', time) end`;

/**
 * `id` is the SHA-1 of the caller's token. A place is named by such an id.
 *
 * `leave` removes a place from the queue, and returns whether it was there.
 *
 * `read` returns the details of a place: until when it is kept, its limit and its mailbox.
 *
 * `first` returns the first place that has not expired, its limit and its mailbox. It removes expired places before it.
 * With `rank`, it skips that many places.
 *
 * Needs `queue`, `places`, `token` and the fragment `basics`.
 */
export const queueing = `
local id = redis.sha1hex(token)
local function leave(place)
  try('HDEL', places, place)
  return try('ZREM', queue, place) == 1
end
local function read(place)
  local kept, limit, mailbox = string.match(tostring(try('HGET', places, place)), '^(%d+) (%d+) (.*)$')
  return tonumber(kept) or 0, tonumber(limit) or 1, mailbox or ''
end
local function first(rank)
  local place = try('ZRANGE', queue, rank or 0, rank or 0)[1]
  if not place then return end
  local kept, limit, mailbox = read(place)
  if kept > now then return place, limit, mailbox end
  if leave(place) then return first(rank) end
end`;

/**
 * `tidy` removes the fields of `places` that belong to no place and to no holder. Such fields are left when the key
 * `queue` or `holders` expires as a whole while `places` lives on.
 *
 * It reads all fields only once there are an eighth too many, so its average cost does not grow with the queue.
 *
 * Needs `queue`, `places` and `holders`.
 */
export const tidying = `
local function tidy()
  local fields, waiting = try('HLEN', places), try('ZCARD', queue)
  if type(fields) ~= 'number' or type(waiting) ~= 'number' then return end
  if fields <= 1 + (waiting + call('ZCARD', holders)) * 1.125 then return end
  local used = {owner = true}
  for _, place in ipairs(call('ZRANGE', queue, 0, -1)) do used[place] = true end
  for _, token in ipairs(call('ZRANGE', holders, 0, -1)) do used[redis.sha1hex(token)] = true end
  for _, field in ipairs(try('HKEYS', places)) do
    if not used[field] then try('HDEL', places, field) end
  end
end`;

/**
 * Keeps the holders of a shared lock.
 *
 * `count` removes expired holders with their owners, and returns how many are left, including reservations.
 *
 * `settle` sets the lock's key to expire with the last holder, or deletes it if there is none. If a token or a
 * reservation `joins`, it becomes a holder for `life` milliseconds. The lock is written before the new holder: if the
 * script fails in between, no holder is left whose lock others could take. If the lock's key was deleted or evicted,
 * the earlier holders have lost the lock, and are removed.
 *
 * If `lock` is `>shared` but `holders` is empty, the lock has holders that this script cannot see, and it must not
 * take, change or delete the lock. This happens if one process sets a prefix in its client, and another one sets the
 * same prefix in its store: their keys for the lock are the same, but their keys for the holders differ.
 *
 * Needs `lock`, `holders` and the fragment `basics`. A script that calls `count` also needs `places`.
 */
export const settling = `
local function count()
  local token, ends = unpack(call('ZRANGE', holders, 0, 0, 'WITHSCORES'))
  if not token or tonumber(ends) > now then return call('ZCARD', holders) end
  call('ZREM', holders, token)
  try('HDEL', places, redis.sha1hex(token))
  return count()
end
local function settle(joins, life)
  if joins and call('GET', lock) ~= '>shared' and call('ZCARD', holders) > 0 then call('DEL', holders) end
  local ends = tonumber(call('ZRANGE', holders, -1, -1, 'WITHSCORES')[2] or 0)
  if joins then ends = math.max(ends, now + life) end
  if ends <= now then return call('DEL', lock) end
  call('SET', lock, '>shared', 'PX', ms(ends - now))
  if joins then call('ZADD', holders, now + life, joins) end
  call('PEXPIRE', holders, ms(ends - now))
end`;

/**
 * `reserve` reserves the lock for a place in the queue, for `reservationTtl` milliseconds.
 *
 * `tell` publishes to a mailbox after how many milliseconds to ask, and for which lock. It returns the number of
 * receivers. A place without a mailbox belongs to a process that polls: it is not told, and counts as reached.
 *
 * `callNext` reserves the lock for the first place in the queue, if it may hold the lock now, and wakes its process.
 * Up to three processes behind it are told to ask later, in case the first one is dead.
 *
 * - `!` before a mailbox means that its subscriber is on this server. If nobody receives the message, the process is
 *   dead: its place is removed, and the next one is called.
 * - If the user has no right to publish, the lock is not reserved, since the process would not learn of it.
 * - `isNew` says that the first place has only just moved to the front. If the lock is still held, its process is
 *   woken nevertheless, to learn how long the holder lives.
 *
 * `callNext` returns false if there is no process to wake.
 *
 * Needs `lock`, `queue`, `channel`, and the fragments `queueing` and `settling`.
 */
export const calling = `
local function reserve(place, limit)
  if limit == 1 then call('SET', lock, '>' .. place, 'PX', ${reservationTtl})
  else settle('>' .. place, ${reservationTtl}) end
end
local function tell(mailbox, after)
  return mailbox == '' and 1 or try('PUBLISH', string.sub(mailbox, 2), after .. ' ' .. channel)
end
local function callNext(isNew)
  local place, limit, mailbox = first()
  if not place then return false end
  local held = call('GET', lock)
  local others = held == '>shared' and count() or 0
  if held and (others == 0 or others >= limit) then
    if isNew then tell(mailbox, 0) end
    return true
  end
  local heard = tell(mailbox, 0)
  if type(heard) ~= 'number' or not leave(place) then return false end
  if heard == 0 and string.sub(mailbox, 1, 1) == '!' then return callNext(isNew) end
  reserve(place, limit)
  local behind = try('ZRANGE', queue, 0, ${backupWaiterOffset})
  if #behind > 0 then tell(select(3, read(behind[1])), ${backupWaiterDelays[0]}) end
  if #behind > 1 then tell(select(3, read(behind[#behind])), ${backupWaiterDelays[1]}) end
  local last = #behind > ${backupWaiterOffset} and try('ZRANGE', queue, -1, -1)[1]
  if last and last ~= behind[#behind] then tell(select(3, read(last)), ${lastWaiterDelay}) end
  return true
end`;

/**
 * `isOnlyReserved` tells whether the lock has reservations but no lease. It reads the holders from `rank` on.
 *
 * `refuse` builds a refusal, from the remaining `life` of the holders. If the caller waits, it also gives the token a
 * place, or renews that place. A new place is at the end of the queue, or at its front if `isFront` is true.
 *
 * The refusal has three numbers, the times in milliseconds:
 *
 * 1. When to ask again (see `retryAfter` in `queue-policy.ts`); 0 if unknown.
 * 2. How long the token's place in the queue is kept (see `keptFor` in `queue-policy.ts`); 0 if it has none. Far back
 *    in the queue, a process without a mailbox gets an eighth of that time, since it polls more often.
 * 3. How many tokens are ahead of the caller's.
 *
 * `refuse` begins with a SET that never changes anything: it fails on a replica, whose data may be long out of date.
 * For a waiting caller, `refuse` also removes the expired places right behind the token's own: otherwise they would
 * pile up behind a process that stands by for months.
 *
 * Needs `held` (the value of `lock`), the arguments `limitText`, `patience` and `mailbox`, and the fragments `queueing`
 * and `tidying`.
 */
export const refusing = `
local function isOnlyReserved(rank)
  if held ~= '>shared' then return string.sub(held, 1, 1) == '>' end
  local holder, ends = unpack(try('ZRANGE', holders, rank, rank, 'WITHSCORES'))
  if not holder then return rank > 0 end
  return (string.sub(holder, 1, 1) == '>' or tonumber(ends) <= now) and isOnlyReserved(rank + 1)
end
local function refuse(life, isFront)
  call('SET', lock, '', 'NX', 'PX', 1)
  if not patience then return {life, 0, 0} end
  first()
  if not try('ZSCORE', queue, id) then
    local side = isFront and 0 or -1
    local neighbour = try('ZRANGE', queue, side, side, 'WITHSCORES')[2] or 0
    try('ZADD', queue, neighbour + (isFront and -1 or 1), id)
  end
  local ahead = try('ZRANK', queue, id)
  if type(ahead) ~= 'number' then return {life, 0, 0} end
  local kept = math.floor(patience * math.min(math.max(mailbox == '' and ahead / 8 or ahead, 1), ${maxRankFactor}))
  local place = ms(now + kept) .. ' ' .. limitText .. ' ' .. mailbox
  if type(try('HSET', places, id, place)) ~= 'number' then
    leave(id)
    return {life, 0, 0}
  end
  for _, key in ipairs({queue, places}) do
    if call('PTTL', key) < kept then call('PEXPIRE', key, ms(kept)) end
  end
  first(ahead + 1)
  tidy()
  local later = ahead * ${stagger}
  if later > ${lastWaiterDelay} and isOnlyReserved(0) then later = ${lastWaiterDelay} end
  return {life > 0 and life + later or 0, kept, ahead}
end`;
