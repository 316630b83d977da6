/** Sends prepared statements through pg, which saves the server most of its work. */
import { hash } from 'node:crypto';
import type { PgClient, PostgresQuery } from './clients.js';
import { sqlStateOf } from './errors.js';

/** A connection, or a pool of them. */
export type PgSender = Pick<PgClient, 'query'>;

/** Whether the connection does not know a prepared statement, or already has another one of that name. */
const isNotPrepared = (error: unknown) => ['26000', '42P05'].includes(sqlStateOf(error) ?? '');

/**
 * A pooler may send each statement over another connection, where it is not prepared. After the first such error,
 * statements are no longer prepared.
 */
export function preparing(send: PgSender['query']): PostgresQuery {
  let prepares = true;
  return async (text, values) => {
    if (prepares) {
      try {
        return await send({ name: nameOf(text), text, values });
      } catch (error) {
        if (!isNotPrepared(error)) throw error;
        prepares = false;
      }
    }
    return send({ text, values });
  };
}

const names = new Map<string, string>();

function nameOf(text: string): string {
  const name = names.get(text) ?? `dlock_${hash('sha1', text)}`;
  names.set(text, name);
  return name;
}
