/** Gives each script its keys and arguments, and sends it in the way that suits the client: alone, or in a batch. */
import { randomBytes } from 'node:crypto';
import { Breaks } from '../../base/breaks.js';
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import type { Attempt, LeaseOwner, News, PreviousAttempt, StoreInternals } from '../../store.js';
import { ownerRecord } from '../shared/owner.js';
import { checkMarkedRequest, type ExtendTerms } from '../shared/requests.js';
import type { ServerAccess } from '../shared/server-access.js';
import { extensionBatch, releaseBatch, sharingBatch } from './batches.js';
import { hasOneServer, isUnwrapped, mayBeCluster, type RedisAccess } from './clients/access.js';
import { EvictionCheck } from './eviction.js';
import { fenceKey, holdersKey, queueKeys } from './keys.js';
import { keepFenceScript } from './lua/fences.js';
import type { Script } from './lua/script.js';
import { waitScript } from './lua/waiting.js';
import { type Batch, Outbox } from './outbox.js';
import { onlyAnswer, parseBoolean, parseTry, parseWait } from './replies.js';
import { isAboutKeys, isErrorReply, isTemporary, ScriptSender } from './sender.js';
import { RedisSubscriber } from './subscriber.js';

/** Why a request may have got no answer. */
const slotIsMoving = 'Redis has answered TRYAGAIN, since a slot is moving to another node';
const blockedOrDead =
  'if Redis is up, a blocking command such as BRPOP may occupy the client (give the store a client of its own), or its connection may be dead (reconnect it)';

/** The scripts of `index.ts`. */
type Scripts = Record<
  'tryScript' | 'extendScript' | 'releaseScript' | 'batchReleaseScript',
  Script
>;

interface Settings {
  readonly prefix: string;
  readonly timeout: number;
  readonly allowEviction: boolean;
}

export class Requests {
  readonly internals: StoreInternals;
  readonly #scripts: Scripts;
  readonly #timeout: number;
  readonly #access: RedisAccess;
  readonly #prefix: string;
  readonly #subscriber: RedisSubscriber;
  readonly #sender: ScriptSender;
  readonly #outbox: Outbox;
  /** Undefined if requests for different locks may belong to different servers. */
  readonly #extensions: Batch | undefined;
  readonly #releases: Batch | undefined;
  /** False if the caller's async context may choose the database, so that each attempt must be sent in its own. */
  readonly #joinsAttempts: boolean;
  /** Whether this process had no other lock when it took its last one. A batch only joins releases of different locks. */
  #hasOneLock = false;
  readonly #breaks: Breaks;
  /** Undefined if the user allows eviction. */
  readonly #eviction: EvictionCheck | undefined;

