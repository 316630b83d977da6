/**
 * The clients, connected, with the settings that their documentation gives first. Each is loaded when it is asked
 * for: a worker needs only one.
 */
import { Agent, request } from 'node:http';

const host = '127.0.0.1';

export async function openNodeRedis(port: number) {
  const { createClient } = await import('redis');
  const client = createClient({ url: `redis://${host}:${port}` });
  client.on('error', () => {});
  return client.connect();
}

export async function openIoredis(port: number) {
  const { Redis } = await import('ioredis');
  const client = new Redis(port, host);
  client.on('error', () => {});
  await client.ping();
  return client;
}

/** Without TCP_NODELAY, 100 requests at once would measure the kernel's delayed acknowledgement. */
export async function openMemcached(port: number) {
  const { MemcacheClient } = await import('memcache-client');
  return new MemcacheClient({ server: `${host}:${port}`, noDelay: true });
}

export async function openPg(port: number, max = 10) {
  const { default: pg } = await import('pg');
  return new pg.Pool({ connectionString: `postgres://postgres@${host}:${port}/postgres`, max });
}

export async function openMysql(port: number, connectionLimit = 10) {
  const { createPool } = await import('mysql2/promise');
  return createPool({ uri: `mysql://root@${host}:${port}/dlock_bench`, connectionLimit });
}

export async function openMongodb(port: number) {
  const { MongoClient } = await import('mongodb');
  return new MongoClient(`mongodb://${host}:${port}/dlock?directConnection=true`).connect();
}

export async function openDynamodb(port: number) {
  const { DynamoDB } = await import('@aws-sdk/client-dynamodb');
  const credentials = { accessKeyId: 'none', secretAccessKey: 'none' };
  return new DynamoDB({ region: 'local', endpoint: `http://${host}:${port}`, credentials });
}

type Json = Record<string, unknown>;

/** The JSON gateway of etcd. */
export function openEtcd(port: number): (path: string, body: Json) => Promise<Json> {
  const agent = new Agent({ keepAlive: true });
  const headers = { 'Content-Type': 'application/json' };
  return (path, body) =>
    new Promise((resolve, reject) => {
      const url = `http://${host}:${port}/v3/${path}`;
      const sent = request(url, { method: 'POST', agent, headers }, (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk) => {
          text += chunk;
        });
        response.on('end', () => {
          if (response.statusCode === 200) resolve(JSON.parse(text));
          else reject(new Error(`${path}: ${text}`));
        });
      });
      sent.on('error', reject);
      sent.end(JSON.stringify(body));
    });
}
