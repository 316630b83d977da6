/** What the readers in this folder return, and the findings that several of them share. */
import { clock } from '../../base/time/clock.js';
import type { Duplicate } from '../../stores/shared/server-access.js';
import { type Finding, finding, where } from '../findings.js';
import type { Subject } from '../subject.js';

/** What the settings of a server and its client say. */
export interface Reading {
  readonly location: string;
  readonly findings: readonly Finding[];
  /** The address of the application's client, for messages. */
  readonly address?: string | undefined;
  /** Identifies the running servers. No other server has such an id, not even one that was restored from a backup. */
  readonly serverIds?: readonly string[];
  /** True if further connections would show nothing, as with a client that learns the primary from the servers. */
  readonly reachesOneServer?: boolean;
  /** Creates a store over a duplicate of the client. Absent if the client cannot be duplicated. */
  readonly duplicate?: ((prefix?: string) => Duplicate) | undefined;
}

/**
 * Locks do not need the two clocks to agree. But if they differ much, one of them may be corrected in a large step.
 *
 * @param serverTime was read after `sentAt`, which is by the clock of this machine. Both are milliseconds since 1970.
 */
export function clockFindings(serverTime: number, sentAt: number, { ttl }: Subject): Finding[] {
  const offset = Math.max(sentAt - serverTime, serverTime - clock.wall());
  return where([
    offset > Math.max(ttl / 3, 2_000),
    'clock',
    `The clocks of the server and of this machine differ by ${Math.round(offset / 1_000)} s. That does no harm by itself, but leases end early when either clock is set forward. Keep both in step, as chrony does.`,
  ]);
}

export function listenerFindings(client: { listenerCount?(event: string): number }): Finding[] {
  return where([
    client.listenerCount?.('error') === 0,
    'client-setting',
    "The client has no listener for 'error', so a lost connection ends the process. Add one.",
  ]);
}

/** @param what such as `table dlock_locks`. The first lock creates it, so a new deployment is sound without it. */
export function notCreated(what: string): Finding {
  return finding(
    'not-created',
    `There is no ${what} yet. The first lock creates it, if the user may. The check creates nothing, and so has tried no lock. Take a lock, and run the check again. If you have taken locks before, they are somewhere else.`,
  );
}

/** @param evidence what shows it, such as the server's error. */
export function readOnly(evidence: string): Finding {
  const message = `The server refuses writes, as a replica does (${evidence}). Connect to the primary.`;
  return finding('replica', message);
}

/** No lock is tried on a possible replica, since a write there could break its replication or a later failover. */
export function possibleReplica(sign: string, remedy = ''): Finding {
  return finding(
    'possible-replica',
    `${sign}, so this server may be a replica. The check has therefore tried no lock. Make sure that all processes use the primary. ${remedy}`.trim(),
  );
}

export function tableMissing(table: string): Finding {
  return finding(
    'table-missing',
    `There is no table ${table} that this user can use, so every request fails. Create it as schema() defines it, grant the user its permissions, or correct the name of the table.`,
  );
}

export function inTransaction(): Finding {
  return finding(
    'uncommitted',
    "The store's client has a connection with an open transaction, or with autocommit off. The store refuses to take locks there. With allowTransaction, a rollback gives them a second holder instead. Give the store a pool of its own.",
  );
}

/** The finding for a server that the store refuses because of eviction, unless the user has accepted that risk. */
export function evictionFinding(cause: string, remedy: string, allowEviction: boolean): Finding {
  return allowEviction
    ? finding(
        'eviction-allowed',
        `${cause}. allowEviction accepts that a job can then run twice. ${remedy}.`,
      )
    : finding(
        'eviction',
        `${cause}. The store refuses it, unless allowEviction is set. ${remedy}.`,
      );
}
