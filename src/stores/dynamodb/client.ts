/** The clients of the AWS SDK that a DynamoStore takes, and messages for everything else that is passed by mistake. */
import { clientShown } from '../shared/clients.js';

/**
 * The part that the store needs of a `DynamoDBClient` or `DynamoDB` of `@aws-sdk/client-dynamodb`, or of a
 * `DynamoDBDocumentClient` or `DynamoDBDocument` of `@aws-sdk/lib-dynamodb`.
 */
export type DynamoClient = {
  /** The store adds a middleware that reads the time of each answer. */
  readonly middlewareStack: Record<'add', (layer: never, options: never) => void>;
} & (Record<'getItem' | 'putItem', Send> | Record<'get' | 'put', Send> | Record<'send', Send>);

type Send = (input: never, options?: never) => Promise<unknown>;

/** @throws TypeError for an unsupported client. The message says what to pass instead. */
export function checkDynamoClient(given: unknown): void {
  const has = (name: string) => typeof Object(given)[name] === 'function';
  const isOfSdk3 = typeof Object(given).middlewareStack?.add === 'function';
  const service = Object(given).config?.serviceId ?? 'DynamoDB';
  const canSend = has('send') || (has('getItem') && has('putItem')) || (has('get') && has('put'));
  if (isOfSdk3 && canSend && service === 'DynamoDB') return;
  throw new TypeError(`DynamoStore needs a client of @aws-sdk/client-dynamodb 3, not ${shown()}`);

  function shown(): string {
    if (service !== 'DynamoDB') return `a client for ${service}`;
    return has('getItem') || has('put') ? 'a client of version 2 of the SDK' : clientShown(given);
  }
}

/** Sends a `GetItem` or a `PutItem`. Only a client with the method `get` converts the values in `input`. */
export async function send(
  client: DynamoClient,
  what: 'get' | 'put',
  input: object,
  abortSignal: AbortSignal,
): Promise<unknown> {
  const options = { abortSignal } as never;
  if ('get' in client) return client[what](input as never, options);
  if ('getItem' in client) return client[`${what}Item`](input as never, options);
  commands ??= loadCommands();
  const { GetItemCommand, PutItemCommand } = await commands;
  return client.send(new (what === 'get' ? GetItemCommand : PutItemCommand)(input), options);
}

type Commands = Record<'GetItemCommand' | 'PutItemCommand', new (input: object) => never>;

let commands: Promise<Commands> | undefined;

export async function loadCommands(): Promise<Commands> {
  try {
    // Bundlers need the literal. With the cast, this file compiles without the types of the SDK.
    return await import('@aws-sdk/client-dynamodb' as string);
  } catch (cause) {
    throw new Error(
      'cannot import @aws-sdk/client-dynamodb: install it beside dlock-js, or create the client with new DynamoDB(...)',
      { cause },
    );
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
