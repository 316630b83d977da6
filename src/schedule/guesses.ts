/** Tells a user what to write instead of an option from another scheduler. */
import { type Adviser, type Answers, adviceOn, answerTo } from '../base/arguments/guesses.js';

export const jobOptions: Answers = {
  attempts: 'attempts retries retryCount acquireAttemptsLimit',
  retryDelay: 'retryDelay backoff retryInterval retryJitter retryWait',
  maxHold: 'timeout',
  timeZone: 'tz utcOffset',
};

export const remedies: Answers = {
  'Leave it out: schedule runs a job on one server, and a run waits for the lock of the previous one':
    'noOverlap waitForCompletion distributed',
  'To run a job right away, call job.run()': 'runOnInit immediately',
  'Count the runs yourself, and call job.stop()': 'maxExecutions',
  'To delay a run, wait at the beginning of its body': 'maxRandomDelay',
  'To start a job later, call schedule later': 'initialDelay',
  'Leave it out: a job always keeps trying through errors of the store': 'waitForStore',
};

/** These hints outrank those for locks: for a job, `retries` means `attempts`, not `wait`. */
export const adviceOnJob: Adviser = (guess, known) => {
  const meant = answerTo(guess, jobOptions);
  if (meant) return `Did you mean "${meant}"?`;
  const remedy = answerTo(guess, remedies);
  return remedy ? `${remedy}.` : adviceOn(guess, known);
};
