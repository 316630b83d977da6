/** How a message names the last connection error of a store, while requests fail for lack of a connection. */

export const lastConnectionError = 'the last connection error was: ';

/** The words with which servers refuse a login. */
const refusals = [
  /\b(WRONGPASS|NOAUTH|ERR AUTH|ERR invalid password)\b/, // Redis
  /authentication failed/i, // PostgreSQL, MongoDB and etcd
  /no pg_hba\.conf entry|permission denied for database/, // PostgreSQL
  /(role|database) ".*" (does not exist|is not permitted to log in)/, // PostgreSQL
  /\bSASL: /, // pg, if the server asks for a password and the URL has none
  /Access denied|Unknown database/, // MySQL
];

export function saysLoginRefused(reason: string): boolean {
  return refusals.some((words) => words.test(reason));
}

/** Moves a refused login to the front of a reason, which would otherwise read as if the server were down. */
export function refusedLoginFirst(reason: string): string {
  const [symptom = '', last = ''] = reason.split(`; ${lastConnectionError}`, 2);
  // A quorum lists the reasons of its members in brackets.
  const isRefused = !symptom.includes('(') && saysLoginRefused(last);
  return isRefused ? `${last} (${symptom})` : reason;
}
