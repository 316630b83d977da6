/**
 * Which errors of a store may end by themselves. Unknown errors count as permanent: with a wrong password or a
 * missing table, `--wait forever` must fail rather than hang.
 */
import { causesOf } from '../base/errors/errors.js';

/** Patterns for the `code` or the `name` of a transient error. */
const codes = [
  // Dlock's own stores, if other processes win every compare-and-swap, or the members of a quorum are slow.
  /^ERR_DLOCK_BUSY$/,
  // The network and the disk.
  /^E(CONN(REFUSED|RESET|ABORTED)|(HOST|NET)(UNREACH|DOWN)|ADDRNOTAVAIL|PIPE|TIMED?OUT)$/,
  /^E(AI_AGAIN|NOTFOUND|SERVFAIL|NOSPC|DQUOT|NFILE|AGAIN|BUSY)$/,
  // PostgreSQL: connections, rollbacks, resources, shutdown, a standby, a lock timeout, a cancelled statement.
  /^(0800[0-7]|40001|40P01|53[0-4]00|57P0[1235]|25006|55P03|57014)$/,
  // MySQL.
  /^(PROTOCOL_CONNECTION_LOST|ER_(CON_COUNT_ERROR|TOO_MANY_USER_CONNECTIONS|USER_LIMIT_REACHED))$/,
  /^ER_(SERVER_SHUTDOWN|OPTION_PREVENTS_STATEMENT|READ_ONLY_MODE|DISK_FULL|RECORD_FILE_FULL)$/,
  /^ER_(LOCK_(DEADLOCK|WAIT_TIMEOUT|NOWAIT)|QUERY_INTERRUPTED|CANT_CREATE_THREAD|OUT_OF_RESOURCES)$/,
  // DynamoDB, which answers these with the HTTP status 400.
  /^((Throttling|ProvisionedThroughputExceeded|\w+Conflict)Exception|RequestLimitExceeded)$/,
];

/** MongoDB's codes for unreachable members, time limits, elections, shutdowns, write conflicts and a full disk. */
const mongoCodes: readonly unknown[] = [
  6, 7, 50, 64, 89, 91, 112, 133, 134, 189, 262, 9001, 10107, 11600, 11602, 13435, 13436, 14031,
];

/** The gRPC statuses DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED and UNAVAILABLE. */
const etcdStatuses: readonly unknown[] = [4, 8, 14];

/** Patterns for the message of a transient error, for servers, proxies and clients whose errors have no code. */
const messages = [
  /^(LOADING|MASTERDOWN|CLUSTERDOWN|READONLY|BUSY|TRYAGAIN|ERR max number of clients reached)\b/,
  /\b(OOM command not allowed|MISCONF|NOREPLICAS|SERVER_ERROR|WSREP has not yet prepared)\b/,
  /^etcdserver: (no leader|leader changed|not ready|too many requests|mvcc: database space exceeded)/,
  /\bHTTP status (429|5\d\d)\b/,
  /out of memory/i,
  /too many (open )?connections|no more connections allowed|max(imum)? client/i,
  /^(Connection terminated|Socket closed unexpectedly|socket (end|error)|The client is (closed|offline))/,
  /^connection .* closed$|^not connected$|Connection was killed|server conn crashed/,
  // A proxy cannot reach its server: twemproxy passes on the system's words, and Envoy and PgBouncer have their own.
  /^ERR (Connection (refused|reset)|Broken pipe|No route to host|(Host|Network) is (down|unreachable))/,
  /\b(no upstream host|upstream failure|pgbouncer cannot connect to server)\b/,
  /^server login has been failing(?!.*(authentication|password|does not exist))/,
  / within \d+ ms|time(d )?out/i,
];

/** Whether an error, or one of its causes, says that the store may work a little later. */
export function isTransient(error: unknown): boolean {
  return [...causesOf(error)].some((each) => {
    const { name = '', code = '', message = '', syscall, status, $metadata } = Object(each);
    // A Unix socket that does not exist yet. A missing certificate file has the same code.
    if (code === 'ENOENT') return syscall === 'connect';
    const httpStatus = $metadata?.httpStatusCode;
    return (
      httpStatus === 429 ||
      httpStatus >= 500 ||
      (/^Mongo/.test(name) && mongoCodes.includes(code)) ||
      (name === 'EtcdError' && etcdStatuses.includes(status)) ||
      codes.some((pattern) => pattern.test(code) || pattern.test(name)) ||
      messages.some((pattern) => pattern.test(message))
    );
  });
}
