import { doneToken } from '../base/token-format.js';
import type { Lock, Session } from '../session/session.js';
import type { Attempt } from '../store.js';
import { booleanFrom, checkedAttempt } from './answers.js';
import { type Requester, request } from './request.js';

/**
 * A lock that stands for a fact, such as "this period is done". It needs no claim: all processes use the same token for
 * it, it never becomes a lease, and it is never released. Its requests do not wait for admission.
 */
export class StoreRecord implements Requester {
  readonly session: Session;
  readonly name: string;
  readonly token = doneToken;
  readonly ttl: number;
  readonly timeout: number;

  constructor({ session, name }: Lock, ttl: number, timeout: number) {
    this.session = session;
    this.name = name;
    this.ttl = ttl;
    this.timeout = timeout;
  }

  async write(signal?: AbortSignal): Promise<Attempt> {
    signal?.throwIfAborted();
    const { session, name, token, ttl } = this;
    const send = async () => checkedAttempt(await session.store.acquire(name, token, ttl));
    return request(this, 'acquire', send, { mostSends: 2, signal });
  }

  /**
   * Lets the record last for at least `life` milliseconds, and resolves to whether it exists. Stores have no method that
   * reads, so this is the way to look for a record.
   */
  extend(life = this.ttl, signal?: AbortSignal): Promise<boolean> {
    const { session, name, token } = this;
    const send = () => booleanFrom(() => session.store.extend(name, token, life, 1));
    return request(this, 'extend', send, { signal });
  }

  /** The same as `extend`, but also shortens a longer life to the record's ttl, if the store can. */
  resetLife(): Promise<boolean> {
    const { session, name, token, ttl } = this;
    const method = session.store.releaseAfter ?? session.store.extend;
    const send = () => booleanFrom(() => method.call(session.store, name, token, ttl, 1));
    return request(this, 'extend', send);
  }
}
