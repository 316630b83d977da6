/** Checks the answers of servers. An unexpected answer is an error, never a grant. */
import { shown } from '../../base/errors/shown.js';

export function parseBoolean(value: unknown): boolean {
  if (typeof value === 'boolean') return value;
  throw unexpected(value);
}

/** Returns the error for an unexpected answer. It shows only an object's field names: a value may be a token. */
export function unexpected(answer: unknown): TypeError {
  const isObject = Object(answer) === answer;
  const text = isObject ? `{ ${Object.keys(Object(answer)).join(', ')} }` : shown(answer);
  return new TypeError(`unexpected answer ${text.slice(0, 200)}`);
}
