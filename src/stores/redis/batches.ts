/** Sends the requests of several callers as one script, and passes its outcome on to each. */
import { outsideCallers } from '../../base/context.js';
import type { Script } from './lua/script.js';
import { batchShareScript } from './lua/waiting.js';
import type { Batch, Caller } from './outbox.js';
import { isAboutKeys, isErrorReply, isTemporary, type ScriptSender } from './sender.js';

export function extensionBatch(sender: ScriptSender, script: Script): Batch {
  return { key: '', send: (callers) => sendForSeveralLocks(sender, script, callers) };
}

export function releaseBatch(sender: ScriptSender, script: Script): Batch {
  return {
    key: '',
    send(callers) {
      const keyLength = Buffer.byteLength(`${callers[0].request.keys[0]}`);
      return sendForSeveralLocks(sender, script, callers, `${keyLength}`);
    },
  };
}

/**
 * For attempts on one shared lock that differ only in their tokens. Attempts on different locks never share a script: a
 * proxy that routes a script by its first key would grant the other locks twice.
 *
 * @param terms the arguments of `waitScript` behind the token.
 */
export function sharingBatch(sender: ScriptSender, keys: string[], terms: string[]): Batch {
  return {
    key: terms.join(' '),
    async send(callers) {
      try {
        const tokens = callers.map(({ request }) => request.token);
        const send = () => sender.send(batchShareScript, keys, [...terms, ...tokens]);
        const reply = await callers[0].runInAsyncScope(send);
        // If the script has refused the whole server, each caller gets that answer by asking alone.
        const answers = answersIn(reply, callers);
        for (const [index, caller] of callers.entries())
          caller.resolve(answers?.[index] ?? caller.sendAlone());
      } catch (error) {
        for (const caller of callers) caller.reject(error);
      }
    },
  };
}

/**
 * Sends a script that answers with 1 for each request that it has carried out. The other requests are then sent alone,
 * since a proxy in front of several servers sends the whole batch to the server of its first key.
 */
async function sendForSeveralLocks(
  sender: ScriptSender,
  script: Script,
  callers: readonly Caller[],
  ...lastArgs: string[]
): Promise<void> {
  let sent: Promise<unknown> | undefined;
  try {
    // `flatMap` takes ten times as long.
    const [keys, args]: [string[], string[]] = [[], []];
    for (const { request } of callers) {
      keys.push(...request.keys);
      args.push(...request.args);
    }
    // The batch runs in the async context of none of its callers. If it fails, it is not retried as a batch.
    sent = outsideCallers(() => sender.send(script, keys, [...args, ...lastArgs], 0));
    const answers = answersIn(await sent, callers);
    for (const [index, caller] of callers.entries()) {
      const answer = answers?.[index];
      // A client can be set to return numbers as strings.
      caller.resolve(answer === 1 || answer === '1' ? 1 : caller.sendAlone());
    }
  } catch (error) {
    // A server may refuse the whole batch because of one key: it is on another node, or this user has no right to it.
    // A Proxy around the client may throw before it sends the batch, because there is no tenant.
    const isRefused = !sent || isErrorReply(error);
    for (const caller of callers) {
      if (isRefused) caller.resolve(sendAfterErrorReply(caller, error));
      else caller.reject(error);
    }
  }
}

/** Undefined unless the reply has one answer for each caller. */
function answersIn(reply: unknown, callers: readonly Caller[]): unknown[] | undefined {
  return Array.isArray(reply) && reply.length === callers.length ? reply : undefined;
}

/**
 * If the batch may have freed the lock, the request fails with `error` instead of getting a no. It is still worth
 * sending, since it may belong to another server than the batch's first key.
 */
async function sendAfterErrorReply(caller: Caller, error: unknown): Promise<unknown> {
  const answer = await caller.sendAlone();
  if (`${answer}` === '0' && caller.request.isRelease && mayHaveRun(error)) throw error;
  return answer;
}

/**
 * Whether Redis may have run a batch despite this error reply. twemproxy reports a lost connection as `ERR` and the
 * words of the operating system, or as `ERR unknown`.
 */
function mayHaveRun(error: unknown): boolean {
  const isVague = /^ERR (?!Connection refused)/.test(`${Object(error).message}`);
  return isVague && !isAboutKeys(error) && !isTemporary(error);
}
