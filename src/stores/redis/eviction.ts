/**
 * Refuses a server that may evict held locks.
 *
 * The script of an attempt reads the policy with INFO. That costs no request, reaches the lock's own node of a cluster,
 * and passes twemproxy, which hangs up on a plain INFO. Redis Cloud and Redis Software forbid INFO in scripts, so only
 * there, the store sends a plain INFO.
 */
import { reasonOf } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import { CachedReading, evictionRefusal, isExempt, readingTtlMs } from '../shared/eviction.js';
import { isUnwrapped, type RedisAccess } from './clients/access.js';

/** What the error of a command says if the user lacks the permission. The words depend on the server and its version. */
const denials = ['NOPERM', 'no permissions', "script can't run"];

/** What the error of a command says if only clients may send it. */
export const forbiddenInScripts = 'not allowed from script';

/**
 * Ends the script before it changes anything: with `evicts` and the policy if the server evicts keys, and with
 * `unread` and the error if INFO is denied or forbidden. The rule for the policy is that of {@link evictionPolicyIn}.
 *
 * Needs the argument `checksEviction`, and does nothing if that is empty.
 */
export const refusingEviction = `
if checksEviction == '1' then
  local reply = try('INFO', 'memory')
  local info = tostring(type(reply) == 'table' and reply.err or reply)
  if ${[...denials, forbiddenInScripts].map((words) => `string.find(info, "${words}")`).join(' or ')} then return 'unread ' .. info end
  local policy = not string.find(info, 'maxmemory:0%s') and string.match(info, 'maxmemory_policy:(%S+)')
  if policy and not string.find(string.lower(policy), '^no%-?eviction$') then return 'evicts ' .. policy end
end`;

/**
 * Returns the policy in a reply to INFO, if the server has a limit on its memory and evicts keys. A service that hides
 * `maxmemory` still has a limit. One that hides the policy, too, passes.
 */
export function evictionPolicyIn(info: string): string | undefined {
  const [, policy] = /maxmemory_policy:(\S+)/.exec(info) ?? [];
  const isSafe = /maxmemory:0\s/.test(info) || /^no-?eviction$/i.test(`${policy}`);
  return isSafe ? undefined : policy;
}

export function saysDenied(message: string): boolean {
  return denials.some((words) => message.includes(words));
}

const evicts = (policy: string) =>
  `Redis has maxmemory-policy ${policy}, so it evicts held locks when its memory is full, and a lock can get two holders. Set maxmemory-policy to noeviction, on this server or on a separate one for the locks`;

const infoDenied =
  'the user may not run INFO, so the store cannot see whether Redis evicts held locks when its memory is full. Give the user the permission +info';

/**
 * Reading the policy takes the server longer than the rest of an attempt. So attempts stop reading it once this many
 * locks have passed, which is enough to have reached all servers behind a cluster or a proxy.
 */
const enoughLocks = 256;

/** Sends the script of an attempt, with or without the argument `checksEviction`. */
type SendAttempt = (checksEviction: boolean) => Promise<unknown>;

/**
 * The readings for servers that forbid INFO in scripts. An application may create a store for each request, so the stores
 * of a client share one, unless that client may lead to several servers.
 */
const plainInfos = new WeakMap<object, CachedReading>();

export class EvictionCheck {
  readonly #access: RedisAccess;
  readonly #timeoutMs: number;
  /** The names of the locks whose servers have lately passed. */
  readonly #passed = new Set<string>();
  #forgetAt = -Infinity;
  /** The key in `plainInfos`. */
  readonly #owner: object;

  constructor(access: RedisAccess, timeoutMs: number) {
    this.#access = access;
    this.#timeoutMs = timeoutMs;
    this.#owner = isUnwrapped(access.client) ? access.client : this;
  }

  /** Resolves to the reply to the attempt, or rejects if the server is refused. */
  attempt(name: string, token: string, send: SendAttempt): Promise<unknown> {
    if (isExempt(name, token)) return send(false);
    const plainInfo = plainInfos.get(this.#owner);
    if (plainInfo) return plainInfo.check()?.then(() => send(false)) ?? send(false);
    if (!this.#isDue(name)) return send(false);
    return send(true).then((reply) => {
      const [, verdict, detail = ''] = /^(evicts|unread) (.*)/.exec(`${reply}`) ?? [];
      if (!verdict) {
        if (this.#passed.size < enoughLocks) this.#passed.add(name);
        return reply;
      }
      this.#passed.clear();
      if (!detail.includes(forbiddenInScripts))
        throw evictionRefusal(verdict === 'evicts' ? evicts(detail) : infoDenied);
      const read = () => this.#readPlainInfo();
      if (!plainInfos.has(this.#owner))
        plainInfos.set(this.#owner, new CachedReading(read, this.#timeoutMs / 5));
      return this.attempt(name, token, send);
    });
  }

  #isDue(name: string): boolean {
    const time = clock.monotonic();
    if (time >= this.#forgetAt) {
      this.#passed.clear();
      this.#forgetAt = time + readingTtlMs;
    }
    return this.#passed.size < enoughLocks && !this.#passed.has(name);
  }

  async #readPlainInfo(): Promise<string | undefined> {
    try {
      const policy = evictionPolicyIn(String(await this.#access.info()));
      return policy && evicts(policy);
    } catch (error) {
      const reason = reasonOf(error);
      if (saysDenied(reason)) return infoDenied;
      // The server has no INFO at all.
      if (/unknown command|unsupported|not (allowed|supported)/i.test(reason)) return undefined;
      throw error;
    }
  }
}
