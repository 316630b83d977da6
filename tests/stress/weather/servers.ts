/** A real server of each kind, and the bad weather that it can have itself. */
import { writeFileSync } from 'node:fs';
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { MongoClient } from 'mongodb';
import { createConnection } from 'mysql2/promise';
import { Client } from 'pg';
import { createClient } from 'redis';
import { type RunningStore, stores } from '../../support/every-store.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startSilentServer } from '../../support/servers/silent.js';
import { startMysql, startRedis } from '../../support/servers.js';

/**
 * - `full`: the server takes no further connections.
 * - `new password`: the store's password is no longer valid for new connections.
 * - `locked`: writes wait, as during a backup.
 * - `read-only`: the server has become a replica.
 * - `no standby`: commits wait for a synchronous standby that has gone.
 */
export type ServerWeather = 'full' | 'new password' | 'locked' | 'read-only' | 'no standby';

/** The commands that begin a weather, and those that end it. */
type Commands<Command> = Partial<
  Record<ServerWeather, readonly [begin: Command[], end: Command[]]>
>;

export interface Server extends AsyncDisposable {
  readonly port: number;
  /** For the store that is tested, and for its rival. Only the first has the user that the weather is for. */
  readonly url: string;
  readonly rivalUrl: string;
  change(weather: ServerWeather, step: 'begin' | 'end'): Promise<void>;
  /** How many sessions of that user the server has, including those whose client has gone. */
  sessions?(): Promise<number>;
}

export interface ServerKind {
  readonly skip?: string | false;
  readonly weathers: readonly ServerWeather[];
  /** Whether a store may open a connection for each request that hangs, as long as the server answers pings. */
  readonly isGenerous?: true;
  /** After how many milliseconds an idle store has no connection left. Undefined if it keeps its client. */
  readonly idleTime?: number;
  start(): Promise<Server>;
}

const weathersOf = (commands: Commands<unknown>) => Object.keys(commands) as ServerWeather[];

function changing<Command>(
  commands: Commands<Command>,
  send: (command: Command) => Promise<unknown>,
) {
  return async (weather: ServerWeather, step: 'begin' | 'end') => {
    for (const command of commands[weather]?.[step === 'begin' ? 0 : 1] ?? []) await send(command);
  };
}

const setting = (name: string, value: string): [string[], string[]] => [
  [`ALTER SYSTEM SET ${name} = '${value}'`, 'SELECT pg_reload_conf()'],
  [`ALTER SYSTEM RESET ${name}`, 'SELECT pg_reload_conf()'],
];

const ofPostgres: Commands<string> = {
  full: [['ALTER ROLE app CONNECTION LIMIT 0'], ['ALTER ROLE app CONNECTION LIMIT -1']],
  'new password': [["ALTER ROLE app PASSWORD 'new'"], ["ALTER ROLE app PASSWORD 'old'"]],
  locked: [['BEGIN', 'LOCK TABLE dlock_locks'], ['COMMIT']],
  'read-only': setting('default_transaction_read_only', 'on'),
  'no standby': setting('synchronous_standby_names', 'gone'),
};

const ofMysql: Commands<string> = {
  full: [
    ['ALTER USER app WITH MAX_USER_CONNECTIONS 1'],
    ['ALTER USER app WITH MAX_USER_CONNECTIONS 0'],
  ],
  'new password': [["ALTER USER app IDENTIFIED BY 'new'"], ["ALTER USER app IDENTIFIED BY 'old'"]],
  locked: [['LOCK TABLES app.dlock_locks WRITE'], ['UNLOCK TABLES']],
  'read-only': [['SET GLOBAL read_only = 1'], ['SET GLOBAL read_only = 0']],
};

/** `MASTER` stands for the port of a server that never answers. */
const ofRedis: Commands<string> = {
  full: [['CONFIG SET maxclients 1'], ['CONFIG SET maxclients 1000']],
  'new password': [['ACL SETUSER app resetpass >new'], ['ACL SETUSER app resetpass >old']],
  locked: [['CLIENT PAUSE 600000 WRITE'], ['CLIENT UNPAUSE']],
  'read-only': [['REPLICAOF 127.0.0.1 MASTER'], ['REPLICAOF NO ONE']],
};

