/** Makes pg refuse those ways to log in that a `postgres://` URL rules out. The server chooses the way. */
import { checkServerIdentity, TLSSocket } from 'node:tls';
import type { Client, ClientConfig } from 'pg';
import { refusedSetUp } from '../../base/errors/set-up.js';

type Constructor = new (options?: ClientConfig) => Client;

/** Ends the login. A listener that a constructor has added runs before pg's own, so pg can no longer send a password. */
function refuse({ connection }: Client, message: string): void {
  connection.emit('error', refusedSetUp('locks-fail', new Error(message)));
  connection.stream.destroy();
}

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
export function withChannelBinding(Base: Constructor): Constructor {
  return class extends Base {
    /** Internal to pg. */
    declare readonly saslSession?: { readonly mechanism?: string } | null;

    constructor(options?: ClientConfig) {
      super(options);
      Object.assign(this, { enableChannelBinding: true });
      let isBound = false;
      const check = () =>
        isBound ||
        refuse(this, 'the server does not offer the channel binding that the URL requires');
      // The client has not sent anything yet that depends on the password.
      this.connection.on('authenticationSASLContinue', () => {
        isBound = this.saslSession?.mechanism === 'SCRAM-SHA-256-PLUS';
        check();
      });
      for (const message of otherLogins) this.connection.on(message, check);
    }
  };
}

/** Returns a client that sends the password itself only to a server with a trusted certificate for its host name. */
export function withGuardedPassword(Base: Constructor): Constructor {
  return class extends Base {
    constructor(options?: ClientConfig) {
      super(options);
      this.connection.on('authenticationCleartextPassword', () => {
        const { stream } = this.connection;
        const isSigned = stream instanceof TLSSocket && stream.authorized;
        if (isSigned && !checkServerIdentity(this.host, stream.getPeerCertificate())) return;
        refuse(
          this,
          'the server asks for the password in clear text, but has no trusted certificate for its host name. Name its authority in sslrootcert, or let it use scram-sha-256. Or accept the risk: give dlock a copy of the URL with sslmode=no-verify, or with sslmode=disable for a local proxy',
        );
      });
    }
  };
}
