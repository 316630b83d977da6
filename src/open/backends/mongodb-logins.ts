/**
 * Congestion control for new connections to MongoDB. A login costs the server as much as many requests, so a small
 * server can collapse under a burst:
 *
 * 1. Requests wait, and the pool opens connections for them.
 * 2. The logins keep the server busy, so requests time out. The driver closes their connections.
 * 3. More requests wait, and the pool opens more connections.
 *
 * As in TCP's slow start, each fast login allows one more at a time. A slow one resets that window, and starts a backoff.
 */
import { clock } from '../../base/time/clock.js';

/** A login with TLS and a password takes fewer round trips than this, so a distant server does not count as slow. */
const maxRoundTrips = 10;

/** The backoff is this many times as long as the slow login, which leaves most of the server's time to requests. */
const backoffFactor = 3;

export class LoginWindow {
  readonly #slowAfterMs: number;
  #roundTripMs = Infinity;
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

  /** Measures the round trip to the server, as the time of its fastest answer. */
  async timeRequest<T>(request: Promise<T>): Promise<T> {
    const startedAt = clock.monotonic();
    const answer = await request;
    this.#roundTripMs = Math.min(this.#roundTripMs, clock.monotonic() - startedAt);
    return answer;
  }

  async timeLogin(login: Promise<unknown>): Promise<void> {
    const startedAt = clock.monotonic();
    await this.timeRequest(login);
    const loginMs = clock.monotonic() - startedAt;
    const isSlow = loginMs > Math.max(this.#slowAfterMs, maxRoundTrips * this.#roundTripMs);
    this.#size = isSlow ? 1 : this.#size + 1;
    if (isSlow) this.#backoffEndsAt = clock.monotonic() + backoffFactor * loginMs;
  }
}
