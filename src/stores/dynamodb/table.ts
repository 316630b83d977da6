/** Reads and writes the table of the locks, through the clients of the AWS SDK. */
import { refusedSetUp } from '../../base/errors/set-up.js';
import { abortAfter } from '../shared/abort-after.js';
import { unexpected } from '../shared/replies.js';
import { checkDynamoClient, type DynamoClient, keepDates, send } from './client.js';

type Attributes = Record<string, string | number>;

/** The answer to a request for an item. */
interface Answer {
  readonly Item?: { readonly dlock?: string | { readonly S?: string } };
  readonly $metadata?: { readonly date?: string };
}

/**
 * Each lock is an item with three attributes:
 * - `name`
 * - `dlock`: the state of the lock, in JSON
 * - `expires`: when DynamoDB may delete the item, in seconds since 1970
 */
export class Table {
  readonly #name: string;
  readonly #send: (what: 'get' | 'put', input: object) => Promise<unknown>;
  readonly #valuesOf: (attributes: Attributes) => object;

  /** @throws TypeError for an unsupported client. */
  constructor(client: DynamoClient, name: string, timeout: number) {
    checkDynamoClient(client);
    keepDates(client);
    this.#name = name;
    this.#valuesOf = 'get' in client ? (attributes) => attributes : typedValues;
    this.#send = (what, input) =>
      abortAfter(timeout, (signal) => send(client, what, input, signal));
  }

  /**
   * Reads the state of a lock, which is undefined if it has no item; and the time of the service, in milliseconds, but
   * rounded down to whole seconds.
   */
  async read(name: string): Promise<{ state: string | undefined; now: number }> {
    const input = { TableName: this.#name, Key: this.#valuesOf({ name }), ConsistentRead: true };
    const answer = await this.#send('get', input).catch((error) => {
      if (Object(error).name === 'ResourceNotFoundException') {
        error.message = `there is no table ${this.#name} in this region; create it as schema() of dlock-js/dynamodb defines it`;
        throw refusedSetUp('table-missing', error);
      }
      if (Object(error).name === 'ValidationException') {
        error.message += `; the table ${this.#name} needs the partition key "name", a string, and no sort key, as schema() of dlock-js/dynamodb defines it`;
        throw refusedSetUp('table-definition', error);
      }
      throw error;
    });
    const { Item, $metadata } = Object(answer) as Answer;
    const state = typeof Item?.dlock === 'object' ? Item.dlock.S : Item?.dlock;
    if (Item && typeof state !== 'string') throw unexpected(Item);
    const now = Date.parse($metadata?.date ?? '');
    if (now > 0) return { state, now };
    throw new Error('the response has no Date header, from which DynamoStore reads the time');
  }

  /** Writes the next state of a lock, unless its state has changed since it was read. Resolves to whether it did. */
  async swap(
    name: string,
    found: string | undefined,
    next: string,
    expires: number,
  ): Promise<boolean> {
    try {
      await this.#send('put', {
        TableName: this.#name,
        Item: this.#valuesOf({ name, dlock: next, expires }),
        ConditionExpression: found ? 'dlock = :found' : 'attribute_not_exists(dlock)',
        ExpressionAttributeValues: found && this.#valuesOf({ ':found': found }),
      });
      return true;
    } catch (error) {
      if (Object(error).name !== 'ConditionalCheckFailedException') throw error;
      // The client repeats a request whose answer is lost. If the first write succeeded, the repeat fails its
      // condition, so read whether the state is the one that was sent.
      return Object(error).$metadata?.attempts !== 1 && (await this.read(name)).state === next;
    }
  }
}

/** The attributes in the format of `DynamoDB`, which converts no values itself. */
function typedValues(attributes: Attributes): object {
  const typed = Object.entries(attributes).map(([name, value]) => [
    name,
    typeof value === 'number' ? { N: `${value}` } : { S: value },
  ]);
  return Object.fromEntries(typed);
}
