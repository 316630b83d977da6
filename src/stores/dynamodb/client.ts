/** The clients of the AWS SDK that a DynamoStore takes, and messages for everything else that is passed by mistake. */
import { clientShown } from '../shared/clients.js';

/**
 * The part that the store needs of a `DynamoDB` of `@aws-sdk/client-dynamodb`, or a `DynamoDBDocument` of
 * `@aws-sdk/lib-dynamodb`.
 */
export type DynamoClient = {
  /** The store adds a middleware that reads the time of each answer. */
  readonly middlewareStack: Record<'add', (layer: never, options: never) => void>;
} & (Record<'getItem' | 'putItem', Send> | Record<'get' | 'put', Send>);

type Send = (input: never) => Promise<unknown>;

/** @throws TypeError for an unsupported client. The message says what to pass instead. */
export function checkDynamoClient(given: unknown): void {
  const has = (name: string) => typeof Object(given)[name] === 'function';
  const isOfSdk3 = typeof Object(given).middlewareStack?.add === 'function';
  if (isOfSdk3 && ((has('getItem') && has('putItem')) || (has('get') && has('put')))) return;
  throw new TypeError(`DynamoStore needs a DynamoDB of @aws-sdk/client-dynamodb, not ${shown()}`);

  function shown(): string {
    // A `DynamoDBClient` only has `send()`. To use it, the store would have to import the commands of the SDK.
    if (isOfSdk3 && has('send')) {
      return 'a client without methods for commands: create it with new DynamoDB(...), or pass DynamoDBDocument.from(client)';
    }
    return has('getItem') || has('put') ? 'a client of version 2 of the SDK' : clientShown(given);
  }
}

interface Result {
  readonly output: { readonly $metadata: object };
  readonly response: { readonly headers: Readonly<Record<string, string>> };
}

/**
 * Makes the client keep the `Date` header of each response in `$metadata.date`. Idempotent, also across several copies
 * of this module.
 */
export function keepDates({ middlewareStack }: DynamoClient): void {
  const keepDate = (next: (request: unknown) => Promise<Result>) => async (request: unknown) => {
    const result = await next(request);
    Object.assign(result.output.$metadata, { date: result.response.headers.date });
    return result;
  };
  const options = { step: 'initialize', name: 'dlockDate', override: true };
  middlewareStack.add(keepDate as never, options as never);
}
