/** Imports the clients of the stores, which are optional packages. */
import { reasonOf } from '../base/errors/errors.js';

/** The store cannot be used. No lock was requested. */
export class UnusableStore extends Error {}

/** The package of a store's client is not installed. */
export class MissingClient extends UnusableStore {
  constructor(
    readonly client: string,
    cause: unknown,
  ) {
    super(`the store needs the package ${client}: npm install ${client}`, { cause });
  }
}

/** The error for a client that is installed, but older than `version`. */
export function tooOld(client: ClientName, version: string): UnusableStore {
  return new UnusableStore(
    `the package ${client} must be version ${version} or later: npm install ${client}@latest`,
  );
}

interface Clients {
  '@aws-sdk/client-dynamodb': unknown;
  'memcache-client': typeof import('memcache-client');
  mongodb: typeof import('mongodb');
  mysql2: typeof import('mysql2');
  pg: typeof import('pg');
  redis: typeof import('redis');
}

type ClientName = keyof Clients;

/**
 * Each import is a literal directly in the `try` block. Bundlers then include the clients that are installed, and
 * tolerate that the others are missing.
 *
 * @throws MissingClient.
 */
export function loadClient<Name extends ClientName>(name: Name): Promise<Clients[Name]>;
export async function loadClient(name: ClientName): Promise<unknown> {
  try {
    switch (name) {
      case '@aws-sdk/client-dynamodb':
        // With the cast, compiling this file does not need the types of the SDK.
        return await import('@aws-sdk/client-dynamodb' as string);
      case 'memcache-client':
        return await import('memcache-client');
      case 'mongodb':
        return await import('mongodb');
      case 'mysql2':
        return await import('mysql2');
      case 'pg': {
        // Older versions have no named exports.
        const pg = await import('pg');
        return pg.default ?? pg;
      }
      case 'redis':
        return await import('redis');
    }
  } catch (error) {
    if (!/MODULE_NOT_FOUND$/.test(Object(error).code)) throw error;
    const [reason = ''] = reasonOf(error).split('\n');
    // Every runtime quotes the module that it could not find, before it names the importing file.
    const [, missing = name] = /['"]([^'"]+)['"]/.exec(reason) ?? [];
    if (missing === name) throw new MissingClient(name, error);
    throw new UnusableStore(`the package ${name} is installed, but cannot be loaded: ${reason}`, {
      cause: error,
    });
  }
}