const ofMongodb: Commands<object> = { locked: [[{ fsync: 1, lock: true }], [{ fsyncUnlock: 1 }]] };

/** For a server that has only the weather of its network. */
function plain({ url, servers: [server], ...rest }: RunningStore): Server {
  return { ...rest, port: Number(server?.port), url, rivalUrl: url, change: async () => {} };
}

export const serverKinds = {
  redis: {
    weathers: weathersOf(ofRedis),
    async start() {
      const [server, master] = await Promise.all([
        startRedis('--user app on >old ~* &* +@all'.split(' '), { onHost: true }),
        startSilentServer(),
      ]);
      const admin = await createClient({ url: server.url })
        .on('error', () => {})
        .connect();
      const send = (command: string) =>
        admin.sendCommand(command.replace('MASTER', `${master.port}`).split(' '));
      return {
        port: server.port,
        url: server.url.replace('//', '//app:old@'),
        rivalUrl: server.url,
        change: changing(ofRedis, send),
        async [Symbol.asyncDispose]() {
          admin.destroy();
          await Promise.all([server.stop(), master[Symbol.asyncDispose]()]);
        },
      };
    },
  },

  postgres: {
    weathers: weathersOf(ofPostgres),
    idleTime: 10_000,
    async start() {
      // The server runs as another user.
      const folder = temporaryDirectory();
      await chmod(folder, 0o755);
      const rules = join(folder, 'hba');
      writeFileSync(rules, 'host all postgres all trust\nhost all all all scram-sha-256\n');
      const server = await startPostgres(['-c', `hba_file=${rules}`]);
      const [admin, observer] = [new Client(server.url), new Client(server.url)];
      for (const client of [admin, observer]) await client.on('error', () => {}).connect();
      await admin.query("CREATE ROLE app LOGIN PASSWORD 'old'; GRANT ALL ON SCHEMA public TO app");
      const sessions = "SELECT FROM pg_stat_activity WHERE usename = 'app'";
      return {
        port: server.port,
        url: server.url.replace('postgres@', 'app:old@'),
        rivalUrl: server.url,
        change: changing(ofPostgres, (statement) => admin.query(statement)),
        sessions: async () => (await observer.query(sessions)).rows.length,
        [Symbol.asyncDispose]: server.stop,
      };
    },
  },

  mysql: {
    weathers: weathersOf(ofMysql),
    idleTime: 10_000,
    async start() {
      const server = await startMysql();
      const admin = (await createConnection({ uri: server.url, multipleStatements: true })).on(
        'error',
        () => {},
      );
      await admin.query(
        "CREATE DATABASE app; CREATE USER app IDENTIFIED BY 'old'; GRANT ALL ON app.* TO app",
      );
      return {
        port: server.port,
        url: `${server.url.replace('root@', 'app:old@')}/app`,
        rivalUrl: `${server.url}/app`,
        change: changing(ofMysql, (statement) => admin.query(statement)),
        async sessions() {
          const [rows] = await admin.query('SHOW PROCESSLIST');
          return (rows as { User: string }[]).filter(({ User }) => User === 'app').length;
        },
        [Symbol.asyncDispose]: server.stop,
      };
    },
  },

  mongodb: {
    skip: stores.mongodb.skip,
    weathers: weathersOf(ofMongodb),
    isGenerous: true,
    async start() {
      const server = plain(await stores.mongodb.start());
      const url = `mongodb://127.0.0.1:${server.port}/dlock?directConnection=true`;
      const admin = new MongoClient(url);
      return {
        ...server,
        url,
        change: changing(ofMongodb, (command) => admin.db('admin').command(command)),
        [Symbol.asyncDispose]: () => admin.close().then(server[Symbol.asyncDispose]),
      };
    },
  },

  etcd: {
    weathers: [],
    isGenerous: true,
    idleTime: 30_000,
    start: () => stores.etcd.start().then(plain),
  },
  memcache: { weathers: [], start: () => stores.memcache.start().then(plain) },
  dynamodb: {
    weathers: [],
    isGenerous: true,
    idleTime: 30_000,
    start: () => stores.dynamodb.start().then(plain),
  },
} satisfies Record<string, ServerKind>;

export type StoreName = keyof typeof serverKinds;
