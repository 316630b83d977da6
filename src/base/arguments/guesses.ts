/** Tells a user what to write instead of an option from another library. */

/** Maps each answer to the guesses that lead to it, separated by spaces. */
export type Answers = Readonly<Record<string, string>>;

export const lockOptions: Answers = {
  wait: 'wait timeout waitTimeout lockWaitTimeout acquireTimeout lock_timeout retries retryCount retryDelay backoff attempts acquireAttemptsLimit',
  // Listed so that a function without this option does not suggest `wait` for it.
  waitForStore: 'waitForStore',
  ttl: 'duration lockDuration lockTimeout stale',
  limit: 'limit concurrency shared',
};

const pacing = 'retryInterval retryJitter waitInterval';
const renewal = 'Dlock renews a lease every third of its ttl';

export const remedies: Answers = {
  [`Leave it out: ${renewal}`]:
    'automaticExtensionThreshold refreshInterval renewEvery renewInterval renewPeriod update',
  'Leave it out: Dlock always allows for a drift of 1 %': 'driftFactor',
  'Leave it out: with the option "wait" of acquire, Dlock decides when to ask again': pacing,
  'Use lease.signal, which aborts when the lease is lost': 'onLockLost onCompromised',
  'Dlock chooses the token itself. To take over a lease, call adopt':
    'identifier acquiredExternally',
  'If the store has a prefix, set it with the store\'s option "prefix"': 'keyPrefix',
  'If a file has several names, name the lock by its real path': 'realpath',
  'Only schedule has a time zone, in its option "timeZone"': 'tz timeZone utcOffset',
  'Pass the name as the second argument of schedule or acquire': 'name',
};

/** Gives a hint for the unknown option `guess`, if it has one. */
export type Adviser = (guess: string, known: readonly string[]) => string | undefined;

/** The option among `known` that was probably meant. It may differ from the guess only in case, as `timezone` does. */
export function meantOption(guess: string, known: readonly string[]): string | undefined {
  return known.find((option) => isAmong(guess, option) || option === answerTo(guess, lockOptions));
}

/** Advice for a caller that has passed the option `guess` to a function that takes only the options `known`. */
export function hintFor(
  guess: string,
  known: readonly string[],
  advise: Adviser = adviceOn,
): string | undefined {
  const withoutUnit = guess.replace(/_?(ms|secs?|seconds|mins?|minutes|hours|days)$/i, '');
  if (withoutUnit === guess) return advise(guess, known);
  const hint = advise(withoutUnit, known);
  // These options take no time. A user who renamed `limitMs: 5000` to `limit: 5000` would give the lock 5000 holders.
  if (!hint || /mean "(limit|waitForStore)"/.test(hint)) return undefined;
  // A user who only renamed `ttlSeconds: 3600` would get 3.6 seconds.
  return `${hint} Dlock counts time in milliseconds.`;
}

export function adviceOn(guess: string, known: readonly string[]): string | undefined {
  const remedy = answerTo(guess, remedies);
  const listed = answerTo(guess, lockOptions);
  const meant =
    meantOption(guess, known) ?? (remedy || listed ? undefined : optionWithin(guess, known));
  // Only locks, jobs and stores take a ttl. The other hints would mislead the caller of `release` or `settled`.
  if (!known.includes('ttl')) return meant && `Did you mean "${meant}"?`;
  // A new name would not help with `renewAfter: 1000`, and would turn `noRenew: true` into its opposite.
  if (meant === 'renew') return `${renewal}. To turn that off, set "renew" to false.`;
  // The retries of other libraries go on through an outage, which `wait` alone does not.
  const isRetry = /retr|attempts|backoff/i.test(guess) && (listed || remedy);
  const how = known.includes('waitForStore') ? 'add' : 'call acquire with';
  const more = isRetry
    ? ` To keep waiting through errors of the store, ${how} "waitForStore".`
    : '';
  if (meant) return `Did you mean "${meant}"?${more}`;
  if (remedy) return `${remedy}.${more}`;
  const option = listed ?? optionWithin(guess, ['wait']);
  return option && `Did you mean "${option}", an option of acquire?${more}`;
}

/** The adviser of a function that has no `wait`, and that `acquire` cannot replace. */
export function adviceWithoutWait(reason: string): Adviser {
  return (guess, known) =>
    isAboutWaiting(guess) ? `Leave it out: ${reason}.` : adviceOn(guess, known);
}

function isAboutWaiting(guess: string): boolean {
  return (
    isAmong(guess, `${lockOptions.wait} ${pacing}`) || optionWithin(guess, ['wait']) !== undefined
  );
}

/**
 * The option whose words the guess contains: `ttl` for `lockTtl`, but not for `throttle`. It is never `limit`, since a user
 * who renamed `retryLimit: 3` to `limit: 3` would give the lock three holders.
 */
function optionWithin(guess: string, known: readonly string[]): string | undefined {
  const wordsOf = (name: string) => `_${name.replace(/(?<=[a-z])(?=[A-Z])/g, '_')}_`.toLowerCase();
  return known.find((option) => option !== 'limit' && wordsOf(guess).includes(wordsOf(option)));
}

export function answerTo(guess: string, answers: Answers): string | undefined {
  return Object.entries(answers).find(([, guesses]) => isAmong(guess, guesses))?.[0];
}

function isAmong(guess: string, words: string): boolean {
  return words.toLowerCase().split(' ').includes(guess.toLowerCase());
}