  constructor(access: RedisAccess, scripts: Scripts, { prefix, timeout, allowEviction }: Settings) {
    const sender = new ScriptSender(access, timeout);
    const mailbox = `${prefix}\0${randomBytes(16).toString('hex')}`;
    this.#access = access;
    this.#scripts = scripts;
    this.#prefix = prefix;
    this.#timeout = timeout;
    this.#sender = sender;
    this.#subscriber = new RedisSubscriber(access.openSubscriber, mailbox, timeout);
    this.#outbox = new Outbox(sender.backlog);
    const mayBatch = hasOneServer(access);
    this.#extensions = mayBatch ? extensionBatch(sender, scripts.extendScript) : undefined;
    this.#releases = mayBatch ? releaseBatch(sender, scripts.batchReleaseScript) : undefined;
    this.#joinsAttempts = isUnwrapped(access.client);
    this.#eviction = allowEviction ? undefined : new EvictionCheck(access, timeout);
    this.#breaks = new Breaks(access.onBreak);
    let locks = 0;
    const countLocks = (change: number) => {
      locks += change;
      if (change > 0) this.#hasOneLock = locks === 1;
    };
    this.internals = {
      hints: { countLocks, onBreak: this.#breaks.onBreak },
      mostTogether: access.capacity,
      isSharded: access.topology === 'cluster',
      retryReason: () => (sender.isSlotMoving ? slotIsMoving : undefined),
      server: (): ServerAccess => ({
        kind: 'redis',
        client: access.client,
        prefix,
        sender,
        info: access.info,
        allowEviction,
      }),
    };
  }

  get connected(): boolean | undefined {
    return this.#access.isConnected();
  }

  get obstacle(): string | undefined {
    if (this.connected === false) return undefined;
    return this.#sender.isSlotMoving ? slotIsMoving : blockedOrDead;
  }

  async try(
    name: string,
    token: string,
    ttl: number,
    previous?: PreviousAttempt,
  ): Promise<Attempt> {
    checkMarkedRequest('acquire', token, ttl);
    const key = this.#prefix + name;
    const keys = [key, fenceKey(key)];
    const reply = await (previous
      ? this.#attemptAfter(previous, keys, name, token, ttl)
      : this.#attempt(this.#scripts.tryScript, keys, name, token, ttl));
    this.#breaks.answered();
    if (previous && `${reply}` === 'skipped') return { granted: false, dlockIsSkipped: true };
    return parseTry(reply);
  }

  async waitOrShare(
    name: string,
    token: string,
    ttl: number,
    limit: number,
    patience?: number,
  ): Promise<Attempt> {
    checkMarkedRequest('acquire', token, ttl);
    const key = this.#prefix + name;
    const args = [`${Math.min(limit, Number.MAX_SAFE_INTEGER)}`, key];
    const isWoken = this.#subscriber.isListening(key);
    if (isWoken && mayBeCluster(this.#access)) this.#subscriber.probe();
    if (patience !== undefined) {
      // With `!`, a script takes the process for dead if its mailbox has no subscribers on the server.
      const sign = hasOneServer(this.#access) ? '!' : '?';
      args.push(`${patience}`, isWoken ? sign + this.#subscriber.mailbox : '');
    }
    const keys = [key, fenceKey(key), ...queueKeys(key), holdersKey(key)];
    const mayJoin = this.#joinsAttempts && limit > 1 && patience === undefined;
    const reply = await this.#attempt(waitScript, keys, name, token, ttl, args, mayJoin);
    this.#breaks.answered();
    return parseWait(reply, isWoken);
  }

  /** A server may refuse the script because the previous lock is in another slot. */
  #attemptAfter(
    previous: PreviousAttempt,
    keys: string[],
    name: string,
    token: string,
    ttl: number,
  ) {
    const allKeys = [...keys, this.#prefix + previous.name];
    const sent = this.#attempt(this.#scripts.tryScript, allKeys, name, token, ttl, [
      previous.token,
    ]);
    return sent.catch((error) => (isAboutKeys(error) ? 'skipped' : Promise.reject(error)));
  }

  /** Sends one of the two acquire scripts. `more` follows the arguments that both take. */
  #attempt(
    script: Script,
    keys: string[],
    name: string,
    token: string,
    ttl: number,
    more: string[] = [],
    mayJoin = false,
  ) {
    const send = (checksEviction: boolean) => {
      const args = [token, `${ttl}`, checksEviction ? '1' : '', ...more];
      return this.#outbox.send({
        lane: 'attempt',
        token,
        keys,
        args,
        sendAlone: () => this.#sender.send(script, keys, args),
        batch: mayJoin ? sharingBatch(this.#sender, keys, args.slice(1)) : undefined,
      });
    };
    return this.#eviction?.attempt(name, token, send) ?? send(false);
  }

  async extend(
    name: string,
    token: string,
    ttl: number,
    limit?: number,
    owner?: LeaseOwner,
    fence?: number,
  ): Promise<boolean> {
    checkMarkedRequest('extend', token, ttl);
    return this.#extend(name, token, ttl, limit, { owner: ownerRecord(token, owner), fence });
  }

  async releaseAfter(name: string, token: string, ms: number, limit?: number): Promise<boolean> {
    checkMarkedRequest('release', token, ms);
    const mayBeResent = this.#access.watchForResend?.();
    const expiry = clock.monotonic() + ms;
    if (await this.#extend(name, token, ms, limit, { isRelease: true })) return true;
    // The client may have sent the request twice: the first one let the lease expire, but its reply was lost.
    if (clock.monotonic() >= expiry && mayBeResent?.()) throw mayBeReleased();
    return false;
  }

  async #extend(
    name: string,
    token: string,
    ttl: number,
    limit: number | undefined,
    { owner: record, fence, isRelease }: ExtendTerms,
  ): Promise<boolean> {
    const key = this.#prefix + name;
    // While a cluster moves a slot, only requests with a single key succeed. An exclusive lock needs no second one.
    const holders = limit === 1 ? key : holdersKey(key);
    const keys = [key, holders, record ? queueKeys(key)[1] : key, fenceKey(key)];
    const terms = [token, `${ttl}`, isRelease ? '' : 'keep', `${fence ?? ''}`];
    const args = [...terms, record ?? ''];
    // A renewal times out after a third of the ttl, so the wait for the fence must end before.
    const end = clock.monotonic() + Math.min(ttl, this.#timeout) / 4;
    const sendApart = () => this.#extendApart(key, holders, [...terms, ''], `${ttl}`, end);
    const sendTogether = () =>
      this.#sender.send(this.#scripts.extendScript, keys, args, 0).then(onlyAnswer, (error) => {
        // The key of the owner or the fence may be on another node meanwhile, or forbidden to this user.
        const mayHelp = record ? isErrorReply(error) : isAboutKeys(error) || isTemporary(error);
        return mayHelp ? sendApart() : Promise.reject(error);
      });
    // While a slot moves, ioredis and GLIDE retry a request with several keys for seconds. If a renewal times out that
    // way, the next renewal has no owner and must succeed at once, so it leaves out the key of the fence.
    const sendAlone = mayBeCluster(this.#access) && !record ? sendApart : sendTogether;
    const batch = this.#extensions;
    const request = { lane: 'extension', token, keys, args, sendAlone, batch, isRelease } as const;
    const reply = await this.#outbox.send(request);
    this.#breaks.answered();
    return parseBoolean(reply);
  }

  /**
   * Extends a lease without recording its owner. A second request keeps the key of the fence, and may fail. Both are
   * sent at once, since a member of a quorum may not have the time for two round trips.
   *
   * @param end when to stop waiting for the second request, by the monotonic clock.
   */
  async #extendApart(
    key: string,
    holders: string,
    args: string[],
    ttl: string,
    end: number,
  ): Promise<unknown> {
    const keys = [key, holders, key, key];
    const extended = this.#sender.send(this.#scripts.extendScript, keys, args);
    const kept = this.#sender.send(keepFenceScript, [fenceKey(key)], [ttl], 0);
    const waited = within(end - clock.monotonic(), 'no answer', kept, 'idle').catch(() => {});
    const answer = onlyAnswer(await extended);
    // The caller may close the client next. If the second request were being redirected then, iovalkey would raise an
    // unhandled rejection. But the news of a loss must not wait.
    if (parseBoolean(answer)) await waited;
    return answer;
  }

  async release(name: string, token: string, heir = ''): Promise<boolean> {
    checkMarkedRequest('release', token, 0);
    const key = this.#prefix + name;
    const [queue, places] = queueKeys(key);
    const args = heir ? [token, key, heir] : [token, key];
    const sendAlone = () =>
      this.#sender.send(this.#scripts.releaseScript, [key, queue, places, holdersKey(key)], args);
    const mayBeResent = this.#access.watchForResend?.();
    // A batch skips locks that have a queue. A lock probably has a queue if this process waits for it, too.
    const canBatch = !heir && !this.#hasOneLock && !this.#subscriber.isListening(key);
    const reply = this.#outbox.send({
      lane: 'release',
      token,
      keys: [key, queue],
      args: [token],
      sendAlone,
      batch: canBatch ? this.#releases : undefined,
      isRelease: true,
    });
    if (parseBoolean(await reply)) return true;
    // The client may have sent the request twice: the first one freed the lock, but its reply was lost.
    if (mayBeResent?.()) throw mayBeReleased();
    return false;
  }

  watch(name: string, wake: (news?: News) => void): Promise<AsyncDisposable> {
    return this.#subscriber.watch(this.#prefix + name, wake);
  }
}

function mayBeReleased(): Error {
  return new Error('the connection was lost meanwhile, and the lock may have been released');
}
