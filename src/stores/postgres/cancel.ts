/**
 * Ends a statement on the server, by a cancel request. Closing the connection is not enough: a backend that waits, for
 * a synchronous standby for example, does not notice that its client has gone.
 *
 * The caller must ignore the statement's answer, since the server confirms a cancelled commit that no standby has. It
 * must not use the connection again either, since the request may arrive late, and would end another statement.
 */
import type { PgClient } from './clients.js';
import { isAnswer } from './errors.js';

/** A `Client` of pg, with properties that its types leave out. The native client has none of them. */
export interface CancellingClient {
  connect(): Promise<unknown>;
  on(event: 'error', listener: () => void): unknown;
  readonly processID?: unknown;
  readonly secretKey?: unknown;
  readonly connection?: {
    /** pg calls it to log in, after the TLS handshake. */
    startup?(): void;
    cancel?(processID: unknown, secretKey: unknown): void;
    readonly stream?: {
      readonly remoteAddress?: string | undefined;
      connect?(port: number, host: string): unknown;
      destroy(): unknown;
      unref?(): unknown;
    };
  };
}

/**
 * Asks whether the client talks to PostgreSQL itself: a pooler makes up the process id that it gives at the login. A
 * pooler must get no cancel request, since several versions of PgBouncer crash if its sender hangs up.
 */
export async function isDirect(
  client: CancellingClient & Pick<PgClient, 'query'>,
): Promise<boolean> {
  try {
    const { rows } = await client.query({ text: 'SELECT pg_backend_pid() AS pid', values: [] });
    return Number(Object(rows[0]).pid) === client.processID;
  } catch (error) {
    if (isAnswer(error)) return false;
    throw error;
  }
}

/**
 * pg's own way to cancel sends the secret key without TLS. So a new client connects as usual, and sends the request in
 * place of its login. Resolves once the server has closed that connection.
 *
 * @param messenger a client with the same settings as `busy`, which is not connected yet. The caller destroys its
 * socket.
 */
export async function cancelStatement(
  busy: CancellingClient,
  messenger: CancellingClient,
): Promise<void> {
  const { connection } = messenger;
  if (!connection?.cancel || !busy.processID) return;
  connection.startup = () => connection.cancel?.(busy.processID, busy.secretKey);
  messenger.on('error', () => {});
  const [{ stream }, address] = [connection, busy.connection?.stream?.remoteAddress];
  if (stream?.connect && address) {
    // The host name may lead to another server by now. TLS still checks the certificate against that name.
    const connect = stream.connect.bind(stream);
    stream.connect = (port) => connect(port, address);
  }
  stream?.unref?.();
  // The server never answers, so pg takes the end of the connection for a failure.
  await messenger.connect().catch(() => {});
}
