/**
 * Removes passwords from the errors of clients and servers.
 *
 * Hiding every occurrence of a password can reveal it: `*** authentication failed for user "***"` is easy to complete.
 * So the places where errors quote credentials are always hidden, and other occurrences only if they cannot be chance.
 */
import { causesOf } from '../base/errors/errors.js';

/**
 * The forms of a password that can be hidden wherever they occur.
 *
 * @param known what messages may show anyway: the user, and the URL without credentials.
 */
export function secretsOf(password: string | undefined, known: string): string[] {
  const wordOrNumber = /^(.{0,3}|[A-Za-z][a-z]{0,13}|\d{0,5})$/;
  if (!password || wordOrNumber.test(password) || known.includes(password)) return [];
  return [encodeURIComponent(password.toWellFormed()), password];
}

export function redacted(text: string, secrets: readonly string[] = []): string {
  return (
    secrets
      .reduce((rest, secret) => rest.replaceAll(secret, '***'), text)
      .replace(/:\/\/[^\s/]*@/g, '://***@')
      // Redis quotes the arguments of a command that it does not know, such as HELLO or AUTH.
      .replace(/(with args beginning with:) \S.*/g, '$1 ***')
  );
}

/** Changes the error and its causes in place, so that they keep their classes and codes. */
export function redactError(error: unknown, secrets?: readonly string[]): unknown {
  for (const each of causesOf(error)) {
    for (const property of ['stack', 'message']) {
      const text: unknown = Object(each)[property];
      const value = typeof text === 'string' ? redacted(text, secrets) : text;
      if (value !== text) Reflect.defineProperty(Object(each), property, { value });
    }
  }
  return error;
}
