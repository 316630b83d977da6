/** A server that writes the report of a day. It suspends itself in its transaction, just before the insert. */
import { MongoClient } from 'mongodb';
import { MongoStore } from '../../src/stores/mongodb/index.js';
import { writeReport } from '../mongodb-report.js';

const [url = '', day = '', ttl] = process.argv.slice(2);
const client = new MongoClient(url, { monitorCommands: true });
client.on('commandStarted', ({ command }) => {
  if (command.insert !== 'reports') return;
  process.send?.('suspended');
  process.kill(process.pid, 'SIGSTOP');
});
const store = new MongoStore(client.db().collection('dlock_locks'), { ttl: Number(ttl) });
process.send?.(await writeReport(client, store, day));
await client.close();
