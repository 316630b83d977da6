/** Makes pg honour `channel_binding=require` in a `postgres://` URL. */
import type { Client, ClientConfig } from 'pg';

/** Internal properties of pg that its types do not declare. */
type Internals = {
  readonly connection: {
    readonly stream: { destroy(): void };
    on(message: string, listener: () => void): void;
    emit(message: 'error', error: Error): void;
  };
  readonly saslSession?: { readonly mechanism?: string } | null;
};

/** The messages by which a server accepts a login, or asks for a password, without SASL. */
const otherLogins = [
  'authenticationCleartextPassword',
  'authenticationMD5Password',
  'authenticationOk',
];

/**
 * Returns a client that only logs in with channel binding: the server must prove that it is itself the other end of
 * the TLS connection, not a machine in the middle. Without this, pg uses channel binding if the server offers it, and
 * logs in without it otherwise.
 */
export function withChannelBinding(
  Base: new (options?: ClientConfig) => Client,
): new (
  options?: ClientConfig,
) => Client {
  return class extends Base {
    constructor(options?: ClientConfig) {
      super(options);
      Object.assign(this, { enableChannelBinding: true });
      const { connection } = this as unknown as Internals;
      let isBound = false;
      const check = () => {
        if (isBound) return;
        const message = 'the server does not offer the channel binding that the URL requires';
        connection.emit('error', new Error(message));
        connection.stream.destroy();
      };
      // The client has not sent anything yet that depends on the password.
      connection.on('authenticationSASLContinue', () => {
        const { saslSession } = this as unknown as Internals;
        isBound = saslSession?.mechanism === 'SCRAM-SHA-256-PLUS';
        check();
      });
      for (const message of otherLogins) connection.on(message, check);
    }
  };
}
