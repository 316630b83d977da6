/**
 * Finds credentials in the errors of clients and servers.
 *
 * The places where errors quote credentials are always hidden. That is all Dlock can do for the application's client,
 * whose password it does not know. The password of a URL that Dlock has opened is also hidden wherever else it occurs.
 */
import { escaped } from './escaped.js';

/** The first group of each pattern stays visible. */
const quotes = [
  // Redis quotes the arguments of a command that it does not know. It does not escape them, so the whole line goes.
  // A line that is hidden already stays as it is, since a quorum appends the answers of its other stores.
  /(\b(?:auth|hello)['`], with args beginning with: )(?!\*{3})\S[^\n]*/gi,
  // AWS quotes the headers of a request whose signature it refuses.
  /(x-amz-security-token:|AWS4-HMAC-SHA256 Credential=) *[^\s,]+/gi,
  // Clients quote the URL of a server. The user goes, too, since `redis://word@host` has the password in that place.
  /(:\/\/)[^\s/]+(?=@)/g,
];

/**
 * The forms of a password that can be hidden wherever they occur. A password that may occur by chance has none, since
 * hiding it would reveal it: `*** authentication failed for user "***"` is easy to complete.
 *
 * @param visible what messages may show anyway: the user, and the URL without credentials.
 */
export function formsToHide(password: string | undefined, visible: string): string[] {
  const wordOrNumber = /^(.{0,3}|[A-Za-z][a-z]{0,13}|\d{0,5})$/;
  if (!password || wordOrNumber.test(password) || visible.includes(password)) return [];
  return [encodeURIComponent(password.toWellFormed()), ...new Set([password, escaped(password)])];
}

/** @param passwords from `formsToHide`. */
export function textWithoutCredentials(text: string, passwords: readonly string[] = []): string {
  const hidden = passwords.reduce((rest, password) => rest.replaceAll(password, '***'), text);
  return quotes.reduce((rest, quote) => rest.replace(quote, '$1***'), hidden);
}

/** The replacement for a field of an error that has credentials. Undefined for any other field. */
export function fieldWithoutCredentials(field: unknown): object | undefined {
  if (typeof field !== 'object' || field === null || field instanceof Error) return undefined;
  const own = (key: string) => Object.getOwnPropertyDescriptor(field, key)?.value;
  // ioredis and iovalkey fail all requests with the error of a refused login, which has that `command`.
  if (Array.isArray(own('args')) && /^(auth|hello)$/i.test(own('name'))) {
    return { ...field, args: own('args').map(() => '***') };
  }
  // In the `$response` of the AWS SDK, the body is a stream that has been read. It refers to the signed request.
  if (own('statusCode') && own('body')?.req) {
    return Object.setPrototypeOf({ ...field, body: undefined }, Object.getPrototypeOf(field));
  }
  return undefined;
}
