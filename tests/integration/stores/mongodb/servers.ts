/** Servers that only the tests of MongoStore need. */
import { MongoClient } from 'mongodb';
import { startProcess, works } from '../../../support/servers/processes.js';

const mongod = process.env.DLOCK_TEST_MONGODB_PROGRAM ?? 'mongod';
const mongos = mongod.replace(/d$/, 's');

export const withoutMongos = !(await works([mongos, '--version'])) && `there is no ${mongos}`;

/** A server that refuses all writes, since it has no users. */
export const startWithAuth = () => start(mongod, '--auth --dbpath .');

/** A mongos with its config server, and without shards. */
export async function startRouter() {
  const config = await start(mongod, '--configsvr --replSet config --oplogSize 50 --dbpath .');
  await ask(config.port, { replSetInitiate: {} });
  const router = await start(mongos, `--configdb config/127.0.0.1:${config.port}`);
  return { port: router.port, [Symbol.asyncDispose]: () => router.stop().then(config.stop) };
}

function start(program: string, args: string) {
  const listen = (host: string, port: number) => ['--bind_ip', host, '--port', `${port}`];
  const isUp = (port: number) => ask(port, { ping: 1 }).then(Boolean, () => false);
  return startProcess({ program, arguments: listen, isUp }, ['--nounixsocket', ...args.split(' ')]);
}

async function ask(port: number, command: object) {
  const options = { directConnection: true, serverSelectionTimeoutMS: 10_000 };
  await using client = new MongoClient(`mongodb://127.0.0.1:${port}`, options);
  return await client.db('admin').command(command);
}
