/** Decides the fate of each message of one process. */
import { type Fate, grace } from '../wire.js';
import type { History } from './history.js';
import type { Member } from './member.js';
import type { Misdelivery } from './script.js';

export class Network {
  readonly #history: History;
  readonly #member: Member;
  readonly #random: () => number;
  readonly #misdeliveries: (Misdelivery & { readonly until: number })[] = [];

  constructor(history: History, member: Member, random: () => number) {
    this.#history = history;
    this.#member = member;
    this.#random = random;
  }

  begin(action: Misdelivery): void {
    this.#misdeliveries.push({ ...action, until: this.#history.world.now + action.ms });
  }

  *fates(): Generator<Fate, never> {
    for (;;) yield this.#next();
  }

  #next(): Fate {
    const { world, script } = this.#history;
    const { now } = world;
    const random = this.#random;
    const [trouble] = this.#history.faultsIn(['partition', 'lose replies'], now, now, this.#member);
    const fails = random() < 0.5 ? this.#delay() : 1.5 * script.store.timeout;
    const active = this.#misdeliveries.findLast(({ until }) => now <= until);
    const by = active ? Math.round(random() * active.by) : 0;
    if (active?.do === 'hold requests') return this.#late(fails, by);
    if (trouble?.kind === 'partition') return { kind: 'request lost', fails };
    if (trouble && random() < 0.5) return { kind: 'reply lost', there: this.#delay(), fails };
    if (active?.do === 'delay requests' && random() < 0.2) return this.#late(fails, by);
    const times = { there: this.#delay(), back: this.#delay() };
    if (active?.do !== 'repeat requests' || !script.store.keeps)
      return { kind: 'delivered', ...times };
    return random() < 0.3
      ? { kind: 'sent again', ...times, again: this.#delay() }
      : { kind: 'duplicated', ...times, again: by };
  }

  /** The request stays in flight for `by`, or arrives that long after it has failed. */
  #late(fails: number, by: number): Fate {
    const { keeps, timeout } = this.#history.script.store;
    if (this.#random() < 0.3) {
      this.#holdUpOthers(by);
      return { kind: 'delivered', there: by, back: this.#delay() };
    }
    // A store whose `extend` sets the expiry is promised nothing if a request is overdue.
    const share = Math.min(by / grace / timeout, keeps ? Infinity : 1);
    if (share <= 1) this.#holdUpOthers(fails + share * timeout);
    return { kind: 'late', fails, share };
  }

  /** If messages stay in order, no other one reaches the server before the late one. */
  #holdUpOthers(ms: number): void {
    const { script, world, faults } = this.#history;
    if (script.store.ordered)
      faults.push({ kind: 'blocked', from: world.now, to: world.now + ms, member: this.#member });
  }

  #delay(): number {
    return Math.round(((1 + this.#random()) * this.#history.script.store.latency) / 2);
  }
}
