/** How the store sends scripts through a function of the user. */
import { reasonOf } from '../../../base/errors/errors.js';
import type { Evaluate, RedisAccess } from './access.js';
import { functionCapacity } from './capacity.js';

/**
 * Sends one command, such as `EVAL`, and resolves to its reply. It must reject with the server's message for an error,
 * and must not repeat a command whose reply was lost.
 */
export type RedisCommand = (command: string, args: string[]) => Promise<unknown>;

export function accessByFunction(send: RedisCommand): RedisAccess {
  const by =
    (command: string): Evaluate =>
    async (script, keys, args) => {
      try {
        return await send(command, [script, `${keys.length}`, ...keys, ...args]);
      } catch (error) {
        throw withoutRequest(error);
      }
    };
  return {
    client: send,
    evaluate: by('EVAL'),
    evaluateDigest: by('EVALSHA'),
    info: async () => send('INFO', []),
    openSubscriber() {
      throw new TypeError('A command function cannot subscribe');
    },
    reconnect: async () => {},
    isConnected: () => undefined,
    capacity: functionCapacity,
    topology: 'function',
  };
}

/** Cuts the request out of an error. Upstash's client quotes all of it, with the text of the script. */
function withoutRequest(error: unknown): unknown {
  const [reason, request] = reasonOf(error).split(', command was: ');
  return request === undefined ? error : new Error(reason);
}
