/** The advisory locks of PostgreSQL, which its users would otherwise take. */
import type { PoolClient } from 'pg';
import { openPg } from './clients.js';
import type { Contestant } from './contestant.js';

const reason = 'it is measured only with free locks';
const key = (name: string) => `hashtextextended(${name}, 0)`;

const statements = {
  lock: `SELECT pg_try_advisory_lock(${key('$1')}) AS done`,
  unlock: `SELECT pg_advisory_unlock(${key('$1')}) AS done`,
  lockShared: `SELECT pg_try_advisory_lock_shared(${key('$1')}) AS done`,
  unlockShared: `SELECT pg_advisory_unlock_shared(${key('$1')}) AS done`,
  lockAll: `SELECT bool_and(pg_try_advisory_lock(${key('name')})) AS done FROM unnest($1::text[]) AS name`,
  unlockAll: `SELECT bool_and(pg_advisory_unlock(${key('name')})) AS done FROM unnest($1::text[]) AS name`,
};

function advisory(name: string, isPrepared: boolean): Contestant {
  const run = async (client: PoolClient, statement: keyof typeof statements, value: unknown) => {
    const query = { text: statements[statement], values: [value] };
    const { rows } = await client.query(isPrepared ? { ...query, name: statement } : query);
    if (!rows[0]?.done) throw new Error(`${statement} has failed`);
  };
  return {
    name,
    packages: ['pg'],
    server: 'postgres',
    settings: `session locks by pg_try_advisory_lock, ${isPrepared ? 'as prepared statements' : 'as pg sends them by default'}; each holder keeps a connection of the pool; several locks are one statement`,
    lacks: { waiting: reason, telling: reason },
    key: (name) => name,
    async open({ postgres, poolSize }) {
      const pool = await openPg(postgres, poolSize);
      const take = async (kind: '' | 'Shared' | 'All', value: unknown) => {
        const client = await pool.connect();
        await run(client, `lock${kind}`, value);
        return () => run(client, `unlock${kind}`, value).finally(() => client.release());
      };
      const refuse = () => Promise.reject(new Error(reason));
      return {
        cycle: async (name) => (await take('', name))(),
        cycleAll: async (names) => (await take('All', names))(),
        share: (name) => take('Shared', name),
        section: refuse,
        hold: refuse,
      };
    },
  };
}

export const advisoryLocks = advisory('advisory locks', false);
export const preparedAdvisoryLocks = advisory('advisory locks, prepared', true);
