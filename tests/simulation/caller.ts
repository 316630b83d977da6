/** Runs the actions of a script that call the library, as the code of a user would. */
import type { AcquireOptions, Lease, LeaseTicket } from '../../src/index.js';
import { takeAll } from './group.js';
import { must } from './invariants.js';
import { lead } from './leader.js';
import { bodyFailed, lapse, Program } from './program.js';
import type { Action, Take } from './script.js';
import { lock } from './server.js';
import { type Call, limitHold, type TrackedLease } from './tracked-lease.js';

const period = 'period';

type RunBody = Action & { do: 'locked' | 'once' };

/** How long an adopted lease is held, in milliseconds. */
const adoptedHold = 300;

export class Caller extends Program {
  /** Rejects if the library fails in a way that it does not document. */
  async call(action: Action, other: (index: number) => Caller): Promise<void> {
    if (action.do === 'take') return this.#take(action);
    if (action.do === 'take all') return takeAll(this, action);
    if (action.do === 'lead') return lead(this, action);
    if (action.do === 'locked' || action.do === 'once') return this.#runBody(action);
    const tracked = this.leases.findLast(({ status }) => status === 'open');
    if (!tracked) return;
    switch (action.do) {
      case 'extend':
        return this.#extend(tracked, action.ttl);
      case 'hand over':
        return this.#handOver(tracked, action, other(action.to));
      case 'look':
        return this.#look(tracked);
      case 'forget':
        return this.#forget(tracked);
    }
  }

  async #take(action: Take): Promise<void> {
    const { ttl, renew, wait, waitForStore = false, abortAfter } = action;
    const { core } = this.process;
    const controller = new AbortController();
    const { signal } = controller;
    const reason = new Error('enough');
    this.checker.listensTo(this.process, signal);
    if (abortAfter !== undefined) this.process.later(abortAfter, () => controller.abort(reason));
    const limit = this.limitOf(action);
    const { timeout } = this.connection.store;
    const { maxHold } = action;
    const options = { ttl, renew, minHold: Math.min(action.minHold, ttl), maxHold, signal, limit };
    const call =
      wait === 0
        ? this.checker.call(this.process, 'tryAcquire', { within: timeout, limit })
        : this.checker.call(this.process, 'acquire', {
            within: wait,
            queue: lock,
            limit,
            waitForStore,
          });
    await this.allowErrors(call, ['ERR_DLOCK_STORE', 'ERR_DLOCK_TIMEOUT', reason], async () => {
      const lease =
        wait === 0
          ? await core.tryAcquire(this.connection.store, lock, options)
          : await this.#acquire(call, { ...options, wait, waitForStore });
      if (!lease) {
        this.checker.reportedHeld(call, lock);
        return this.world.log('refused', this.process.name);
      }
      this.checker.served(call);
      const tracked = this.track(lease, limit, action.observed);
      limitHold(tracked, maxHold);
      tracked.lapse = options.minHold;
      this.later(action.hold, () => this.#end(tracked, action.end));
    });
  }

