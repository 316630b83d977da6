/** Reads the certificates and keys for TLS. The parameters of a URL hold the paths of these PEM files. */
import { readFileSync } from 'node:fs';
import { UnusableStore } from './client.js';
import { UsageError } from './errors.js';

/** The contents of the files, as options for `tls.connect`. */
export interface TlsFiles {
  /** The certificates of the trusted authorities. They replace those that Node.js trusts. */
  readonly ca?: Buffer;
  /** The client's own certificate, for servers that require one. */
  readonly cert?: Buffer;
  /** The private key for `cert`. */
  readonly key?: Buffer;
}

/**
 * @param names the names of the parameters for the authority, the certificate and its key.
 * @returns a function that reads the files. It throws an UnusableStore if a file cannot be read.
 * @throws UsageError if the URL has a certificate without a key, or a key without a certificate.
 */
export function tlsFiles(
  parameters: Readonly<Record<string, string | undefined>>,
  names: readonly [ca: string, cert: string, key: string],
): () => TlsFiles {
  const [ca, cert, key] = names.map((name) => parameters[name]);
  if ((cert === undefined) !== (key === undefined)) {
    throw new UsageError(`the parameters ${names[1]} and ${names[2]} of a URL need each other`);
  }
  return () => {
    try {
      return {
        ...(ca && { ca: readFileSync(ca) }),
        ...(cert && { cert: readFileSync(cert) }),
        ...(key && { key: readFileSync(key) }),
      };
    } catch (error) {
      throw new UnusableStore((error as Error).message);
    }
  };
}

/** Returns a function that tells whether any of the files has changed since this call. */
export function watchForRenewal(paths: readonly (string | undefined)[] = []): () => boolean {
  const read = (path: string | undefined) => {
    try {
      return path && readFileSync(path, 'base64');
    } catch {
      return undefined; // the next client reports it
    }
  };
  const before = paths.map(read);
  return () => paths.some((path, index) => read(path) !== before[index]);
}
