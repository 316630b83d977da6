/**
 * Starts MongoDB replica sets on this machine. Debian has no package of MongoDB. Without it, the tests that need it are
 * skipped, and say how to install it.
 */
import { existsSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import type { OwnServer } from '../servers.js';
import { locate, skipUnlessRequired } from './install.js';
import { type Runnable, startProcess } from './processes.js';

const program = process.env.DLOCK_TEST_MONGODB_PROGRAM ?? 'mongod';

/** The reason for skipping tests; false if there is MongoDB. */
export const withoutMongodb: string | false =
  !locate(program) &&
  skipUnlessRequired(
    'there is no mongod on PATH or in DLOCK_TEST_MONGODB_PROGRAM; get one by ' +
      'micromamba create --prefix mongodb --channel conda-forge mongodb, which makes mongodb/bin/mongod',
  );

export interface ReplicaSet extends AsyncDisposable {
  readonly url: string;
  readonly members: readonly OwnServer[];
  /** Makes another member the primary. False if there is no primary at the moment. */
  stepDown(): Promise<boolean>;
}

const alone: Runnable = {
  program,
  // If a few busy processes share its session, mongod takes seconds for a write.
  hasOwnSession: true,
  // In memory if possible, to avoid waiting for the disk.
  folderIn: existsSync('/dev/shm') ? '/dev/shm' : undefined,
  arguments: (host, port, folder = '') =>
    `--bind_ip ${host} --port ${port} --dbpath ${folder} --unixSocketPrefix ${folder}
     --wiredTigerCacheSizeGB 0.25 --quiet --setParameter diagnosticDataCollectionEnabled=false`.split(
      /\s+/,
    ),
  async isUp(port, processId) {
    const status = await ask(port, { serverStatus: 1 }, 1_000).catch(() => undefined); // not yet
    return status !== undefined && Number(status.pid) === processId;
  },
};

/** A server outside a replica set, which cannot wake waiting processes. */
export async function startMongodbAlone(): Promise<OwnServer & { url: string }> {
  const server = await startProcess(alone, []);
  return { ...server, url: `mongodb://127.0.0.1:${server.port}/dlock` };
}

const replica = ['--replSet', 'dlock', '--oplogSize', '50'];

/** @param count of its members. Even a single one can wake waiting processes. */
export async function startMongodb(count = 1): Promise<ReplicaSet> {
  const members = await Promise.all(
    Array.from({ length: count }, () => startProcess(alone, replica)),
  );
  const hosts = members.map(({ port }) => `127.0.0.1:${port}`);
  const [{ port } = { port: 0 }] = members;
  const config = { _id: 'dlock', members: hosts.map((host, _id) => ({ _id, host })) };
  await ask(port, { replSetInitiate: config });
  const url = `mongodb://${hosts.join()}/dlock?replicaSet=dlock`;
  const client = new MongoClient(url, { serverSelectionTimeoutMS: 90_000 });
  const primary = async () => (await client.db('admin').command({ hello: 1 })).me as string;
  await primary();
  const stepDown = async () => {
    const port = Number((await primary()).split(':')[1]);
    return ask(port, { replSetStepDown: 10, secondaryCatchUpPeriodSecs: 5 }).then(
      () => true,
      () => false,
    );
  };
  const stop = async () => {
    await client.close();
    await Promise.all(members.map((member) => member.stop()));
  };
  return { url, members, stepDown, [Symbol.asyncDispose]: stop };
}

/** Sends a command to this very server, whatever its role in the replica set. */
async function ask(
  port: number,
  command: object,
  timeout = 30_000,
): Promise<Record<string, unknown>> {
  const options = { directConnection: true, serverSelectionTimeoutMS: timeout };
  const client = new MongoClient(`mongodb://127.0.0.1:${port}`, options);
  try {
    return await client.db('admin').command(command);
  } finally {
    await client.close();
  }
}
