/** Logs in to etcd: exchanges user and password for a token, which every request carries. */
import { unexpected } from '../shared/replies.js';
import type { Json } from './answers.js';

export interface Credentials {
  readonly user: string;
  readonly password: string;
}

export class Login {
  readonly #credentials: Credentials;
  readonly #authenticate: (body: Json) => Promise<Json>;
  #headers: Promise<Json> | undefined;

  constructor(credentials: Credentials, authenticate: (body: Json) => Promise<Json>) {
    this.#credentials = credentials;
    this.#authenticate = authenticate;
  }

  /**
   * The headers for a request. Concurrent requests share one login. After a failed login, the next request tries again.
   */
  headers(): Promise<Json> {
    if (this.#headers) return this.#headers;
    const headers = this.#logIn();
    this.#headers = headers;
    headers.catch(() => this.invalidate(headers));
    return headers;
  }

  /** Logs in again for the next request, unless another request has already replaced these headers. */
  invalidate(headers: Promise<Json>): void {
    if (this.#headers === headers) this.#headers = undefined;
  }

  async #logIn(): Promise<Json> {
    const { user, password } = this.#credentials;
    const answer = await this.#authenticate({ name: user, password });
    if (typeof answer.token !== 'string' || answer.token === '') throw unexpected('no token');
    return { Authorization: answer.token };
  }
}
