/** Tells a user what to write instead of an option from another library. */

/** Maps each answer to the guesses that lead to it, separated by spaces. */
type Answers = Readonly<Record<string, string>>;

const lockOptions: Answers = {
  wait: 'wait timeout waitTimeout lockWaitTimeout acquireTimeout lock_timeout retries retryCount retryDelay backoff attempts acquireAttemptsLimit',
  ttl: 'duration lockDuration lockTimeout stale',
  limit: 'limit concurrency shared',
};

/** The options of `schedule`. They outrank `lockOptions`: for a job, `retries` means `attempts`, not `wait`. */
const jobOptions: Answers = {
  attempts: 'retries retryCount',
  retryDelay: 'backoff retryInterval retryJitter',
  maxHold: 'timeout',
  timeZone: 'tz timeZone utcOffset',
};

const remedies: Answers = {
  'Leave it out: Dlock renews a lease every third of its ttl':
    'automaticExtensionThreshold refreshInterval renewInterval update',
  'Leave it out: Dlock always allows for a drift of 1 %': 'driftFactor',
  'Leave it out: with the option "wait" of acquire, Dlock decides when to ask again':
    'retryInterval retryJitter waitInterval',
  'Use lease.signal, which aborts when the lease is lost': 'onLockLost onCompromised',
  'Dlock chooses the token itself. To take over a lease, call adopt':
    'identifier acquiredExternally',
  'If the store has a prefix, set it with the store\'s option "prefix"': 'keyPrefix',
  'If a file has several names, name the lock by its real path': 'realpath',
  'Pass the name as the second argument of schedule or acquire': 'name',
  'Leave it out: schedule runs a job on one server, and a run waits for the lock of the previous one':
    'noOverlap waitForCompletion distributed',
  'To run a job right away, call job.run()': 'runOnInit immediately',
  'Count the runs yourself, and call job.stop()': 'maxExecutions',
  'To delay a run, wait at the beginning of its body': 'maxRandomDelay',
  'To start a job later, call schedule later': 'initialDelay',
};

/** The option among `known` that was probably meant. It may differ from the guess only in case, as `timezone` does. */
export function meantOption(guess: string, known: readonly string[]): string | undefined {
  const isJob = known.includes('attempts');
  return [
    known.find((option) => isAmong(guess, option)),
    isJob ? answerTo(guess, jobOptions) : undefined,
    answerTo(guess, lockOptions),
  ].find((option) => option && known.includes(option));
}

/** Advice for a caller that has passed the option `guess` to a function that takes only the options `known`. */
export function hintFor(guess: string, known: readonly string[]): string | undefined {
  const withoutUnit = guess.replace(/_?(ms|secs?|seconds|mins?|minutes|hours|days)$/i, '');
  if (withoutUnit === guess) return adviceOn(guess, known);
  // A user who renamed `limitMs: 5000` to `limit: 5000` would give the lock 5000 holders.
  if (answerTo(withoutUnit, lockOptions) === 'limit') return undefined;
  const hint = adviceOn(withoutUnit, known);
  // A user who only renamed `ttlSeconds: 3600` would get 3.6 seconds.
  return hint && `${hint} Dlock counts time in milliseconds.`;
}

function adviceOn(guess: string, known: readonly string[]): string | undefined {
  const isListed = [remedies, lockOptions].some((answers) => answerTo(guess, answers));
  const meant = meantOption(guess, known) ?? (isListed ? undefined : optionWithin(guess, known));
  if (meant) return `Did you mean "${meant}"?`;
  // Only locks, jobs and stores take a ttl. The other hints would mislead the caller of `release` or `schema`.
  if (!known.includes('ttl')) return undefined;
  const remedy = answerTo(guess, remedies);
  if (remedy) return `${remedy}.`;
  const ofLock = answerTo(guess, lockOptions) ?? optionWithin(guess, ['wait']);
  const option = ofLock ?? answerTo(guess, jobOptions);
  return option && `Did you mean "${option}", an option of ${ofLock ? 'acquire' : 'schedule'}?`;
}

/**
 * The option whose words the guess contains: `ttl` for `lockTtl`, but not for `throttle`. It is never `limit`, since a user
 * who renamed `retryLimit: 3` to `limit: 3` would give the lock three holders.
 */
function optionWithin(guess: string, known: readonly string[]): string | undefined {
  const wordsOf = (name: string) => `_${name.replace(/(?<=[a-z])(?=[A-Z])/g, '_')}_`.toLowerCase();
  return known.find((option) => option !== 'limit' && wordsOf(guess).includes(wordsOf(option)));
}

function answerTo(guess: string, answers: Answers): string | undefined {
  return Object.entries(answers).find(([, guesses]) => isAmong(guess, guesses))?.[0];
}

function isAmong(guess: string, words: string): boolean {
  return words.toLowerCase().split(' ').includes(guess.toLowerCase());
}
