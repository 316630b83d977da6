/** Collects the votes of one attempt, and releases them after a lost round. */
import { newToken } from '../../base/token.js';
import { doneToken } from '../../base/token-format.js';
import type { Attempt } from '../../store.js';
import type { Member } from './member.js';
import type { VoteRequest } from './votes.js';

/**
 * A release may arrive late, and then removes whatever its token holds. Say an attempt releases its vote at A, asks again
 * with the same token, and wins A and B. The late release would free A, and a competitor could win A and C. So the
 * candidate takes a new token whenever it releases votes.
 */
export class Candidate {
  /** What the members are asked for, with the current token. */
  request: VoteRequest;
  /** The last answer of each member, which may still be on its way. */
  readonly answers = new Map<Member, Promise<Attempt>>();
  readonly #timeLimit: number;
  /** The last release at each member. Until that has succeeded, the member would refuse the new token. */
  readonly #releases = new Map<Member, Promise<unknown>>();
  /** The members that are being asked again, because they have granted the token of an earlier round. */
  readonly #catchingUp = new Set<Member>();
  #hasEnded = false;

  /** @param timeLimit how long a member may take to answer, in milliseconds. */
  constructor(request: VoteRequest, timeLimit: number) {
    this.request = request;
    this.#timeLimit = timeLimit;
  }

  /** Asks a member for its vote. Until the attempt ends, a grant is always for the current token. */
  ask(member: Member): Promise<Attempt> {
    const answer = this.#ask(member);
    this.answers.set(member, answer);
    return answer;
  }

  /** Whether a slow member is about to vote on the current token. With another token, it would fall behind again. */
  get awaitsSlowMember(): boolean {
    return this.#catchingUp.size > 0;
  }

  async #ask(member: Member): Promise<Attempt> {
    if (this.#releases.has(member)) await this.#releases.get(member);
    if (this.#hasEnded) throw new Error('the attempt has ended');
    const { request } = this;
    const answer = await member.acquire(request, this.#timeLimit);
    if (!answer.granted || request === this.request || this.#hasEnded) return answer;
    // A slow member has granted the token of an earlier round. The release of that round may have overtaken the request.
    this.#release(member, request);
    this.#catchingUp.add(member);
    return this.#ask(member).finally(() => this.#catchingUp.delete(member));
  }

  /**
   * Releases the votes that the members have granted, or may still grant.
   *
   * @param awaited the members whose answers to wait for. Their failures are ignored.
   */
  async releaseVotes(members: readonly Member[], awaited: readonly Member[]): Promise<void> {
    const { request } = this;
    // All processes mark a finished period with the same token, so a release could remove another's mark.
    if (request.token === doneToken) return;
    const voters = members.filter((member) => member.mayHold(request));
    if (voters.length > 0) this.request = { ...request, token: newToken() };
    for (const member of voters) this.#release(member, request);
    await Promise.allSettled(awaited.map((member) => this.#releases.get(member)));
  }

  /** From now on, no member is asked, since nobody would release its vote. */
  end(): void {
    this.#hasEnded = true;
  }

  #release(member: Member, { name, token }: VoteRequest): void {
    const release = member.release(name, token, this.#timeLimit);
    release.catch(() => {}); // the member repeats it
    this.#releases.set(member, release);
  }
}
