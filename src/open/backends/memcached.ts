/** Memcached. */

import { type Backend, ready } from '../backend.js';
import { connectTimeout, loadClient, tooOld } from '../client.js';
import { UsageError } from '../errors.js';
import type { Scheme } from '../url.js';

const scheme: Scheme = {
  names: ['memcache', 'memcached'],
  form: 'memcache://host[:port]',
  port: 11_211,
};

export const memcached: Backend = {
  schemes: [scheme],
  async load({ hosts: [address], credentials }, { prefix, ttl, timeout, owner }) {
    if (!address || credentials.username || credentials.password) {
      throw new UsageError(`dlock cannot log in to Memcached: its URL is ${scheme.form}`);
    }
    const { MemcacheStore } = await import('../../stores/memcache/index.js');
    const { MemcacheClient } = await loadClient('memcache-client');
    if (!MemcacheClient) throw tooOld('memcache-client', '1');
    const server = new Address(address.host, address.port) as unknown as string;
    const client = new MemcacheClient({ server: { server }, connectTimeout });
    const store = new MemcacheStore(client, { prefix, ttl, timeout, owner });
    return ready({
      store,
      server: { kind: 'memcached', client, address },
      close: () => client.shutdown(),
    });
  },
};

/**
 * Looks like the string `host:port` to the client. The client splits it at every colon, which would break an IPv6
 * address, so `split` returns the right parts.
 */
class Address extends String {
  /** MemcacheStore reads this to see that there is only one server. */
  readonly server = this.toString();
  readonly #parts: string[];

  constructor(host: string, port: number) {
    super(`${host}:${port}`);
    this.#parts = [host, `${port}`];
  }

  override split(): string[] {
    return this.#parts;
  }
}
