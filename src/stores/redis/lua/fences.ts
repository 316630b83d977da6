/** Lua that gives each holder a higher fence than the one before. */
import { script } from './script.js';

/**
 * For how many milliseconds the key of a fence is kept, if the lease needs it for `needed` milliseconds: ten minutes
 * longer, but a day at most. After that, the server's time alone gives a larger fence, unless its clock is set back by
 * more than those ten minutes. A longer margin would fill a server whose application locks a new name for each order.
 */
export const fenceLife = (needed: string) => `math.min(${needed} + 600000, 86400000)`;

/**
 * Returns a new fence: the time in microseconds by the server's `clock`, or the last fence + 1 if that is larger. Until
 * the year 2255 it is below 2^53, and so exact in Lua's numbers and in the 17 digits that Redis writes.
 *
 * If the fence is ahead of the clock, its key stays longer by that much.
 *
 * Needs `fenceKey`, and `clock`, the reply to TIME.
 *
 * @param lockLife a Lua expression for the milliseconds until the lock expires. A shared lock expires with the last of
 * its holders.
 */
export const returnNewFence = (lockLife: string) => `
local time = clock[1] * 1000000 + clock[2]
local fence = math.max((call('GET', fenceKey) or 0) + 1, time)
call('SET', fenceKey, fence, 'PX', string.format('%.0f', ${fenceLife(`${lockLife} + (fence - time) / 1000`)}))
return fence`;

/** `keep` lets a key live for at least `life` more milliseconds. It never shortens a life, and never creates a key. */
export const keeping = `
local function keep(key, life)
  if (tonumber(try('PTTL', key)) or 0) < life then try('PEXPIRE', key, string.format('%.0f', life)) end
end`;

/**
 * Returns the last fence, for a token that already holds the lock: the reply to its first attempt was lost, and it asks
 * again. The lease may count from this attempt, so it gets at least `ttl`. If the fence's key is gone, the script
 * continues.
 *
 * If the first attempt had set the lock and then failed, this would be the previous holder's fence. So a script reads
 * the clock before it sets the lock, since a user may lack the right to TIME.
 *
 * Needs `lock`, `fenceKey` and `ttl`.
 */
export const returnLastFence = `${keeping}
if call('PTTL', lock) < tonumber(ttl) then call('PEXPIRE', lock, ttl) end
keep(fenceKey, ${fenceLife('ttl')})
local fence = call('GET', fenceKey)
if fence then return tonumber(fence) end`;

/**
 * Keeps the key of a fence for a lease that is extended to `ttl`. It is sent together with `extendScript` where that
 * script does not get the fence's key, as in a cluster.
 */
export const keepFenceScript = script(`
local fenceKey = unpack(KEYS)
local ttl = unpack(ARGV)${keeping}
keep(fenceKey, ${fenceLife('ttl')})`);
