/**
 * Sends requests to a cluster of etcd, through the JSON gateway (`/v3`, since etcd 3.4) of one of its endpoints. With
 * the HTTP client of Node.js that is as fast as gRPC, and needs no client package.
 */
import type { ClientRequest } from 'node:http';
import { clock } from '../../base/time/clock.js';
import { TimeLimit } from '../../base/time/time-limit.js';
import { EtcdError, invalidArgument, type Json, unauthenticated, unavailable } from './answers.js';
import { type Credentials, Login } from './login.js';
import { type EtcdTls, NoAnswer, Transport } from './transport.js';

export interface GatewayOptions {
  /** The time limit of a whole request, including its repeats at other endpoints, in milliseconds. */
  readonly timeout: number;
  readonly tls: EtcdTls;
  readonly credentials: Credentials | undefined;
}

/**
 * Whether a request may be sent again although etcd may have carried it out. Idempotent requests are `repeatable`. So
 * is the grant of an etcd lease, since an unused lease just expires.
 */
export type Repetition = 'repeatable' | 'once';

/** A request with a streamed answer. */
export interface Stream {
  readonly request: ClientRequest;
  /** Reports that the server has cancelled the stream. The login may be invalid, so the next request logs in again. */
  refused(): void;
}

/** The part of the time limit after which a request moves on to the next of several endpoints. */
const shareOfTimeout = 0.4;
/** The part of the ttl after which a renewal leaves a silent endpoint. The renewal gives up after a third. */
const shareOfTtl = 0.3;
/** etcd usually rounds a shorter ttl up to this, in milliseconds. */
const shortestLease = 2_000;
/** The interval of the TCP probes by which a stream notices a dead connection, in milliseconds. */
const probeInterval = 5_000;

/** Ends the wait for a connection to an endpoint that the gateway has left. That does not count as a try. */
class TurnedAway extends Error {}

export class Gateway {
  readonly #endpoints: readonly Transport[];
  readonly #timeout: number;
  readonly #login: Login | undefined;
  /** The open streams, and the endpoint of each. */
  readonly #streams = new Map<ClientRequest, Transport>();
  /** When each endpoint last answered, by the monotonic clock. */
  readonly #answered = new Map<Transport, number>();
  /** Counts up with each change of the endpoint. */
  #current = 0;
  /**
   * The endpoint that a renewal has left because it was silent. The gateway returns to it if it answers before any
   * other: it may only have paused, while the next endpoint is dead.
   */
  #leftEarly: Transport | undefined;

  constructor(endpoints: readonly string[], { timeout, tls, credentials }: GatewayOptions) {
    this.#endpoints = endpoints.map((origin) => new Transport(origin, tls, timeout));
    this.#timeout = timeout;
    const authenticate = (body: Json) => this.#ask('auth/authenticate', body, 'repeatable');
    this.#login = credentials && new Login(credentials, authenticate);
  }

  get size(): number {
    return this.#endpoints.length;
  }

  /** The connection pool of the endpoint in use. */
  get pool(): Transport['pool'] {
    return this.#endpoint.pool;
  }

  get pools(): Transport['pool'][] {
    return this.#endpoints.map(({ pool }) => pool);
  }

