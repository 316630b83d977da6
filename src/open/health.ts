/** Whether a client can be trusted with the next request, judging by its answers and failures. */
import { Alarm } from '../base/time/alarm.js';
import { clock, now } from '../base/time/clock.js';
import { longestSilence } from '../stores/shared/pool/connection.js';
import type { Probe } from './backend.js';

/** A server may refuse every request, when it is full for example. It is pinged at most this often, in milliseconds. */
const pingPause = 1_000;

export class Health {
  readonly probe: Probe;
  readonly #areFilesRenewed: () => boolean;
  #isOutdated = false;
  /**
   * - `sound`: the client works.
   * - `doubtful`: it has failed, and must answer a ping before it gets another request.
   * - `ailing`: its ping has failed, or its certificates are outdated. Requests may still succeed, so it gets them
   *   until a new client does better.
   */
  #state: 'sound' | 'doubtful' | 'ailing' = 'sound';
  /** The lock whose request has failed, if there is one. */
  #suspect: string | undefined;
  /** When the last answered request was sent. By the clock of leases, which goes on while the process is frozen. */
  #heardAt = now();
  #pingedAt = -Infinity;
  #awakeUntil = -Infinity;
  #answers = 0;
  #inFlight = 0;
  #whenUsable: PromiseWithResolvers<void> | undefined;
  #whenUnused: (() => void) | undefined;

  /** @param areFilesRenewed whether the certificate files have changed since the client read them. */
  constructor(probe: Probe, areFilesRenewed: () => boolean) {
    this.probe = probe;
    this.#areFilesRenewed = areFilesRenewed;
  }

  get isSilent(): boolean {
    return now() > this.#heardAt + longestSilence;
  }

  /** Whether the client is silent because the store has been idle. During an outage, it would have been pinged. */
  get isResting(): boolean {
    return this.isSilent && now() > Math.max(this.#pingedAt + longestSilence, this.#awakeUntil);
  }

  get isUsable(): boolean {
    return this.#state !== 'doubtful' && !this.isSilent && !this.probe.isOffline?.();
  }

  get isSound(): boolean {
    return this.#state === 'sound' && this.isUsable;
  }

  get suspect(): string | undefined {
    return this.#suspect;
  }

  doubt(lock?: string): void {
    this.#state = 'doubtful';
    this.#suspect = lock ?? this.#suspect;
  }

  /** Keeps the store from resting for six seconds. A job is due by then, and must not wait for a new client. */
  postponeRest(): void {
    this.#awakeUntil = now() + 6_000;
  }

  /**
   * Called when a connection has failed. If the certificate files have changed, marks the client as outdated: it has
   * read the old files, so only a new client can connect.
   */
  checkCertificates(): void {
    this.#isOutdated ||= this.#areFilesRenewed();
    if (this.#isOutdated) this.doubt();
  }

  /** Lets the client have requests again, although its ping has failed. */
  tolerate(): void {
    this.#become('ailing');
  }

  /** Resolves when the client next becomes usable. */
  usable(): Promise<void> {
    this.#whenUsable ??= Promise.withResolvers();
    return this.#whenUsable.promise;
  }

  /** Sends a ping whose outcome counts only once it is passed to `ping`. */
  sendPing(lock: string): Promise<unknown> {
    const send = async () =>
      Promise.all([this.probe.ping(lock), this.isSilent && this.probe.pingNodes?.()]);
    const answer = send();
    answer.catch(() => {});
    return answer;
  }

  /** Pings the client and updates its state, however late the answer comes. Rejects with the error of the ping. */
  async ping(lock: string, answer = this.sendPing(lock)): Promise<void> {
    const sentAt = now();
    this.#pingedAt = sentAt;
    try {
      await answer;
      this.#become('sound', sentAt);
    } catch (error) {
      if (this.probe.isAnswer(error)) this.tolerate();
      throw error;
    }
  }

  /**
   * Sends a request. If it fails or gets no answer in time, the client is doubtful, unless the server has answered
   * another request meanwhile: the cause is then this request, which may be waiting for a transaction.
   *
   * @param renewalLimit after how many milliseconds a renewal gives up. That makes the client doubtful in any case: the
   * connection may have died just after another answer, and the lease has only one more try.
   */
  async send<T>(
    lock: string,
    timeout: number,
    request: () => Promise<T>,
    renewalLimit = Infinity,
  ): Promise<T> {
    const isSharded = this.probe.pingNodes !== undefined;
    const [answersBefore, sentAt] = [this.#answers, now()];
    const fail = () => {
      if (isSharded || this.#answers === answersBefore) this.doubt(lock);
    };
    // Fires just before the caller's own time limit, so that its next request already finds the client doubtful.
    const onLate = renewalLimit < Infinity ? () => this.doubt(lock) : fail;
    const timer = clock.setTimer(onLate, Math.min(timeout, renewalLimit), 'idle');
    this.#inFlight++;
    try {
      const answer = await request();
      this.#answers++;
      // A server that refuses writes still answers a release that has nothing to do.
      if (isSharded || this.#state === 'ailing') this.#heardAt = Math.max(this.#heardAt, sentAt);
      else this.#become('sound', sentAt);
      return answer;
    } catch (error) {
      if (!this.probe.isAnswer(error) || now() >= this.#pingedAt + pingPause) fail();
      throw error;
    } finally {
      clock.clearTimer(timer);
      if (--this.#inFlight === 0) this.#whenUnused?.();
    }
  }

  /**
   * Resolves once the requests in flight have ended, or after `timeout` milliseconds, when no caller waits for them.
   */
  async unused(timeout: number): Promise<void> {
    if (this.#inFlight === 0) return;
    await new Promise<void>((resolve) => {
      const alarm = new Alarm(resolve);
      alarm.setIn(timeout);
      this.#whenUnused = () => {
        alarm.cancel();
        resolve();
      };
    });
  }

  #become(state: 'sound' | 'ailing', sentAt = now()): void {
    this.#state = this.#isOutdated ? 'ailing' : state;
    this.#suspect = undefined;
    this.#heardAt = Math.max(this.#heardAt, sentAt);
    if (!this.isSilent) this.endWait();
  }

  /** Resolves the promise of `usable()`, because this client works again or another client has taken over. */
  endWait(): void {
    this.#whenUsable?.resolve();
    this.#whenUsable = undefined;
  }
}
