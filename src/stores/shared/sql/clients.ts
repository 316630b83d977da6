/** Recognizes the SQL clients and ORMs that no store accepts. Only the SQL stores need these hints in their bundles. */
import { libraryByMarks, libraryOf, type Marks } from '../clients.js';

/** These are checked first, since some also have the marks of a client that a store accepts. */
const lookAlikes: Marks = [
  ['Drizzle; pass its $client', 'select', '$with'],
  ['Kysely; pass the pool of its dialect', 'selectFrom', 'executeQuery'],
  ['TypeORM; pass a function that calls its query()', 'query', 'getRepository'],
  ['Knex; pass a function that calls its raw()', 'raw', 'queryBuilder'],
  [
    'Prisma; pass a pool of its driver, or on PostgreSQL a function that calls its $queryRawUnsafe()',
    '$queryRawUnsafe',
  ],
  ['mysql2 that calls back; pass what its .promise() gives', 'query', 'execute', 'promise'],
  ['a cluster of servers', 'query', 'execute', 'of'],
];

/** These are checked last, since clients that a store accepts also have their marks. */
const incomplete: Marks = [
  ['a cluster of servers', 'query', 'execute'],
  ['mariadb 2 or older; MysqlStore needs version 3 or later', 'query', 'batch', 'escapeId'],
];

/** Works like `libraryOf`, and knows more clients. */
export function sqlLibraryOf(client: unknown): string | undefined {
  const library =
    libraryByMarks(lookAlikes, client) ?? libraryOf(client) ?? libraryByMarks(incomplete, client);
  // Only the name of the class distinguishes a client with callbacks from one with promises.
  const isCallback =
    library?.endsWith('mariadb') && /Callback$/.test(Object(client).constructor.name);
  return isCallback ? 'mariadb/callback; import mariadb itself' : library;
}
