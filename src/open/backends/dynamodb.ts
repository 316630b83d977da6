/** DynamoDB: a table in a region of AWS. */
import type { DynamoClient } from '../../stores/dynamodb/index.js';
import type { Backend } from '../backend.js';
import { connectTimeout, loadClient } from '../client.js';
import { UsageError } from '../errors.js';
import type { Scheme } from '../url.js';

const scheme: Scheme = {
  names: ['dynamodb'],
  form: 'dynamodb://region/table[?endpoint=URL]',
  port: 443,
  isPortless: true,
  path: /./,
  honoured: 'endpoint',
};

/** Not a literal, so that compiling this file does not need the types of the SDK. */
const sdk: string = '@aws-sdk/client-dynamodb';

interface Sdk {
  readonly DynamoDB: new (config: object) => DynamoClient;
}

export const dynamodb: Backend = {
  schemes: [scheme],
  async load({ hosts: [region], path: table, credentials, parameters }, { prefix }) {
    if (credentials.username || credentials.password) {
      throw new UsageError(
        'a dynamodb:// URL holds no credentials: dlock finds them where the AWS CLI does, such as in AWS_PROFILE',
      );
    }
    if (prefix !== undefined) {
      throw new UsageError('--prefix is not for DynamoDB; to keep locks apart, name another table');
    }
    const { DynamoStore } = await import('../../stores/dynamodb/index.js');
    const { DynamoDB } = await loadClient<Sdk>(sdk, () => import(sdk));
    const client = new DynamoDB({
      region: region?.host,
      endpoint: parameters.endpoint,
      requestHandler: { connectionTimeout: connectTimeout },
    });
    return new DynamoStore(client, { table });
  },
};
