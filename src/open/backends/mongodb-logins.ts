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
 */
import { clock } from '../../base/time/clock.js';

/** A login with TLS and a password takes fewer round trips than this, so a distant server does not count as slow. */
const maxRoundTrips = 10;

/** A ping shows an overload if it takes more than this time, and more than this many round trips. */
const [slowPingMs, slowPingRoundTrips] = [50, 4];

/** The backoff is this many times as long as the slow login, which leaves most of the server's time to requests. */
const backoffFactor = 3;

export class LoginWindow {
  readonly #slowAfterMs: number;
  #roundTripMs = Infinity;
  #answers = 0;
  #size = 1;
  /** By the monotonic clock. */
  #backoffEndsAt = -Infinity;

  /** @param slowAfterMs a shorter login never counts as slow. */
  constructor(slowAfterMs: number) {
    this.#slowAfterMs = slowAfterMs;
  }

  /** When the next login may begin, by the monotonic clock. Infinity: not before one of those in flight has ended. */
  nextLoginAt(inFlight: number): number {
    return inFlight < this.#size ? this.#backoffEndsAt : Infinity;
  }

  /** Records the answer to a request of the store, and passes it on. */
  async observe<T>(request: Promise<T>): Promise<T> {
    await this.#time(request);
    this.#answers++;
    return request;
  }

  /** @param ping makes the driver log in if all its connections are busy. */
  async logIn(ping: () => Promise<unknown>): Promise<void> {
    const answersBefore = this.#answers;
    const loginMs = await this.#time(ping());
    const isOverloaded =
      loginMs > Math.max(this.#slowAfterMs, maxRoundTrips * this.#roundTripMs) &&
      // Without any answer, the requests hang, as behind a transaction. Other locks and renewals then need connections.
      this.#answers > answersBefore &&
      // A login may be slow by nature, or have spanned an outage. Only an overloaded server also delays the next ping.
      (await this.#time(ping())) > Math.max(slowPingMs, slowPingRoundTrips * this.#roundTripMs);
    this.#size = isOverloaded ? 1 : this.#size + 1;
    if (isOverloaded) this.#backoffEndsAt = clock.monotonic() + backoffFactor * loginMs;
  }

  /** Resolves to the milliseconds until the answer. The fastest answer counts as the round trip to the server. */
  async #time(request: Promise<unknown>): Promise<number> {
    const startedAt = clock.monotonic();
    await request;
    const elapsedMs = clock.monotonic() - startedAt;
    this.#roundTripMs = Math.min(this.#roundTripMs, elapsedMs);
    return elapsedMs;
  }
}
