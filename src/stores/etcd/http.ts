/** One HTTP connection to etcd. */
import type { Agent, ClientRequest } from 'node:http';
import { text } from 'node:stream/consumers';
import { oneSocket, reportingClose } from '../shared/pool/agent.js';
import type { PooledConnection } from '../shared/pool/connection.js';

// Performance: an import of `node:http` reads its `WebSocket`, and so loads undici, which takes longer than all of Dlock.
const http = process.getBuiltinModule('node:http');
const https = process.getBuiltinModule('node:https');

export interface HttpRequest {
  readonly path: string;
  readonly body: string;
  readonly headers: object;
}

export interface HttpResponse {
  readonly status: number | undefined;
  readonly body: string;
}

export class HttpConnection implements PooledConnection {
  readonly #origin: string;
  readonly #tls: object;
  #agent: Agent | undefined;

  constructor(origin: string, tls: object) {
    this.#origin = origin;
    this.#tls = tls;
  }

  async open(onClosed: () => void): Promise<void> {
    const isSecure = this.#origin.startsWith('https:');
    const agent = isSecure
      ? new https.Agent({ ...oneSocket, ...this.#tls })
      : new http.Agent(oneSocket);
    this.#agent = reportingClose(agent, onClosed);
  }

  /** Checks the connection by asking for the version. etcd answers that without a login or a leader. */
  ping(): Promise<HttpResponse> {
    return responseTo(begin(`${this.#origin}/version`, { agent: this.#agent }).end());
  }

  /** @param onSent is called once the server may have received the request. */
  post(message: HttpRequest, onSent: () => void): Promise<HttpResponse> {
    const sent = post(this.#origin, message, { agent: this.#agent });
    sent.on('socket', (socket) => (socket.connecting ? socket.once('connect', onSent) : onSent()));
    return responseTo(sent);
  }

  destroy(): void {
    this.#agent?.destroy();
  }
}

export function post(
  origin: string,
  { path, body, headers }: HttpRequest,
  options: object,
): ClientRequest {
  const types = { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) };
  const sent = begin(`${origin}/v3/${path}`, {
    method: 'POST',
    ...options,
    headers: { ...headers, ...types },
  });
  return sent.end(body);
}

/** Begins a request that does not keep the process alive. */
function begin(url: string, options: object): ClientRequest {
  const send = url.startsWith('https:') ? https.request : http.request;
  return send(url, options).on('socket', (socket) => socket.unref());
}

function responseTo(sent: ClientRequest): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    sent.on('error', reject).on('response', (response) => {
      text(response).then((body) => resolve({ status: response.statusCode, body }), reject);
    });
  });
}
