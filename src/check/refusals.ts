/** Tells a refusal that will be the same tomorrow from an outage. */
import { causesOf, reasonOf, refusalOf } from '../base/errors/errors.js';
import { faultOf } from '../base/errors/set-up.js';
import * as mysql from '../stores/mysql/errors.js';
import * as postgres from '../stores/postgres/errors.js';
import { briefly, type Finding, finding } from './findings.js';
import { inTransaction, readOnly, tableMissing } from './servers/reading.js';

/** The refusals of servers whose errors have no codes, or too many. */
const lastingMessages = [
  /NOPERM|no permissions|executing the script can't|unknown command|CROSSSLOT/, // Redis
  /not authorized|not allowed to do action/, // MongoDB, DynamoDB
  /requires authentication|failed validation|is a view/, // MongoDB
  /permission denied/, // etcd, files
  /^EROFS/, // files
];

/** No database, an unknown column, missing privileges, a column without a default, and values that do not fit. */
const lastingInMysql: readonly unknown[] = [1046, 1054, 1142, 1143, 1364, 1264, 1292, 1366, 1406];

/** The SQLSTATEs about values, constraints, permissions and definitions. */
const lastingInPostgres = /^(22|23|42|55000)/;

/** MongoDB's code for a server that is not the primary. */
const notWritablePrimary = 10107;

/** Reports the error by which a store has refused its set-up. Returns undefined for any other error. */
export function findingForSetUp(error: unknown): Finding | undefined {
  for (const each of causesOf(error)) {
    const fault = faultOf(each);
    // The store's own message advises `allowTransaction`, which may be set already.
    if (fault === 'uncommitted') return inTransaction();
    if (fault) return finding(fault, `The store refuses to take locks: ${reasonOf(each)}.`);
  }
  return undefined;
}

/**
 * Returns undefined for an outage.
 *
 * @param error the StoreError for a request of a trial lock.
 */
export function findingForRefusal(error: unknown): Finding | undefined {
  const { cause } = Object(error);
  // The store's own message has the whole definition of the table.
  if (refusalOf(cause) === 'table-missing') return tableMissing('for the locks');
  const ofSetUp = findingForSetUp(cause);
  if (ofSetUp) return ofSetUp;
  const has = (test: (each: unknown) => boolean) => [...causesOf(cause)].some(test);
  const reason = briefly(cause);
  if (has(isReadOnly)) return readOnly(reason);
  if (has((each) => /^MOVED \d/.test(reasonOf(each)))) return clusterNode();
  const isSql = has(isLastingInSql);
  if (!isSql && !has((each) => lastingMessages.some((message) => message.test(reasonOf(each)))))
    return undefined;
  const table = isSql ? ' The table must be as schema() makes it, without triggers.' : '';
  return finding(
    'locks-fail',
    `The store's requests are refused (${reason}). Compare the server and the permissions with the store's page of the manual.${table}`,
  );
}

export function clusterNode(): Finding {
  return finding(
    'cluster-node',
    'The server is one node of a cluster, and refuses the locks of the other nodes with MOVED. Use a client for clusters, or a URL with redis+cluster://.',
  );
}

function isReadOnly(error: unknown): boolean {
  const isSecondary = Object(error).code === notWritablePrimary;
  return isSecondary || postgres.isReadOnly(error) || mysql.isReadOnly(error);
}

function isLastingInSql(error: unknown): boolean {
  const { sqlState, errno } = Object(error);
  // MySQL's SQLSTATEs say too little: it also uses 42000 for its limits on connections.
  if (sqlState) return lastingInMysql.includes(errno);
  const hasHiddenTrigger = /as its insertId/.test(reasonOf(error));
  return hasHiddenTrigger || lastingInPostgres.test(postgres.sqlStateOf(error) ?? '');
}
