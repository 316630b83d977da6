/** Tells a user what to write instead of an option from another library. */

/** Each answer, with the guesses that lead to it. They are separated by spaces. */
type Answers = Readonly<Record<string, string>>;

const lockOptions: Answers = {
  wait: 'wait timeout acquireTimeout lock_timeout retries retryCount retryDelay backoff attempts acquireAttemptsLimit',
  ttl: 'duration lockDuration lockTimeout stale',
  limit: 'limit concurrency shared',
};

/** For a job, these come first. */
const jobOptions: Answers = {
  attempts: 'retries retryCount',
  retryDelay: 'backoff retryInterval retryJitter',
  maxHold: 'timeout',
  timeZone: 'tz timeZone utcOffset',
};

const remedies: Answers = {
  'Leave it out: Dlock renews a lease every third of its ttl':
    'automaticExtensionThreshold refreshInterval update',
  'Leave it out: Dlock always allows for a drift of 1 %': 'driftFactor',
  'Leave it out: with the option "wait" of acquire, Dlock decides when to ask again':
    'retryInterval retryJitter',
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

/** A sentence for a function that takes only the options `known`. */
export function hintFor(guess: string, known: readonly string[]): string | undefined {
  const meant = meantOption(guess, known);
  if (meant) return `Did you mean "${meant}"?`;
  // Only locks, jobs and stores take a ttl. The other hints would mislead the caller of `release` or `schema`.
  if (!known.includes('ttl')) return undefined;
  const remedy = answerTo(guess, remedies);
  if (remedy) return `${remedy}.`;
  const ofLock = answerTo(guess, lockOptions);
  const option = ofLock ?? answerTo(guess, jobOptions);
  return option && `Did you mean "${option}", an option of ${ofLock ? 'acquire' : 'schedule'}?`;
}

function answerTo(guess: string, answers: Answers): string | undefined {
  return Object.entries(answers).find(([, guesses]) => isAmong(guess, guesses))?.[0];
}

function isAmong(guess: string, words: string): boolean {
  return words.toLowerCase().split(' ').includes(guess.toLowerCase());
}
