/** Starts the server on which a scheduler keeps its state. */
import { startPostgres } from '../../tests/support/servers/postgres.js';
import { type OwnServer, startMemcached, startRedis } from '../../tests/support/servers.js';
import { onHost } from '../servers.js';
import type { Scheduler } from './scheduler.js';

const starters: Record<Scheduler['store'], () => Promise<OwnServer>> = {
  redis: () => startRedis([], onHost),
  'persistent redis': () => startRedis(['--appendonly', 'yes'], onHost),
  memcached: () => startMemcached([], onHost),
  // Some thirty application servers share it.
  postgres: () => startPostgres(['-c', 'max_connections=200']),
};

export function startStore({ store }: Scheduler): Promise<OwnServer> {
  return starters[store]();
}
