/** Starts a Redis server with TLS on this machine, and creates certificates. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { remove as removeDirectory, temporaryDirectory } from './directories.js';
import { provide } from './install.js';
import { redis } from './kinds.js';
import { onFreePort } from './ports.js';
import { startProcess } from './processes.js';

export interface TlsRedis extends AsyncDisposable {
  readonly url: string;
  /** The self-signed certificate of the server, as PEM. */
  readonly certificate: string;
  /** The paths of the certificate and its key. */
  readonly files: { readonly certificate: string; readonly key: string };
  stop(): Promise<void>;
}

/**
 * Needs redis-server (with TLS, like Debian's) and openssl, or unpacks them.
 *
 * @param clients whether a client needs a certificate. The one of the server will do.
 */
export async function startTlsRedis(clients: 'any' | 'certified' = 'any'): Promise<TlsRedis> {
  await provide(redis);
  const { certificate, files, remove } = await selfSigned();
  const identity = ['--tls-cert-file', files.certificate, '--tls-key-file', files.key];
  return onFreePort(async (port) => {
    const authority = ['--tls-ca-cert-file', files.certificate];
    const auth = ['--tls-auth-clients', clients === 'certified' ? 'yes' : 'no'];
    const tls = ['--tls-port', `${port}`, ...identity, ...authority, ...auth];
    const server = await startProcess(redis, tls);
    const stop = async () => {
      await server.stop();
      remove();
    };
    return {
      url: `rediss://localhost:${port}`,
      certificate,
      files,
      stop,
      [Symbol.asyncDispose]: stop,
    };
  });
}

/** A self-signed certificate for `localhost` and its key, in a new directory. */
export async function selfSigned() {
  await provide({ program: 'openssl', debianPackage: 'openssl' });
  const directory = temporaryDirectory();
  const files = {
    certificate: join(directory, 'certificate.pem'),
    key: join(directory, 'key.pem'),
  };
  const request = '-x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1';
  const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost'];
  const out = ['-keyout', files.key, '-out', files.certificate];
  await execa('openssl', ['req', ...request.split(' '), ...subject, ...out]);
  const certificate = await readFile(files.certificate, 'utf8');
  return { certificate, files, remove: () => removeDirectory(directory) };
}
