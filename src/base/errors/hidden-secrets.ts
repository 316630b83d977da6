/**
 * Keeps tokens and credentials out of errors. A person who reads a token in a log can release its lock. Clients put the
 * request that failed into the message, the stack, and fields such as `command.args`, `sql`, `parameters` or `path`.
 * Servers quote rows, which have the tokens of other holders, too.
 */
import { fieldWithoutCredentials, textWithoutCredentials } from './credentials.js';
import { DlockError } from './errors.js';
import { escapedMessage, escapedStack } from './escaped.js';

/** How many of a token's 32 hexadecimal digits stay visible. Events show the same number. */
const shownDigits = 8;

/** The secrets that the caller knows. Others are found only by their form, or by the place where they stand. */
export interface KnownSecrets {
  /** The token of the request. It is also found if a client or a server has cut off its end. */
  readonly token?: string | undefined;
  /** The passwords of an opened store, from `formsToHide`. */
  readonly passwords?: readonly string[] | undefined;
}

/** Shortens each token in a text, and hides credentials. */
export function textWithoutSecrets(text: string, { token, passwords }: KnownSecrets = {}): string {
  return textWithoutCredentials(text, passwords).replace(/[0-9a-f]{9,}/g, (digits) => {
    const isToken =
      digits.length === 32 || (token && digits.includes(token.slice(0, shownDigits + 1)));
    return isToken ? `${digits.slice(0, shownDigits)}...` : digits;
  });
}

/**
 * Returns the error itself if it has no secrets. Otherwise returns a copy of the same class without them, since
 * the client may still use the error's fields, and some are read-only. A message with control characters also leads to
 * a copy, in which they are escaped: loggers print the message and the stack of a cause as they are.
 *
 * It looks into errors, arrays and plain objects, but not into other instances, such as the socket of a client.
 */
export function withoutSecrets(error: unknown, known?: KnownSecrets): unknown {
  return cleaned(error, known, escapedField);
}

/** Hides secrets, but escapes nothing. For an error that may go back to the code that threw it. */
export function withoutSecretsUnescaped(error: unknown, known: KnownSecrets): unknown {
  return cleaned(error, known, (_key, value) => value);
}

function cleaned(
  error: unknown,
  known: KnownSecrets | undefined,
  show: typeof escapedField,
): unknown {
  const needsEscapes = ([key, { value }]: [PropertyKey, PropertyDescriptor]) =>
    key === 'message' && show(key, value) !== value;
  const isUnsafe = (start: unknown) => {
    const parts = new Set([start]);
    for (const part of parts) {
      if (typeof part === 'string' && textWithoutSecrets(part, known) !== part) return true;
      if (fieldWithoutCredentials(part)) return true;
      const fields = fieldsOf(part);
      if (fields.some(needsEscapes)) return true;
      for (const [, { value }] of fields) parts.add(value);
    }
    return false;
  };
  /** The copies made so far, by their originals, since causes may refer to each other. */
  const copies = new Map<unknown, object>();
  const clean = (part: unknown): unknown => {
    if (typeof part === 'string') return textWithoutSecrets(part, known);
    const replacement = fieldWithoutCredentials(part);
    if (replacement) return replacement;
    if (copies.has(part) || !isUnsafe(part)) return copies.get(part) ?? part;
    const blank = isError(part) ? new Error() : Array.isArray(part) ? [] : {};
    const copy = Object.setPrototypeOf(blank, Object.getPrototypeOf(part));
    copies.set(part, copy);
    for (const [key, { value, enumerable = false }] of fieldsOf(part)) {
      const safe = show(key, clean(value));
      const field = { value: safe, enumerable, writable: true, configurable: true };
      Reflect.defineProperty(copy, key, field);
    }
    return copy;
  };
  try {
    return clean(error);
  } catch {
    return error; // it cannot be read, and so cannot be logged either
  }
}

/** Other fields, such as `path`, are for programs, and stay exact. */
function escapedField(key: PropertyKey, value: unknown): unknown {
  if (typeof value !== 'string') return value;
  if (key === 'stack') return escapedStack(value);
  return key === 'message' ? escapedMessage(value) : value;
}

/** `instanceof` alone would miss some errors, since each context of node:vm has an Error class of its own. */
function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}

/**
 * The fields to search for secrets. Dlock's own errors are skipped: they contain none, and the name of their lock
 * may look like a token.
 */
function fieldsOf(value: unknown): [PropertyKey, PropertyDescriptor][] {
  if (typeof value !== 'object' || value === null || value instanceof DlockError) return [];
  // The prototype of a plain object has no prototype itself, in every context of node:vm.
  const isPlain = !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value);
  if (!isPlain && !Array.isArray(value) && !isError(value)) return [];
  // These may be getters of the class, as in a DOMException.
  const usual = isError(value) ? ['name', 'message', 'code', 'stack'] : [];
  const keys = new Set([...usual.filter((key) => key in value), ...Reflect.ownKeys(value)]);
  return [...keys].map((key) => {
    const enumerable = Object.prototype.propertyIsEnumerable.call(value, key);
    return [key, { value: Reflect.get(value, key), enumerable }];
  });
}
