/** Opens a store by its URL, including MongoDB, for tests that run in separate processes. */
import { type OpenStore, openStore } from './stores.js';

export async function openAnyStore(url: string): Promise<OpenStore> {
  if (!url.startsWith('mongodb:')) return openStore(url);
  const { MongoClient } = await import('mongodb');
  const { MongoStore } = await import('dlock-js/mongodb');
  const client = new MongoClient(url);
  const store = new MongoStore(client.db().collection('locks'));
  return { store, close: () => client.close() };
}
