/** Attempts that are sent together. Their answers are read in order, so that callers do not overtake each other. */
import { clock, oneLoopIteration, pause } from '../base/time/clock.js';
import type { Claim } from '../claim/claim.js';
import type { Session } from '../session/session.js';
import type { Attempt } from '../store.js';

/**
 * - `granted`: the store has granted every attempt in time.
 * - `refused`: it has refused an attempt.
 * - `skipped`: it has skipped a chained attempt, and so all later ones.
 * - `late`: an answer was too slow, or the process was paused or busy.
 */
export type GroupOutcome = 'granted' | 'refused' | 'skipped' | 'late';

/** For how many milliseconds a slow answer may hold up the rest of its group. */
export const longestHoldUp = 250;
/** After this many milliseconds, the event loop gets a turn, so that the callers' work cannot hold up renewals. */
const longestBlock = 20;

interface Member {
  readonly claim: Claim;
  /** Undefined if the attempt has to be made again. */
  readonly answer: Promise<Attempt | undefined>;
}

export class Group {
  readonly #session: Session;
  readonly #members: Member[] = [];
  readonly #timers: unknown[] = [];
  #isYielding = false;

  constructor(session: Session) {
    this.#session = session;
  }

  get claims(): Claim[] {
    return this.#members.map(({ claim }) => claim);
  }

  add(claim: Claim, answer: Member['answer']): void {
    this.#members.push({ claim, answer });
    // A grant that waits for long would keep others out meanwhile, and its caller would get less of its ttl.
    const limitWait = () => {
      if (claim.state === 'granted')
        this.#abandonLater(claim, clock.monotonic() + claim.remaining / 10);
    };
    answer.then(limitWait, () => {});
  }

  /**
   * Abandons a grant at `deadline`, or sooner if it waits behind a slow answer. If `read` is only yielding, no answer is
   * slow: the process was paused, and the grant is about to be offered.
   */
  #abandonLater(claim: Claim, deadline: number): void {
    const onTimeout = () => {
      if (this.#isYielding && clock.monotonic() < deadline) this.#abandonLater(claim, deadline);
      else abandon(claim);
    };
    const delayMs = Math.min(longestHoldUp, deadline - clock.monotonic());
    this.#timers.push(clock.setTimer(onTimeout, delayMs, 'idle'));
  }

  /**
   * Offers the grants in order, until an attempt has brought none that is still valid. If that attempt has failed, this
   * rejects with its error, so a silent store takes only one timeout. Later answers are not awaited, since they may take
   * longer than a caller waits.
   *
   * @param end once it resolves, no further answer is awaited.
   */
  async read(
    offer: (claim: Claim, index: number) => void,
    end?: Promise<void>,
  ): Promise<GroupOutcome> {
    const { groupLimits } = this.#session;
    let pauseAt: number | undefined;
    groupLimits.count(this.#members.length);
    try {
      for (const [index, { claim, answer }] of this.#members.entries()) {
        const attempt = await (end ? Promise.race([answer, end]) : answer);
        if (attempt?.granted === false) return attempt.dlockIsSkipped ? 'skipped' : 'refused';
        if (claim.state !== 'granted' || claim.remaining <= 0) return 'late';
        offer(claim, index);
        pauseAt ??= clock.monotonic() + longestBlock;
        if (clock.monotonic() < pauseAt) continue;
        this.#isYielding = true;
        await pause(oneLoopIteration);
        this.#isYielding = false;
        pauseAt = undefined;
      }
      return 'granted';
    } finally {
      groupLimits.count(-this.#members.length);
      this.abandon();
    }
  }

  /** Abandons the claims that no caller has taken. Otherwise a later caller could keep out an earlier one. */
  abandon(): void {
    for (const timer of this.#timers.splice(0)) clock.clearTimer(timer);
    for (const { claim } of this.#members) abandon(claim);
  }
}

/** The client had room for the whole group. Attempts that hang on other locks must not delay its releases. */
function abandon(claim: Claim): void {
  claim.abandon({ skipsAdmission: true });
}
