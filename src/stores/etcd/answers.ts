/** Reads the JSON of etcd. It has 64-bit numbers as text, and leaves out fields that are 0, false or empty. */
import { unexpected } from '../shared/replies.js';

export type Json = Readonly<Record<string, unknown>>;

/** An error that etcd has answered. */
export class EtcdError extends Error {
  /** The status code of gRPC. */
  readonly status: number;

  constructor(message: string, status: number) {
    super(message);
    this.name = 'EtcdError';
    this.status = status;
  }
}

/** Status codes of gRPC. */
export const [invalidArgument, notFound, permissionDenied, unavailable, unauthenticated] = [
  3, 5, 7, 14, 16,
];

/** Returns undefined for anything but a JSON object. */
export function parse(text: string): Json | undefined {
  try {
    const value = JSON.parse(text);
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined; // such as the page of a proxy, or half an answer
  }
}

/**
 * Reads an error of etcd. In a stream, the field `error` is an object. In a plain answer, that field is the message,
 * and the code is beside it.
 */
export function errorOf(answer: Json): EtcdError {
  const { message, code, grpc_code } = Object(
    typeof answer.error === 'object' ? answer.error : answer,
  ) as Json;
  // A proxy in front of etcd may send errors of any shape.
  const text = [message, answer.error].find((each) => typeof each === 'string');
  return new EtcdError(text ?? unexpected(answer).message, Number(grpc_code ?? code ?? 2));
}

/** Reads a whole number of at least 0, which is absent if it is 0. */
export function count(value: unknown, answer: unknown): number {
  const number = value === undefined ? 0 : Number(value);
  if (Number.isSafeInteger(number) && number >= 0) return number;
  throw unexpected(answer);
}

/** Reads the revision of the cluster, which is in every answer about keys. */
export function revisionOf(answer: Json): number {
  const revision = count((Object(answer.header) as Json).revision, answer);
  if (revision > 0) return revision;
  throw unexpected(answer);
}

export function list(value: unknown, answer: unknown): readonly Json[] {
  if (value === undefined) return [];
  if (Array.isArray(value) && value.every((each) => Object(each) === each)) return value;
  throw unexpected(answer);
}

/** A key and its value. */
export interface Pair {
  /** The key in base64, as etcd sends it. */
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  /** The id of the lease with which the key expires, if it has one. */
  readonly lease: string | undefined;
}

export function pairOf(kv: Json): Pair {
  const { key, value = '', lease } = kv;
  const isPair = typeof key === 'string' && typeof value === 'string';
  if (!isPair || (lease !== undefined && typeof lease !== 'string')) throw unexpected(kv);
  return {
    key,
    value: Buffer.from(value, 'base64').toString(),
    createRevision: count(kv.create_revision, kv),
    modRevision: count(kv.mod_revision, kv),
    lease,
  };
}
