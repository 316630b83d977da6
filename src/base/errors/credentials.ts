/**
 * The places where clients and servers put credentials into an error. Dlock does not know the password of the
 * application's client, so it cannot search for the password itself.
 */

/** The first group of each pattern stays visible. */
const quotes = [
  // Redis quotes the arguments of a command that it does not know. It does not escape them, so the whole line goes.
  /(\b(?:auth|hello)['`], with args beginning with: )['`][^\n]*/gi,
  // AWS quotes the headers of a request whose signature it refuses.
  /(x-amz-security-token:|AWS4-HMAC-SHA256 Credential=) *[^\s,]+/gi,
  // Clients quote the URL of a server, with its password.
  /(:\/\/[^\s/:]*:)[^\s/]+(?=@)/g,
];

export function textWithoutCredentials(text: string): string {
  return quotes.reduce((rest, quote) => rest.replace(quote, '$1***'), text);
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
