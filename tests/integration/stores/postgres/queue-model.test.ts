/** The statements follow `QueuedLock`. */
import { after } from 'node:test';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { openSchema } from '../../../support/servers/postgres.js';
import { manyScripts, testQueue } from '../shared/queue-model.js';

const database = await openSchema();
after(() => database[Symbol.asyncDispose]());
await database.pool.query(schema());
const create = () => new PostgresStore(database.pool);
const subject = { create, follows: 'all', scripts: manyScripts } as const;

testQueue({ name: 'PostgreSQL', ...subject, watches: true });
testQueue({ name: 'PostgreSQL without wake-ups', ...subject, watches: false });
