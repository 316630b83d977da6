/** Refuses a server that may evict held locks. The script of an attempt reads the policy, so this costs no request. */
import { trialName } from '../../base/arguments/names.js';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { clock } from '../../base/time/clock.js';
import { doneToken } from '../../base/token-format.js';

/**
 * Ends the script with `evicts` and the policy, if the server has a limit on its memory and evicts keys. A server that
 * hides its policy passes. A hosted service that hides only `maxmemory` still has a limit.
 *
 * Needs the argument `checksEviction`, and does nothing if that is empty.
 */
export const refusingEviction = `
if checksEviction == '1' then
  local info = tostring(try('INFO', 'memory'))
  local policy = not string.find(info, 'maxmemory:0%s') and string.match(info, 'maxmemory_policy:(%S+)')
  if policy and not string.find(string.lower(policy), '^no%-?eviction$') then return 'evicts ' .. policy end
end`;

/**
 * Reading the policy takes the server longer than the rest of an attempt. So attempts stop reading it once this many
 * locks have passed, which is enough to have reached all servers behind a cluster or a proxy.
 */
const enoughLocks = 256;

/** For how many milliseconds that counts. An operator or a failover may change the policy. */
const forgetAfter = 10_000;

/** Decides which attempts read the policy, and reads their replies. */
export class EvictionCheck {
  /** The names of the locks whose servers have lately passed. */
  readonly #passed = new Set<string>();
  #forgetAt = -Infinity;

  /**
   * A record is never refused, since its work has been done. Nor is a lock of `checkStore`, which reports the policy
   * itself, and must also find the other faults of the server.
   */
  isDue(name: string, token: string): boolean {
    if (token === doneToken || name.startsWith(`${trialName}-`)) return false;
    const time = clock.monotonic();
    if (time >= this.#forgetAt) {
      this.#passed.clear();
      this.#forgetAt = time + forgetAfter;
    }
    return this.#passed.size < enoughLocks && !this.#passed.has(name);
  }

  /** Returns the reply to an attempt that has read the policy, or throws if the script has refused the server. */
  read(name: string, reply: unknown): unknown {
    const [, policy] = /^evicts (\S+)$/.exec(`${reply}`) ?? [];
    if (policy) {
      this.#passed.clear();
      const error = new Error(
        `Redis has maxmemory-policy ${policy}, so it evicts held locks when its memory is full, and a lock can get two holders. Set maxmemory-policy to noeviction, on this server or on a separate one for the locks. Or accept the risk: give the store the option allowEviction: true, or add allowEviction=true to the parameters of its URL`,
      );
      throw refusedSetUp('eviction', error);
    }
    if (this.#passed.size < enoughLocks) this.#passed.add(name);
    return reply;
  }
}
