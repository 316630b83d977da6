/**
 * Keeps requests out of the handshake of node-redis. On a new connection, the client sends its queued commands right
 * behind SELECT, without waiting for the reply. If the server refuses SELECT, it runs them in database 0, where the
 * locks of the client's own database look free. A script cannot select that database, as it does for ioredis:
 * node-redis does not show which database it uses after a `select()`.
 */
import { clock } from '../../../base/time/clock.js';

/** The part of a client of a single server that `afterHandshake` needs. */
export interface ServerClient {
  eval(script: string, options: { keys: string[]; arguments: string[] }): Promise<unknown>;
  readonly isOpen?: boolean;
  /** True once the server has accepted the whole handshake. Absent before node-redis 4.1.1. */
  readonly isReady?: boolean;
}

/**
 * Calls `send` once the client is ready. Until then, a script that does nothing waits in the client's queue in place of
 * the request, so the client's own limits for that queue still apply.
 *
 * If the connection is lost before the client has written the request, it is sent behind the next handshake after all.
 * Its reply then counts only if that handshake succeeds.
 *
 * @param keys the keys of the request, which the waiting script names too. Some proxies refuse a script without keys.
 */
export function afterHandshake(
  client: ServerClient,
  keys: string[],
  send: () => Promise<unknown>,
): Promise<unknown> {
  const checked = (reply: unknown) =>
    isConnecting(client) ? handshakeAccepted(client).then(() => reply) : reply;
  if (!isConnecting(client)) return send().then(checked);
  return client.eval('return 1', { keys, arguments: [] }).then(checked).then(send).then(checked);
}

function isConnecting({ isOpen, isReady }: ServerClient): boolean {
  return isOpen === true && isReady === false;
}

/**
 * Rejects if the server has refused the handshake. Its replies have already arrived, but the client needs the rest of
 * this iteration of the event loop to look at them.
 */
async function handshakeAccepted(client: ServerClient): Promise<void> {
  await new Promise<void>((resolve) => clock.setTimer(resolve, 0));
  if (client.isReady) return;
  // With this code, `dlock --wait` keeps waiting.
  throw Object.assign(new Error('the server has refused the new connection'), {
    code: 'ECONNRESET',
  });
}
