/** Starts dynalite, which implements the protocol of DynamoDB. No test connects to AWS. */
import { createRequire } from 'node:module';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { schema } from 'dlock-js/dynamodb';
import type { OwnServer } from '../servers.js';
import { type Runnable, startProcess } from './processes.js';

// Keeps the clients of this process and its children from looking for an AWS server, and from warning about Node.js.
process.env.AWS_EC2_METADATA_DISABLED = 'true';
process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED = 'true';

/** Options that keep a client from looking for a region or credentials. */
export function localConfig(port: number) {
  const credentials = { accessKeyId: 'none', secretAccessKey: 'none' };
  return { region: 'local', endpoint: `http://127.0.0.1:${port}`, credentials };
}

const dynalite: Runnable = {
  program: process.execPath,
  // By default, dynalite ends a connection after five idle seconds, so a slow test would open more of them.
  arguments: (host, port) => [
    '--eval',
    `const server = require(process.argv[1])({ createTableMs: 0 });
     server.keepAliveTimeout = 0;
     server.listen(${port}, '${host}');`,
    createRequire(import.meta.url).resolve('dynalite'),
  ],
  async isUp(port) {
    const client = new DynamoDB({ ...localConfig(port), maxAttempts: 1 });
    const tables = await client.listTables().catch(() => undefined); // not yet
    client.destroy();
    return tables !== undefined;
  },
};

/** Has the table of the locks, and keeps its data in memory. The URL is one for `dlock`. */
export async function startDynamodb(): Promise<OwnServer & { url: string }> {
  const server = await startProcess(dynalite, []);
  const client = new DynamoDB(localConfig(server.port));
  const { TimeToLiveSpecification: _, ...definition } = schema();
  await client.createTable(definition);
  client.destroy();
  const url = `dynamodb://local/${definition.TableName}?endpoint=http://127.0.0.1:${server.port}`;
  return { ...server, url };
}
