/** Sends requests to one endpoint of etcd, over a pool of connections. None of them keeps the process alive. */
import type { ClientRequest, IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { reasonOf } from '../../base/errors/errors.js';
import { shown } from '../../base/errors/shown.js';
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import { Pool } from '../shared/pool/index.js';
import { generousSizes } from '../shared/pool/settings.js';
import { EtcdError, errorOf, type Json, parse } from './answers.js';
import { HttpConnection, post } from './http.js';

/** Options for TLS connections. Certificates and keys are in PEM format, as for `tls.connect()` of Node.js. */
export interface EtcdTls {
  /** The certificate authorities to trust instead of those of the system. */
  ca?: string | Uint8Array | undefined;
  /** The client certificate, if the server requires one. */
  cert?: string | Uint8Array | undefined;
  /** The private key of `cert`. */
  key?: string | Uint8Array | undefined;
  /** The passphrase of `key`, if the key is encrypted. */
  passphrase?: string | undefined;
  /** The name that the certificate of the server must have, instead of the host name of the endpoint. */
  servername?: string | undefined;
}

/** A request has failed without an answer from etcd. */
export class NoAnswer extends Error {
  /** False if the server certainly has not received the request. */
  readonly wasSent: boolean;

  constructor(origin: string, reason: string, wasSent: boolean, cause?: unknown) {
    super(`no answer from ${origin}: ${reason}`, { cause });
    this.wasSent = wasSent;
  }
}

/** After a stream was refused, no other one to that endpoint is opened for this many milliseconds. */
const streamPause = 1_000;

/**
 * The pool's maximum size. Half of the connections serve the attempts in flight, and as many attempts that have just
 * timed out. Held leases need the other half.
 */
const maxConnections = 256;

/** Sends requests and opens streams to one endpoint of etcd. */
export class Transport {
  readonly pool: Pool<HttpConnection>;
  readonly #origin: string;
  readonly #tls: EtcdTls;
  /** Why the last stream was refused, and until when new streams fail with that error, by the monotonic clock. */
  #streamFailure: { readonly cause: unknown; readonly until: number } | undefined;

  /** @param tls is read for each new connection. */
  constructor(origin: string, tls: EtcdTls, timeout: number) {
    this.#origin = origin;
    this.#tls = tls;
    const settings = { ...generousSizes(maxConnections), timeout, connectTimeout: timeout };
    this.pool = new Pool(() => new HttpConnection(origin, tls), settings, 'idle');
  }

  /**
   * @param limit the time limit, in milliseconds.
   * @throws {@link EtcdError} for an error of etcd, {@link NoAnswer} without an answer.
   */
  async ask(path: string, body: string, headers: Json, limit: number): Promise<Json> {
    let wasSent = false;
    const onSent = () => {
      wasSent = true;
    };
    const send = (connection: HttpConnection) => connection.post({ path, body, headers }, onSent);
    try {
      // The pool gives the connection more time: the request may have used most of its own in waiting for it.
      const response = await within(limit, 'nothing', this.pool.use(send, limit), 'idle');
      return answerIn(response.status, response.body);
    } catch (error) {
      if (error instanceof EtcdError) throw error;
      throw new NoAnswer(this.#origin, reasonOf(error), wasSent, error);
    }
  }

  /**
   * Sends a request with a streamed answer, on a connection of its own. The caller must destroy the request in the end.
   *
   * @throws the error of a stream that was just refused. Each lock that is watched would otherwise try for itself.
   */
  stream(path: string, body: string, headers: Json): ClientRequest {
    const failure = this.#streamFailure;
    if (failure && clock.monotonic() < failure.until) throw failure.cause;
    const sent = post(this.#origin, { path, body, headers }, { agent: false, ...this.#tls });
    const onRefused = (cause: unknown) => {
      this.#streamFailure = { cause, until: clock.monotonic() + streamPause };
    };
    return sent.once('error', onRefused).once('response', () => sent.off('error', onRefused));
  }
}

/** @throws {@link EtcdError} for an error of etcd, another Error for anything that does not come from etcd. */
export async function read(response: IncomingMessage): Promise<Json> {
  return answerIn(response.statusCode, await text(response));
}

function answerIn(status: number | undefined, body: string): Json {
  const answer = parse(body);
  if (status === 200 && answer) return answer;
  if (answer) throw errorOf(answer);
  throw new Error(`HTTP status ${status}, and not JSON but ${shown(body)}`);
}