  /**
   * Runs the requests of a renewal. If the endpoint stays silent, switches to another before the renewal is repeated.
   */
  async renew<T>(ttl: number, requests: () => Promise<T>): Promise<T> {
    const endpoint = this.#endpoint;
    const switchAfter = shareOfTtl * Math.max(ttl, shortestLease);
    endpoint.pool.expectRenewal(ttl);
    const leaveIfSilent = () => {
      const silence = clock.monotonic() - (this.#answered.get(endpoint) ?? -Infinity);
      if (silence < switchAfter / 2 || endpoint !== this.#endpoint) return;
      this.#switchFrom(endpoint);
      this.#leftEarly = endpoint;
    };
    const limit = new TimeLimit(switchAfter, leaveIfSilent, 'idle');
    return requests().finally(() => limit.end());
  }

  /**
   * Sends a request. If the endpoint is unreachable, does not answer, or has lost the other members of the cluster, the
   * gateway switches to the next endpoint. It sends the request again there, if that is repeatable or was certainly not
   * carried out.
   *
   * @throws EtcdError for an error of etcd, NoAnswer without an answer.
   */
  async call(path: string, body: Json, repetition: Repetition): Promise<Json> {
    const login = this.#login;
    if (!login) return this.#ask(path, body, repetition);
    const headers = login.headers();
    try {
      return await this.#ask(path, body, repetition, await headers);
    } catch (error) {
      if (!hasInvalidToken(error)) throw error;
      login.invalidate(headers);
      return this.#ask(path, body, repetition, await login.headers());
    }
  }

  /**
   * Opens a stream. It ends when the gateway switches to another endpoint, and when its server loses the other members
   * of the cluster (`hasleader`).
   */
  async open(path: string, body: string): Promise<Stream> {
    const login = this.#login?.headers();
    const headers = { ...(await login), 'Grpc-Metadata-Hasleader': 'true' };
    // The login may have switched to another endpoint.
    const endpoint = this.#endpoint;
    const request = endpoint.stream(path, body, headers);
    request.on('socket', (socket) => socket.setKeepAlive(true, probeInterval));
    request.on('close', () => this.#streams.delete(request));
    request.on('error', () => this.#switchFrom(endpoint));
    this.#streams.set(request, endpoint);
    return { request, refused: () => login && this.#login?.invalidate(login) };
  }

  get #endpoint(): Transport {
    return this.#endpoints[this.#current % this.#endpoints.length] as Transport;
  }

  #switchFrom(endpoint: Transport): void {
    if (endpoint !== this.#endpoint || this.size === 1) return;
    this.#current += 1;
    for (const [stream, where] of this.#streams) if (where === endpoint) stream.destroy();
  }

  async #ask(path: string, body: Json, repetition: Repetition, headers: Json = {}): Promise<Json> {
    const text = JSON.stringify(body);
    const share = this.size > 1 ? shareOfTimeout : 1;
    const end = clock.monotonic() + this.#timeout;
    for (let tries = 1; ; tries++) {
      const endpoint = this.#endpoint;
      const start = clock.monotonic();
      const limit = Math.min(this.#timeout * share, end - start);
      try {
        const answer = await endpoint.ask(path, text, headers, limit);
        this.#noteAnswer(endpoint);
        return answer;
      } catch (error) {
        if (!isEndpointFailure(error)) throw error;
        this.#noteFailure(endpoint, error, start);
        if (wasTurnedAway(error)) tries--;
        if (!mayRepeat(repetition, error) || tries >= this.size || clock.monotonic() >= end)
          throw error;
      }
    }
  }

  /** Records that the endpoint has answered, and returns to it if a renewal has left it too early. */
  #noteAnswer(endpoint: Transport): void {
    this.#answered.set(endpoint, clock.monotonic());
    while (endpoint === this.#leftEarly && endpoint !== this.#endpoint) {
      this.#endpoint.pool.turnAway(new TurnedAway('another endpoint has answered first'));
      this.#switchFrom(this.#endpoint);
    }
    this.#leftEarly = undefined;
  }

  /** Leaves the endpoint at which a request has failed, unless only that request was slow. It began at `start`. */
  #noteFailure(endpoint: Transport, error: unknown, start: number): void {
    const wasSent = error instanceof NoAnswer && error.wasSent;
    // If the endpoint has answered other requests meanwhile, this request would be just as slow at another endpoint.
    const isSlow = wasSent && (this.#answered.get(endpoint) ?? 0) > start;
    if (!isSlow) this.#switchFrom(endpoint);
  }
}

/** Whether the endpoint has not answered, or is cut off from its cluster. Another endpoint may then do better. */
function isEndpointFailure(error: unknown): boolean {
  return error instanceof NoAnswer || (error instanceof EtcdError && error.status === unavailable);
}

function wasTurnedAway(error: unknown): boolean {
  return error instanceof NoAnswer && error.cause instanceof TurnedAway;
}

/** Whether a failed request is safe to send again: it is idempotent, or has certainly not reached the server. */
function mayRepeat(repetition: Repetition, error: unknown): boolean {
  return repetition === 'repeatable' || (error instanceof NoAnswer && !error.wasSent);
}

/**
 * Whether etcd has refused a request because of its login token: that has expired after some minutes without use, the
 * server has restarted, or permissions have changed.
 */
function hasInvalidToken(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  const { status, message } = error;
  const isOld = status === invalidArgument && message.includes('revision of auth store is old');
  return status === unauthenticated || isOld;
}
