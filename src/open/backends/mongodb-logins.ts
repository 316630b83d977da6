/**
 * Congestion control for new connections to MongoDB. A login costs the server as much as many requests, so a small
 * server can collapse under a burst:
 *
 * 1. Requests wait, and the pool opens connections for them.
 * 2. The logins keep the server busy, so requests time out. The driver closes their connections.
 * 3. More requests wait, and the pool opens more connections.
 *
 * As in TCP's slow start, each fast login allows one more at a time. One that overloads the server resets that window, and
 * starts a backoff.
 *
 * Requests also wait if others hang, as behind a transaction. Renewals and other locks then need further connections at
 * once. An overloaded server answers late, but roughly in order. So nothing is held back once a much later request has
 * overtaken one that is still in flight.
 *
 * Not handled: during a backoff, it takes up to a second to notice a hang, which can cost a lease with a very short ttl.
 */
import { clock } from '../../base/time/clock.js';

/** A login with TLS and a password takes fewer round trips than this, so a distant server does not count as slow. */
const maxRoundTrips = 10;

/** A ping shows an overload if it takes more than this time, and more than this many round trips. */
const [slowPingMs, slowPingRoundTrips] = [50, 4];

/** The backoff is this many times as long as the slow login, which leaves most of the server's time to requests. */
const backoffFactor = 3;

/** All points in time are by the monotonic clock. */
export class LoginWindow {
  readonly #graceMs: number;
  /** The store's requests, the oldest first. */
  readonly #inFlight = new Set<{ readonly sentAt: number }>();
  /** The time of the fastest answer. */
  #roundTripMs = Infinity;
  #lastAnswerAt = -Infinity;
  /** When the newest request or ping that has an answer was sent. */
  #newestAnsweredAt = -Infinity;
  #size = 1;
  #backoffEndsAt = -Infinity;

  /** @param graceMs a shorter login is never slow, and a shorter wait is no hang. */
  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** When the next login may begin. Infinity: not before something changes. */
  nextLoginAt(pendingLogins: number): number {
    if (this.#hasHangingRequest) return -Infinity;
    if (pendingLogins >= this.#size) return Infinity;
    // If all connections fall silent, only a new one can show whether their requests hang.
    return Math.min(this.#backoffEndsAt, this.#lastAnswerAt + this.#graceMs);
  }

  /** Follows a request of the store, and passes its result on. */
  async observe<T>(request: Promise<T>): Promise<T> {
    const entry = { sentAt: clock.monotonic() };
    this.#inFlight.add(entry);
    await this.#time(request).finally(() => this.#inFlight.delete(entry));
    return request;
  }

  /** @param ping makes the driver log in if all its connections are busy. */
  async logIn(ping: () => Promise<unknown>): Promise<void> {
    const loginMs = await this.#time(ping());
    const isOverloaded =
      loginMs > Math.max(this.#graceMs, maxRoundTrips * this.#roundTripMs) &&
      // A login may be slow by nature, or have spanned an outage. Only an overloaded server also delays the next ping.
      (await this.#time(ping())) > Math.max(slowPingMs, slowPingRoundTrips * this.#roundTripMs) &&
      !this.#hasHangingRequest;
    this.#size = isOverloaded ? 1 : this.#size + 1;
    if (isOverloaded) this.#backoffEndsAt = clock.monotonic() + backoffFactor * loginMs;
  }

  /** Whether a much later request has overtaken one that is still in flight. */
  get #hasHangingRequest(): boolean {
    const [oldest] = this.#inFlight;
    return oldest !== undefined && this.#newestAnsweredAt > oldest.sentAt + this.#graceMs;
  }

  /** Resolves to the milliseconds until the answer. */
  async #time(request: Promise<unknown>): Promise<number> {
    const sentAt = clock.monotonic();
    await request;
    this.#lastAnswerAt = clock.monotonic();
    this.#newestAnsweredAt = Math.max(this.#newestAnsweredAt, sentAt);
    const elapsedMs = this.#lastAnswerAt - sentAt;
    this.#roundTripMs = Math.min(this.#roundTripMs, elapsedMs);
    return elapsedMs;
  }
}