  async #acquire(call: Call, options: AcquireOptions & { wait: number }): Promise<Lease> {
    try {
      return await this.process.core.acquire(this.connection.store, lock, options);
    } catch (error) {
      this.checker.rejected(call, error, options.wait);
      if ((error as { code?: string }).code === 'ERR_DLOCK_TIMEOUT')
        this.checker.reportedHeld(call, lock);
      throw error;
    }
  }

  async #end(tracked: TrackedLease, end: Take['end']): Promise<void> {
    if (tracked.status === 'forgotten') return;
    const { lease } = tracked;
    this.world.log(end, this.process.name, () => lease.token.slice(0, 4));
    const call = this.checker.call(this.process, end);
    if (end === 'dispose') {
      this.beginRelease(tracked);
      await this.allowErrors(call, [], async () => lease[Symbol.asyncDispose]());
    } else {
      const after = end === 'lapse' ? lapse : 0;
      await this.allowErrors(call, ['ERR_DLOCK_STORE'], () => this.#release(tracked, after));
    }
    this.checker.releaseEnded(tracked);
  }

  async #release(tracked: TrackedLease, after: number): Promise<void> {
    const { lease } = tracked;
    const release = this.beginRelease(tracked, after);
    const ours = await lease.release({ after });
    this.endRelease(release, ours);
    const isSame = (await lease.release()) === ours;
    must(isSame, 'release reports whether the lease was still held', 'the second time');
  }

  async #extend({ lease }: TrackedLease, ttl: number | undefined): Promise<void> {
    const call = this.checker.call(this.process, 'extend');
    const errors = ['ERR_DLOCK_STORE', 'ERR_DLOCK_LEASE_LOST'];
    await this.allowErrors(call, errors, () => lease.extend(ttl));
  }

  #handOver(
    tracked: TrackedLease,
    { delay, ttl }: Action & { do: 'hand over' },
    other: Caller,
  ): void {
    if (!this.isHeld(tracked)) return;
    tracked.status = 'handed over';
    this.checker.handedOver(tracked);
    // The process that adopts the lease cannot know which requests the client of this one still holds back.
    this.connection.limitDelays();
    const handedOver = tracked.lease.handOver();
    const { limit = 1 } = handedOver;
    must(limit === tracked.limit, 'a ticket has the limit of its lease', `${limit}`);
    const ticket = JSON.parse(JSON.stringify(handedOver));
    other.later(delay, () => other.#adopt(ticket, tracked.limit, ttl));
  }

  async #adopt(ticket: LeaseTicket, limit: number, ttl = ticket.ttl): Promise<void> {
    const call = this.checker.call(this.process, 'adopt', {
      within: this.connection.store.timeout,
    });
    await this.allowErrors(call, ['ERR_DLOCK_STORE'], async () => {
      const adopting = this.process.core.adopt(this.connection.store, ticket, { ttl });
      const lease = await adopting.catch((error) => {
        // The ticket stays valid, so adopt it again with its own ttl.
        if (ttl !== ticket.ttl) this.later(0, () => this.#adopt(ticket, limit));
        throw error;
      });
      if (!lease) return;
      this.world.log('adopted', this.process.name);
      const tracked = this.track(lease, limit, true);
      this.later(adoptedHold, () => this.#end(tracked, 'release'));
    });
  }

  #look(tracked: TrackedLease): void {
    const held = this.isHeld(tracked);
    const { lease } = tracked;
    const same = lease.held === held && lease.remaining > 0 === held;
    must(same, 'held and remaining follow the clock', lease.token.slice(0, 4));
  }

  /** Drops the handle of a lease, and its signal as well, which would keep the lease in use. */
  #forget(tracked: TrackedLease): void {
    if (!this.process.copy.forget(tracked.lease)) return;
    tracked.status = 'forgotten';
    tracked.signal = undefined;
    this.checker.excuse(tracked);
  }

  async #runBody(action: RunBody): Promise<void> {
    const { wait, waitForStore = false, ttl, maxHold, body, do: what } = action;
    // A quorum that learns neither the remaining time of a record nor its holder applies the caller's own `retain`.
    const isToldLife = !this.servers.isQuorum || this.servers.at(0).traits.knowsLife;
    const { retain } = action.do === 'once' && isToldLife ? action : {};
    const limit = what === 'locked' ? this.limitOf(action) : 1;
    const { core } = this.process;
    const queue = wait > 0 && what === 'locked' ? lock : undefined;
    const call = this.checker.call(this.process, what, { queue, limit, waitForStore });
    const options = { wait, waitForStore, ttl, maxHold };
    let wasHeld: boolean | undefined;
    let released: TrackedLease | undefined;
    const run = async (lease: Lease) => {
      must(!call.isServed, 'a call starts its body at most once', what);
      this.checker.served(call);
      if (what === 'once') this.checker.begins(call);
      const tracked = this.track(lease, limit, false);
      must(this.isHeld(tracked), 'a body begins only under a held lease', what);
      limitHold(tracked, maxHold);
      await new Promise<void>((resolve) => this.process.later(body.ms, resolve));
      wasHeld = this.isHeld(tracked) || tracked.status === 'handed over';
      tracked.isReleasing = wasHeld;
      released = tracked;
      if (tracked.status === 'open') tracked.status = 'released';
      if (body.fails) throw bodyFailed;
    };
    const bodyThrew = () => wasHeld !== undefined && body.fails;
    const errors = ['ERR_DLOCK_STORE', 'ERR_DLOCK_LEASE_LOST', bodyFailed];
    await this.allowErrors(call, errors, async () => {
      try {
        const outcome =
          what === 'locked'
            ? await core.locked(this.connection.store, lock, run, { ...options, limit })
            : await core.once(this.connection.store, lock, period, run, { ...options, retain });
        if (outcome.ran) this.checker.ran(what, wasHeld === true && !body.fails);
        else if (outcome.reason === 'held' && what === 'locked')
          this.checker.reportedHeld(call, lock);
      } catch (error) {
        this.checker.rejected(call, error, wait);
        const same = !bodyThrew() || error === bodyFailed;
        must(same, 'the error of a body reaches the caller', `${error}`);
        throw error;
      }
    });
    if (released) this.checker.releaseEnded(released);
  }
}
