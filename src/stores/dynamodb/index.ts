/**
 * Locks in a table of Amazon DynamoDB.
 *
 * @module dlock-js/dynamodb
 */
import { requirements } from '../../base/arguments.js';
import type { WithDurations } from '../../base/duration.js';
import type { Attempt, LockStore } from '../../store.js';
import { CasLocks, type LockSnapshot } from '../shared/cas/cas-locks.js';
import { QueuedLock } from '../shared/cas/queued-lock.js';
import { readOptions, type StoreOptions } from '../shared/options.js';
import { readableId } from '../shared/readable-id.js';
import type { DynamoClient } from './client.js';
import { Table } from './table.js';

export type { DynamoClient };

/** The options of a {@link DynamoStore}. */
export interface DynamoStoreOptions extends StoreOptions {
  /** The name of the table, or its ARN. Default: `dlock_locks`. */
  table?: string | undefined;
}

/**
 * Returns the definition of the table: the properties of an `AWS::DynamoDB::Table` in CloudFormation. In the SDK, pass
 * `TimeToLiveSpecification` to `updateTimeToLive()`, and all other properties to `createTable()`. With the time to
 * live, DynamoDB deletes unused locks.
 */
export function schema(table = defaultTable) {
  return {
    TableName: table,
    BillingMode: 'PAY_PER_REQUEST' as const,
    AttributeDefinitions: [{ AttributeName: 'name', AttributeType: 'S' as const }],
    KeySchema: [{ AttributeName: 'name', KeyType: 'HASH' as const }],
    TimeToLiveSpecification: { AttributeName: 'expires', Enabled: true },
  };
}

const defaultTable = 'dlock_locks';
const tableName = /^([\w.-]{3,255}|arn:\S+:table\/[\w.-]+)$/;

/**
 * How far the time of an answer may be behind the real time, in milliseconds: it is rounded down to whole seconds, and
 * the clocks of the service may differ a little.
 */
const clockError = 1_500;

/** After how many milliseconds without use DynamoDB may delete a lock. */
const day = 24 * 3_600_000;

/**
 * Locks shared by everything that uses the same table in the same region. Waiting processes poll. Times are those of
 * the service, from the headers of its answers, so the clocks of the processes do not matter.
 *
 * The store never closes the client.
 *
 * ```ts
 * const store = new DynamoStore(new DynamoDBClient({ region: 'eu-central-1' }));
 * ```
 */
export class DynamoStore implements LockStore {
  readonly ttl: number;
  readonly timeout: number;
  /** Keeps the expiry, in milliseconds since 1970, an exact number. */
  readonly maxTtl = 2 ** 52;
  /** Half of the sockets that a client has by default. */
  readonly maxAttemptsInFlight: number = 25;
  readonly sharesRefusals: boolean = true;
  readonly #table: Table;
  readonly #locks: CasLocks;

  /** @throws TypeError or RangeError for an unsupported client or invalid options. */
  constructor(client: DynamoClient, options?: WithDurations<DynamoStoreOptions>) {
    const limits = { maxTtl: this.maxTtl, others: ['table'] };
    const { ttl, timeout } = readOptions('DynamoStore', options, limits);
    const { table = defaultTable } = options ?? {};
    const isTable = typeof table === 'string' && tableName.test(table);
    requirements('DynamoStore')(
      TypeError,
      isTable,
      'table',
      'be the name or ARN of a table',
      table,
    );
    this.ttl = ttl;
    this.timeout = timeout;
    this.#table = new Table(client, table, timeout);
    this.#locks = new CasLocks(timeout, (name) => this.#find(readableId(name)));
  }

  acquire(name: string, token: string, ttl: number, patience?: number): Promise<Attempt> {
    return this.#locks.acquire(name, token, ttl, 1, patience);
  }

  acquireShared(
    name: string,
    token: string,
    ttl: number,
    limit: number,
    patience?: number,
  ): Promise<Attempt> {
    return this.#locks.acquire(name, token, ttl, limit, patience);
  }

  extend(name: string, token: string, ttl: number): Promise<boolean> {
    return this.#locks.extend(name, token, ttl);
  }

  release(name: string, token: string, heir?: string): Promise<boolean> {
    return this.#locks.release(name, token, heir);
  }

  async #find(name: string): Promise<LockSnapshot> {
    const { state, now } = await this.#table.read(name);
    // In JSON, a limit of Infinity is null.
    const revive = (_: string, value: unknown) => value ?? Infinity;
    const { fence, holders, queue } = JSON.parse(state ?? '{"fence":0}', revive);
    const lock = new QueuedLock(holders, queue, clockError);
    const swap = (fence: number) => {
      const next = JSON.stringify({ fence, holders: [...lock.holders], queue: [...lock.queue] });
      const all = [...lock.holders.values(), ...lock.queue.values()];
      const end = Math.max(now, ...all.map(({ end }) => end));
      return this.#table.swap(name, state, next, Math.ceil((end + day) / 1_000));
    };
    return { lock, now, fence, swap };
  }
}
