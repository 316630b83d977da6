/** Reads and breaks the locks of a `DynamoStore`, for the command. */

import { defaults } from '../../base/arguments/defaults.js';
import { inspectCas } from '../shared/cas/inspect.js';
import { type Inspector, pageSize } from '../shared/inspect.js';
import { readableId } from '../shared/readable-id.js';
import type { DynamoClient } from './client.js';
import { findLock, parseState } from './snapshot.js';
import { Table } from './table.js';

interface Page {
  readonly Items: readonly Partial<Record<'name' | 'dlock', { readonly S?: string }>>[];
  readonly LastEvaluatedKey?: object;
  readonly $metadata: { readonly date: string };
}

/** The class `DynamoDB` of the SDK. */
export type ScanningClient = DynamoClient & { scan(input: object): Promise<Page> };

export function inspectDynamo(client: ScanningClient, TableName: string): Inspector {
  const table = new Table(client, TableName, defaults.timeout);
  const find = (name: string) => findLock(table, readableId(name));
  return inspectCas({
    read: find,
    find,
    async *list() {
      let ExclusiveStartKey: object | undefined;
      do {
        const input = { TableName, ExclusiveStartKey, Limit: pageSize, ConsistentRead: true };
        const { Items, LastEvaluatedKey, $metadata } = await client.scan(input);
        const now = Date.parse($metadata.date);
        yield Items.map(({ name, dlock }) => ({ id: `${name?.S}`, now, ...parseState(dlock?.S) }));
        ExclusiveStartKey = LastEvaluatedKey;
      } while (ExclusiveStartKey);
    },
  });
}
