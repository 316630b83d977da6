/** An instance of an application. On a message, it migrates, and replies with what has happened. */
import { Client } from 'pg';
import { migrate } from '../migrate-on-deploy.js';

const [url = '', statements = '', wait] = process.argv.slice(2);
let outcome = 'up to date';

/** A migration tool without a lock of its own. Its one migration is pending until the table `orders` exists. */
async function applyPending(): Promise<void> {
  const client = new Client(url);
  await client.connect();
  try {
    const { rows } = await client.query("SELECT to_regclass('orders') AS orders");
    if (rows[0].orders) return;
    await client.query(statements);
    outcome = 'migrated';
  } finally {
    await client.end();
  }
}

process.once('message', () =>
  migrate(url, applyPending, wait).then(
    () => process.send?.(outcome),
    (error: Error) => process.send?.(error.message),
  ),
);
process.send?.('ready');
