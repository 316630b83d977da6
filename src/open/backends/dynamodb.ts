/** DynamoDB: a table in a region of AWS. */
import type { DynamoClient } from '../../stores/dynamodb/index.js';
import { type Backend, ready } from '../backend.js';
import { connectTimeout, loadClient, tooOld } from '../client.js';
import { UsageError } from '../errors.js';
import { refusePrefix } from '../options.js';
import type { Scheme } from '../url.js';

const scheme: Scheme = {
  names: ['dynamodb'],
  form: 'dynamodb://region/table[?endpoint=URL]',
  port: 443,
  isPortless: true,
  path: /./,
  honoured: 'endpoint',
};

const sdk = '@aws-sdk/client-dynamodb';

interface Sdk {
  readonly DynamoDB: new (
    config: object,
  ) => DynamoClient & {
    readonly config: { readonly requestHandler: { readonly handle?: unknown } };
    destroy(): void;
  };
}

export const dynamodb: Backend = {
  schemes: [scheme],
  async load(
    { hosts: [region], path: table, credentials, parameters },
    { prefix, ttl, timeout, owner },
  ) {
    if (credentials.username || credentials.password) {
      throw new UsageError(
        'a dynamodb:// URL holds no credentials: dlock finds them where the AWS CLI does, such as in AWS_PROFILE',
      );
    }
    refusePrefix(prefix, 'DynamoDB', 'table');
    const { DynamoStore } = await import('../../stores/dynamodb/index.js');
    const { DynamoDB } = (await loadClient(sdk)) as Sdk;
    const client = new DynamoDB({
      region: region?.host,
      endpoint: parameters.endpoint,
      requestHandler: { connectionTimeout: connectTimeout },
    });
    // Older versions take the options of the handler for a handler.
    if (!client.config.requestHandler.handle) throw tooOld(sdk, '3.521');
    const store = new DynamoStore(client, { table, ttl, timeout, owner });
    return ready({
      store,
      server: { kind: 'dynamodb', client, table },
      close: () => client.destroy(),
    });
  },
};
