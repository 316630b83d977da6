/** Transactions of etcd: conditions and operations in one atomic step. */
import { unexpected } from '../shared/replies.js';
import { type Json, list, type Pair, pairOf, revisionOf } from './answers.js';
import type { Gateway, Repetition } from './gateway.js';

/** The keys from `key` up to, but not including, `range_end`. */
export interface Range extends Json {
  readonly key: string;
  readonly range_end: string;
}

export function encode(text: string): string {
  return Buffer.from(text).toString('base64');
}

/** Conditions. The revisions of a missing key are 0. */
export const compare = {
  value: (key: string, value: string): Json => ({ key, target: 'VALUE', value: encode(value) }),
  /** The key was last changed at this revision. */
  modified: (key: string, mod_revision: number): Json => ({ key, target: 'MOD', mod_revision }),
  /** The key was created at this revision. */
  created: (key: string, create_revision: number): Json => ({
    key,
    target: 'CREATE',
    create_revision,
  }),
  exists: (key: string): Json => ({
    key,
    target: 'CREATE',
    result: 'GREATER',
    create_revision: 0,
  }),
  /** The range has no keys. */
  isEmpty: (range: Range): Json => ({ ...range, target: 'CREATE', create_revision: 0 }),
};

/** Operations. Each returns the pairs that it read, changed or deleted, as they were before. */
export const operation = {
  read: (key: string): Json => ({ request_range: { key } }),
  /** Reads the oldest keys of a range, in the order of their creation. */
  first: (range: Range, limit: number): Json => ({
    request_range: { ...range, limit, sort_target: 'CREATE', sort_order: 'ASCEND' },
  }),
  put: (key: string, value: string, lease: string): Json => ({
    request_put: { key, value: encode(value), lease, prev_kv: true },
  }),
  /** Sets the value of an existing key, which keeps its lease. */
  replace: (key: string, value: string): Json => ({
    request_put: { key, value: encode(value), ignore_lease: true, prev_kv: true },
  }),
  remove: (key: string): Json => ({ request_delete_range: { key, prev_kv: true } }),
};

export interface Transaction {
  /** The conditions. Default: none. */
  readonly when?: readonly Json[];
  /** The operations if all conditions hold. */
  readonly does: readonly Json[];
  /** The operations if a condition does not hold. Default: none. */
  readonly otherwise?: readonly Json[];
}

export interface Outcome {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** The revision of the cluster. A transaction that changes keys creates a new one. */
  readonly revision: number;
  /** The pairs that each operation of `does` or `otherwise` has returned. */
  readonly results: readonly (readonly Pair[])[];
}

export async function transact(
  gateway: Gateway,
  { when = [], does, otherwise = [] }: Transaction,
  repetition: Repetition = 'once',
): Promise<Outcome> {
  const body = { compare: when, success: does, failure: otherwise };
  const answer = await gateway.call('kv/txn', body, repetition);
  const { succeeded = false } = answer;
  const responses = list(answer.responses, answer);
  const expected = succeeded ? does : otherwise;
  if (typeof succeeded !== 'boolean' || responses.length !== expected.length) {
    throw unexpected(answer);
  }
  return {
    succeeded,
    revision: revisionOf(answer),
    results: responses.map((response) => pairsOf(response)),
  };
}

function pairsOf(response: Json): Pair[] {
  const { response_range: range, response_put: put, response_delete_range: deleted } = response;
  const { kvs, prev_kv, prev_kvs } = Object(range ?? put ?? deleted) as Json;
  const found = prev_kv === undefined ? (kvs ?? prev_kvs) : [prev_kv];
  return list(found, response).map(pairOf);
}
