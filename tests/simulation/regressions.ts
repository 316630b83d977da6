/**
 * Scripts that once broke an invariant, shrunk to the steps that matter, and some for rules that random scripts hardly
 * ever reach. Every test run plays them.
 */
import type { AnyScript } from './run.js';
import { fleetRegressions } from './schedule/regressions.js';
import type { Lead, Script, Take, TakeAll } from './script.js';
import type { Fate } from './wire.js';

const take: Take = {
  do: 'take',
  ttl: 150,
  limit: 1,
  renew: true,
  minHold: 0,
  wait: 0,
  abortAfter: undefined,
  observed: false,
  hold: 0,
  end: 'release',
};

const lead: Lead = {
  do: 'lead',
  name: 'a',
  ttl: 150,
  body: { ms: 0, fails: false },
  abortAfter: undefined,
  lag: 0,
  echo: 'returns',
};

const group: TakeAll = {
  do: 'take all',
  names: [],
  ttl: 150,
  limit: 1,
  renew: true,
  wait: Infinity,
  abortAfter: undefined,
  observed: false,
  hold: 0,
  end: 'release',
};

/** Messages that take 1 ms each way; with an answer that takes 60 ms; and without any delay. */
const prompt: Fate = { kind: 'delivered', there: 1, back: 1 };
const slow: Fate = { ...prompt, back: 60 };
const atOnce: Fate = { kind: 'delivered', there: 0, back: 0 };

const lost: Fate = { kind: 'request lost', fails: 0 };
/** Faults end with the last step of a script, so this one does nothing but come late. */
const muchLater: Script['steps'][number] = {
  after: 3_000,
  process: 0,
  action: { do: 'stall', ms: 0, first: 'timers' },
};

const lasting: Take = { ...take, ttl: 20_000 };
const patient: Take = { ...take, ttl: 20_000, wait: Infinity };
const reader: Take = { ...patient, limit: 2 };

const server: Script['server'] = {
  timeout: 500,
  queues: false,
  shares: false,
  wakes: false,
  fences: false,
  knowsLife: false,
  step: 1,
};

/** A process without faults, apart from those in the steps of the script. */
const steady: Script['processes'][number] = {
  rate: 1,
  ordered: false,
  sleeps: false,
  fates: [],
};

export const regressions: readonly { readonly title: string; readonly script: AnyScript }[] = [
  {
    title: 'a late attempt for a period is released, although the body has called `recordIn`',
    script: {
      seed: 1,
      server: { ...server, keeps: true, records: true },
      processes: [steady],
      steps: [
        {
          after: 0,
          process: 0,
          action: {
            do: 'once',
            body: { ms: 20, fails: false },
            wait: 0,
            ttl: 900,
            recordsIn: true,
          },
        },
      ],
      // The first attempt for the period, and the statement of `recordIn`.
      plan: {
        fates: { 1: { kind: 'late', fails: 2, share: 0.2 }, 3: { kind: 'request lost', fails: 2 } },
      },
    },
  },
  {
    title: 'an heir that gives up during the release leaves no reservation in Memcached',
    script: {
      seed: 1,
      latency: 1,
      tick: 0,
      calls: [
        { after: 0, process: 0, wait: 0, hold: 40, fate: 'stays', lag: 0, release: 1 },
        { after: 5, process: 1, wait: 999, hold: 5, fate: 'stays', lag: 0, release: 1 },
        { after: 5, process: 1, wait: 999, hold: 5, fate: 'gives up', lag: 0, release: 2 },
        { after: 5, process: 2, wait: 200, hold: 5, fate: 'stays', lag: 0, release: 1 },
      ],
    },
  },
  {
    title: 'a token that gives up its reservation in Memcached loses its place, while others join',
    script: {
      seed: 1860330581,
      latency: 5,
      tick: 0,
      calls: [
        { after: 0, process: 1, wait: Infinity, hold: 20, fate: 'stays', lag: 0, release: 1 },
        { after: 6, process: 3, wait: 0, hold: 1, fate: 'stays', lag: 0, release: 1 },
        { after: 9, process: 4, wait: Infinity, hold: 1, fate: 'gives up', lag: 0, release: 1 },
        { after: 5, process: 5, wait: Infinity, hold: 1, fate: 'gives up', lag: 0, release: 1 },
        { after: 1, process: 0, wait: Infinity, hold: 1, fate: 'gives up', lag: 0, release: 1 },
        { after: 2, process: 0, wait: 0, hold: 1, fate: 'stays', lag: 0, release: 1 },
        { after: 2, process: 2, wait: Infinity, hold: 1, fate: 'stays', lag: 0, release: 1 },
      ],
    },
  },
  {
    title: 'a token that passes its reservation on in Memcached does not get it back',
    script: {
      seed: -1956291282,
      latency: 1,
      tick: 0,
      calls: [
        { after: 0, process: 1, wait: Infinity, hold: 20, fate: 'stays', lag: 0, release: 1 },
        { after: 5, process: 0, wait: Infinity, hold: 80, fate: 'stays', lag: 0, release: 1 },
        { after: 1, process: 1, wait: Infinity, hold: 1, fate: 'gives up', lag: 0, release: 3 },
        { after: 13, process: 4, wait: Infinity, hold: 1, fate: 'stays', lag: 0, release: 1 },
        { after: 2, process: 3, wait: Infinity, hold: 1, fate: 'gives up', lag: 0, release: 1 },
        { after: 8, process: 3, wait: Infinity, hold: 1, fate: 'gives up', lag: 0, release: 2 },
        { after: 0, process: 0, wait: 100, hold: 1, fate: 'stays', lag: 0, release: 1 },
        { after: 3, process: 2, wait: Infinity, hold: 1, fate: 'gives up', lag: 3, release: 2 },
      ],
    },
  },
  {
    // An older request delayed the failed acquire by 300 ms, longer than the library allows for. So the acquire took
    // effect after the library had stopped releasing it.
    title: 'a failed acquire reaches the server in time, even behind an older request',
    script: {
      seed: 28,
      server: { ...server, timeout: 100 },
      processes: [
        {
          ...steady,
          ordered: true,
          fates: [
            { kind: 'delivered', there: 500, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'reply lost', there: 0, fails: 0 },
            { kind: 'reply lost', there: 0, fails: 0 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: take },
        { after: 198, process: 0, action: take },
        { after: 301, process: 0, action: { do: 'cut', share: 0 } },
      ],
    },
  },
  {
    // The server with the slow answers was asked with the token of the running body, for the time that its lease had
    // left. Meanwhile the body had finished and recorded the period, but that record expired 133 ms later.
    title: 'the record of a finished period does not expire with the lease of its body',
    script: {
      seed: -31_407_535,
      server: { ...server, knowsLife: true },
      processes: [
        steady,
        {
          ...steady,
          ordered: true,
          fates: [
            { kind: 'delivered', there: 0, back: 36 },
            { kind: 'delivered', there: 65, back: 0 },
            { kind: 'delivered', there: 87, back: 0 },
          ],
        },
        steady,
      ],
      steps: [
        { after: 0, process: 1, action: once(0, 60) },
        { after: 38, process: 0, action: take },
        { after: 43, process: 0, action: once(15, 150) },
        { after: 171, process: 0, action: once(0, 150) },
        { after: 0, process: 0, action: { ...once(0, 150), do: 'locked', limit: 1 } },
      ],
    },
  },
  {
    // When the process continued, both the wait and the sleep of its first waiter were over. The waiter had not asked
    // the store again, and an answer from before the call was enough to report "held".
    title: 'a wait that ends during a stall is not reported as "held" without a new answer',
    script: {
      seed: 1,
      server: { ...server, wakes: true },
      processes: [
        steady,
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 17, back: 0 },
            { kind: 'late', fails: 377, share: 0.1 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 1, action: take },
        { after: 16, process: 0, action: { ...take, wait: Infinity } },
        { after: 7, process: 0, action: { ...take, wait: 2_000 } },
        { after: 44, process: 0, action: { do: 'stall', ms: 1_956, first: 'timers' } },
      ],
    },
  },
  {
    // The checker forgot that the process had left the lock to expire as soon as another process had held it.
    title: 'a wait may end with "held" if a lease of its process was left to expire when it began',
    script: {
      seed: 2,
      server: { ...server, timeout: 2_000 },
      processes: [
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 41, back: 2 },
            { kind: 'sent again', there: 0, again: 0, back: 0 },
            { kind: 'delivered', there: 2_000, back: 0 },
          ],
        },
        steady,
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, wait: Infinity, end: 'lapse' } },
        { after: 5, process: 0, action: { ...take, wait: Infinity } },
        { after: 39, process: 0, action: { ...take, wait: Infinity } },
        { after: 9, process: 0, action: { ...take, wait: 2_000 } },
        { after: 31, process: 1, action: { ...take, wait: Infinity } },
      ],
    },
  },
  {
    // One of three members had granted its vote, and was asked to release it. That request was late. The next release
    // was answered, so the member was asked for a vote again, which the late release then took away.
    title: 'quorum: a vote is not requested while a release of the previous one may still arrive',
    script: {
      seed: 2,
      server,
      members: 3,
      processes: [
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 3, back: 0 },
            { kind: 'reply lost', there: 3, fails: 3 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 1 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 260, back: 0 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, ttl: 20_000, hold: 4_000 } },
        { after: 0, process: 0, action: { ...take, hold: 20 } },
        { after: 5, process: 0, action: { do: 'look' } },
      ],
    },
  },
  {
    // The extension to 60 ms was late at one of three members, and a longer lease relied on its vote meanwhile.
    title: 'quorum: a vote counts only for the ttl of an earlier extension that may still arrive',
    script: {
      seed: 1,
      server,
      members: 3,
      processes: [
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 300, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'request lost', fails: 0 },
            { kind: 'delivered', there: 0, back: 0 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, ttl: 20_000, renew: false, hold: 4_000 } },
        { after: 5, process: 0, action: { do: 'extend', ttl: 60 } },
        { after: 5, process: 0, action: { do: 'extend', ttl: 20_000 } },
      ],
    },
  },
  {
    // `once` of the same process held the lock, but its body had not begun. The checker knew only of bodies.
    title: 'a wait may end with "held" after a lease of its process was lost before its body began',
    script: {
      seed: 1_662_054_917,
      server,
      processes: [
        steady,
        {
          ...steady,
          ordered: true,
          fates: [
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'late', fails: 0, share: 0.9 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 1, action: once(0, 150) },
        { after: 1, process: 1, action: { ...take, wait: 300 } },
        { after: 0, process: 0, action: { ...once(0, 150), do: 'locked', wait: 2_000, limit: 1 } },
      ],
    },
  },
  {
    // The first acquire failed, and took effect after the second one had been refused. The process was stalled, and
    // received the refusal when neither of them could take effect any more.
    title: 'a refusal that arrives late does not prove that an earlier acquire had no effect',
    script: {
      seed: 876_700_239,
      server,
      processes: [
        steady,
        {
          ...steady,
          fates: [
            { kind: 'late', fails: 0, share: 0.4 },
            { kind: 'delivered', there: 22, back: 1 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, hold: 100 } },
        { after: 0, process: 1, action: { ...take, ttl: 20_000, wait: Infinity, abortAfter: 0 } },
        { after: 1, process: 1, action: { do: 'stall', ms: 499, first: 'timers' } },
      ],
    },
  },
  {
    // The grant arrived after its ttl, for a waiter that had left. The next waiter took it for a lease of its own
    // process that had just ended. It takes two late grants, since the first one counts as a pause.
    title: 'a grant that arrives after its ttl is no reason to report "held"',
    script: {
      seed: 1,
      server,
      processes: [
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 0, back: 200 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 330 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 0, back: 400 },
          ],
        },
        steady,
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, wait: 500 } },
        { after: 500, process: 0, action: { ...take, wait: 300 } },
        { after: 200, process: 1, action: take },
      ],
    },
  },
  {
    // On the ordered connection to one member, an acquire and an extension arrived after the lease had been handed over
    // and released. The checker allowed for the acquire, but not for an extension after it.
    title: 'quorum: an acquire and an extension may arrive after the lease was handed over',
    script: {
      seed: 1_065_956_590,
      server,
      members: 3,
      processes: [
        { ...steady, ordered: true, fates: [{ kind: 'delivered', there: 307, back: 0 }] },
        steady,
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, hold: 4_000 } },
        { after: 3, process: 0, action: { do: 'extend', ttl: 20_000 } },
        { after: 0, process: 0, action: { do: 'hand over', to: 1, delay: 0, ttl: undefined } },
      ],
    },
  },
  {
    // The member had refused the shared lease, and forgot that it was one. The vote that it gave later excluded others.
    title: 'quorum: a member that first refused a shared lease still gives it a shared vote',
    script: {
      seed: -527_103_558,
      server: { ...server, shares: true },
      members: 3,
      processes: [
        steady,
        steady,
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 5, back: 1 },
            { kind: 'reply lost', there: 0, fails: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'delivered', there: 20, back: 0 },
            { kind: 'late', fails: 0, share: 0 },
            { kind: 'delivered', there: 0, back: 0 },
            { kind: 'sent again', there: 12, again: 0, back: 0 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 2, action: { ...once(58, 150), do: 'locked', limit: 1 } },
        { after: 64, process: 0, action: { ...take, limit: Infinity, hold: 4_000 } },
        { after: 46, process: 0, action: { do: 'restart', member: 0, ms: 0, memory: 'empty' } },
        { after: 0, process: 0, action: { do: 'extend', ttl: undefined } },
      ],
    },
  },
  {
    // Two members received an acquire that the client had delayed, after the lease had been left to expire. No member
    // can know whether it may release such a vote. The checker allowed for this at a minority only.
    title: 'quorum: an acquire that arrives after its lease was left to expire is not released',
    script: {
      seed: -1_816_379_761,
      server: { ...server, timeout: 100 },
      members: 3,
      processes: [
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 182, back: 0 },
            { kind: 'delivered', there: 182, back: 0 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, hold: 98, end: 'lapse' } },
        { after: 0, process: 0, action: { do: 'extend', ttl: undefined } },
      ],
    },
  },
  {
    // The caller of the shared lock left. The next caller wanted the lock exclusively, so it had to wait for another
    // lease of its own process, and did not ask the store.
    title:
      'a process gives up its place if the next caller must wait for a lease of the same process',
    script: {
      seed: -651_797_923,
      server: { ...server, queues: true, shares: true, wakes: true },
      processes: [steady, steady],
      steps: [
        { after: 0, process: 0, action: { ...reader, hold: 7_000 } },
        { after: 0, process: 0, action: { ...reader, abortAfter: 7 } },
        { after: 0, process: 1, action: { ...reader, hold: 7_000 } },
        { after: 0, process: 0, action: { ...reader, limit: 1, hold: 7_000 } },
      ],
    },
  },
  {
    // Another caller made the first waiter ask 2 ms before the reservation expired. The alarm for that moment was
    // forgotten.
    title: 'a waiter still checks on an expired reservation if it has asked shortly before',
    script: {
      seed: 527_062_188,
      server: { ...server, queues: true, wakes: true },
      processes: [
        { ...steady, fates: [{ kind: 'delivered', there: 3, back: 3 }] },
        { ...steady, fates: [...Array(3).fill(atOnce), { kind: 'late', fails: 0, share: 0 }] },
        steady,
      ],
      steps: [
        { after: 0, process: 2, action: { ...patient, hold: 10 } },
        { after: 0, process: 0, action: patient },
        { after: 1, process: 1, action: { ...patient, hold: 7_000 } },
        { after: 10, process: 0, action: { ...patient, wait: 2_000, hold: 7_000 } },
        { after: 0, process: 0, action: patient },
        { after: 0, process: 0, action: patient },
        { after: 3, process: 0, action: { ...patient, hold: 7_000 } },
      ],
    },
  },
  {
    // The first waiter left after it had been told when to check. The next one asked at once, since it has another
    // limit.
    title: 'the next caller checks on an expired reservation if the first waiter leaves',
    script: {
      seed: 662_701_007,
      server: { ...server, queues: true, shares: true, wakes: true },
      processes: [
        { ...steady, fates: [...Array(5).fill(atOnce), { kind: 'request lost', fails: 0 }] },
        {
          ...steady,
          fates: [
            atOnce,
            atOnce,
            { ...atOnce, back: 1 },
            { kind: 'reply lost', there: 0, fails: 0 },
            { ...prompt, there: 2 },
          ],
        },
        steady,
      ],
      steps: [
        { after: 0, process: 1, action: { ...reader, hold: 5 } },
        { after: 0, process: 0, action: { ...reader, limit: 3, end: 'lapse' } },
        { after: 0, process: 0, action: reader },
        { after: 0, process: 2, action: { ...reader, abortAfter: 7 } },
        { after: 0, process: 2, action: patient },
        { after: 0, process: 0, action: { ...patient, hold: 7_000 } },
        { after: 6, process: 0, action: patient },
      ],
    },
  },
  {
    // The first adoption asked for a shorter ttl, failed, and took effect after the second one.
    title: 'a failed adoption may still shorten the lease of the second one',
    script: {
      seed: 678_588_976,
      server,
      processes: [
        { ...steady, fates: [{ kind: 'delivered', there: 69, back: 61 }] },
        { ...steady, fates: [{ kind: 'late', fails: 0, share: 0.1 }] },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, ttl: 20_000, hold: 1 } },
        { after: 68, process: 0, action: { ...take, hold: 4_000 } },
        { after: 63, process: 0, action: { do: 'hand over', to: 1, delay: 0, ttl: 150 } },
        { after: 1, process: 0, action: { ...take, wait: 300, hold: 4_000 } },
      ],
    },
  },
  {
    // The release was sent before that acquire could arrive, and answered when the server continued, one ttl after the
    // acquire had been given up. No other release followed.
    title: 'a failed acquire that reaches a frozen server after its release is released again',
    script: {
      seed: -880_768_326,
      server: { ...server, timeout: 2_000 },
      processes: [{ ...steady, fates: [{ kind: 'late', fails: 0, share: 0.7 }] }],
      steps: [
        { after: 0, process: 0, action: once(0, 150) },
        { after: 148, process: 0, action: { do: 'freeze', ms: 2_203 } },
      ],
    },
  },
  {
    // The second acquire was granted. The store counts the ttl from that one, but the lease counts from the first.
    title:
      'a lease with minHold is released after minHold, even if it is lost before the store lets it expire',
    script: {
      seed: 2_118_291_459,
      server,
      processes: [{ ...steady, fates: [{ kind: 'request lost', fails: 51 }] }],
      steps: [
        {
          after: 0,
          process: 0,
          action: { ...take, ttl: 60, renew: false, minHold: 50, wait: 0, hold: 5, end: 'dispose' },
        },
      ],
    },
  },
  {
    // Written by hand, since random runs hardly ever do this: the first lock expires during a stall, and the grant of
    // the second arrives before any timer fires.
    title: 'acquireAll fails if one of its locks has expired, even before a timer has noticed',
    script: {
      seed: 1,
      server: { ...server, wakes: true, fences: true },
      processes: [
        { ...steady, ordered: true, fates: [...Array(5).fill(prompt), slow] },
        { ...steady, ordered: true, fates: [] },
      ],
      steps: [
        { after: 0, process: 1, action: { ...group, names: ['b'], ttl: 20_000, hold: 100 } },
        { after: 10, process: 0, action: { ...group, names: ['a', 'b'], renew: false } },
        { after: 120, process: 0, action: { do: 'stall', ms: 80, first: 'replies' } },
      ],
    },
  },
  {
    // Written by hand as well: the wait for the first lock leaves little time for the second.
    title: 'acquireAll waits for all of its locks together, not for each',
    script: {
      seed: 1,
      server: { ...server, timeout: 100, wakes: true, fences: true },
      processes: [
        { ...steady, ordered: true, fates: [] },
        { ...steady, ordered: true, fates: [] },
      ],
      steps: [
        { after: 0, process: 1, action: { ...group, names: ['a'], ttl: 20_000, hold: 1_900 } },
        { after: 0, process: 1, action: { ...group, names: ['b'], ttl: 20_000, hold: 4_000 } },
        { after: 10, process: 0, action: { ...group, names: ['a', 'b'], wait: 2_000 } },
      ],
    },
  },
  {
    title: 'a release that fails twice is repeated until a late renewal has expired',
    script: {
      seed: 586120828,
      server: { ...server, timeout: 100 },
      processes: [
        {
          ...steady,
          rate: 1.004,
          fates: [
            { kind: 'request lost', fails: 35 },
            { kind: 'reply lost', there: 0, fails: 4 },
            { kind: 'broken off', there: 4, back: 60, writes: 2 },
            prompt,
            { kind: 'delivered', there: 63, back: 0 },
            { kind: 'reply lost', there: 0, fails: 0 },
            { kind: 'request lost', fails: 0 },
            { kind: 'broken off', there: 55, back: 5, writes: 0 },
          ],
        },
        steady,
        steady,
      ],
      steps: [
        { after: 0, process: 1, action: { ...take, ttl: 60, wait: Infinity, hold: 57 } },
        { after: 0, process: 0, action: { ...take, wait: Infinity } },
        { after: 60, process: 0, action: { ...take, ttl: 60, wait: Infinity, hold: 38 } },
        { after: 41, process: 1, action: { ...take, wait: Infinity } },
      ],
    },
  },
  {
    // The checker counted from the second request for the record, which the store grants again without a longer ttl.
    title: 'the record of a finished period is written twice if the first answer is late',
    script: {
      seed: 942_478_208,
      server,
      processes: [
        steady,
        {
          ...steady,
          fates: [atOnce, atOnce, atOnce, atOnce, { kind: 'delivered', there: 0, back: 502 }],
        },
      ],
      steps: [
        { after: 0, process: 1, action: { ...once(0, 150), retain: 3_000 } },
        { after: 2_997, process: 0, action: once(0, 150) },
      ],
    },
  },
  {
    // The checker counted the second suspension as time in which the library should have noticed the first.
    title: 'a lease expires after two suspensions within a second',
    script: {
      seed: 922_445_106,
      server,
      processes: [
        {
          ...steady,
          rate: 0.996,
          sleeps: true,
          fates: [
            { kind: 'delivered', there: 0, back: 270 },
            { kind: 'delivered', there: 16, back: 109 },
            { kind: 'delivered', there: 2, back: 80 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, hold: 4_000 } },
        { after: 50, process: 0, action: take },
        {
          after: 0,
          process: 0,
          action: { ...take, ttl: 1_000, renew: false, wait: Infinity, hold: 4_000 },
        },
        { after: 133, process: 0, action: { do: 'sleep', ms: 31, first: 'timers' } },
        { after: 88, process: 0, action: { do: 'sleep', ms: 96, first: 'timers' } },
      ],
    },
  },
  {
    // The checker did not know that a fast clock ends the releases a moment before the ttl.
    title: 'a process with a fast clock releases a late acquire for one ttl',
    script: {
      seed: 16,
      server: { ...server, timeout: 100, step: 1_000 },
      processes: [
        {
          ...steady,
          rate: 1.004,
          fates: [
            { kind: 'delivered', there: 80, back: 0 },
            { kind: 'delivered', there: 17, back: 84 },
            { kind: 'late', fails: 38, share: 0 },
          ],
        },
        steady,
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, ttl: 200, abortAfter: 3 } },
        { after: 279.6, process: 1, action: { do: 'stall', ms: 0, first: 'timers' } },
      ],
    },
  },
  {
    // The checker did not know that a place may stay if every release of it fails.
    title: 'a lock is reserved for a process that could not give up its place',
    script: {
      seed: 1,
      server: { ...server, timeout: 2_000, queues: true },
      processes: [
        steady,
        {
          ...steady,
          fates: [
            { kind: 'delivered', there: 63, back: 0 },
            { kind: 'request lost', fails: 1_170 },
            { kind: 'request lost', fails: 100 },
            { kind: 'request lost', fails: 600 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, ttl: 1_000, hold: 1_800 } },
        { after: 25, process: 1, action: { ...take, wait: 300, abortAfter: 0 } },
        { after: 2_575, process: 0, action: take },
      ],
    },
  },
  {
    // Other releases kept failing, so the core sent none for this token, and did not know of the request in flight.
    title: 'a member of a quorum grants the lock long after the attempt has failed',
    script: {
      seed: -1_866_481,
      members: 3,
      server: { ...server, timeout: 100 },
      processes: [
        {
          ...steady,
          ordered: false,
          maxAttemptsInFlight: 2,
          sharesRefusals: true,
          fates: [
            { kind: 'sent again', there: 0, again: 0, back: 0 },
            atOnce,
            atOnce,
            atOnce,
            { ...atOnce, back: 2 },
            { kind: 'reply lost', there: 38, fails: 38 },
          ],
        },
        steady,
        {
          ...steady,
          ordered: false,
          fates: [
            { kind: 'sent again', there: 0, again: 0, back: 0 },
            { ...atOnce, back: 2 },
            { kind: 'late', fails: 0, share: 0 },
            atOnce,
            { kind: 'request lost', fails: 0 },
            atOnce,
            { kind: 'broken off', there: 0, back: 0, writes: 0 },
            { ...atOnce, back: 2 },
            { ...atOnce, there: 189 },
            { kind: 'delivered', there: 158, back: 2 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, abortAfter: 0 } },
        { after: 0, process: 0, action: { do: 'cut', share: 0, member: 0 } },
        { after: 0, process: 0, action: take },
        { after: 0, process: 2, action: take },
        { after: 0, process: 2, action: take },
        { after: 0, process: 0, action: { do: 'restart', member: 2, ms: 0, memory: 'empty' } },
        { after: 2, process: 0, action: { do: 'restart', member: 1, ms: 0, memory: 'empty' } },
        { after: 0, process: 0, action: { do: 'cut', share: 0, member: 0 } },
      ],
    },
  },
  {
    title: 'an extension arrives long after its timeout, and no release reaches the server',
    script: {
      seed: 1_856_777_999,
      server: { ...server, timeout: 100, step: 1_000 },
      processes: [
        steady,
        steady,
        {
          ...steady,
          ordered: true,
          maxAttemptsInFlight: 1,
          fates: [
            atOnce,
            { kind: 'delivered', there: 319, back: 3 },
            { kind: 'reply lost', there: 0, fails: 0 },
            atOnce,
            { kind: 'reply lost', there: 0, fails: 0 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 2, action: once(0, 150) },
        { after: 12, process: 0, action: { ...take, wait: 2_000, abortAfter: 25 } },
        { after: 55, process: 0, action: take },
        { after: 35, process: 0, action: { do: 'cut', share: 0 } },
      ],
    },
  },
  {
    title: 'an attempt that has waited for admission times out soon after it is sent',
    script: {
      seed: 1083059467,
      server: { ...server, timeout: 100 },
      processes: [
        steady,
        {
          ...steady,
          ordered: true,
          maxAttemptsInFlight: 2,
          fates: [
            { ...atOnce, back: 243 },
            atOnce,
            { kind: 'late', fails: 0, share: 0.9 },
            { ...atOnce, back: 5 },
          ],
        },
        steady,
      ],
      steps: [
        { after: 0, process: 1, action: lead },
        { after: 143, process: 1, action: lead },
        { after: 102, process: 1, action: lead },
        { after: 0, process: 0, action: lead },
      ],
    },
  },
  {
    title: 'a member of a quorum refuses a release, and then gets and gives back a late vote',
    script: {
      seed: -7,
      server,
      members: 3,
      processes: [
        steady,
        steady,
        {
          ...steady,
          fates: [
            atOnce,
            { ...atOnce, back: 58 },
            { ...atOnce, back: 58 },
            atOnce,
            atOnce,
            { kind: 'broken off', there: 8, back: 0, writes: 0 },
            atOnce,
            { ...atOnce, there: 2, back: 5 },
            { ...atOnce, there: 21 },
            { ...atOnce, there: 52 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 2, action: { ...take, ttl: 60, wait: 300, hold: 1 } },
        { after: 67, process: 0, action: once(0, 150) },
      ],
    },
  },
  {
    title: 'a try releases an aborted attempt whose answer has stalled',
    script: {
      seed: 1,
      server,
      processes: [
        {
          ...steady,
          fates: [
            { ...prompt, back: 450 },
            { kind: 'request lost', fails: 1 },
            { kind: 'request lost', fails: 400 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...lasting, abortAfter: 10 } },
        { after: 300, process: 0, action: lasting },
      ],
    },
  },
  {
    title: 'a try releases an aborted attempt that was granted after its first release',
    script: {
      seed: 1,
      server,
      processes: [
        {
          ...steady,
          fates: [
            { ...prompt, there: 200 },
            { ...prompt, back: 230 },
            { ...prompt, there: 400 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...lasting, abortAfter: 10 } },
        { after: 300, process: 0, action: lasting },
      ],
    },
  },
  {
    title: 'a try releases an aborted attempt whose late grant is being released slowly',
    script: {
      seed: 1,
      server,
      processes: [
        {
          ...steady,
          fates: [{ ...atOnce, there: 200 }, prompt, prompt, prompt, { ...prompt, there: 300 }],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...lasting, abortAfter: 3 } },
        { after: 305, process: 0, action: take },
      ],
    },
  },
  {
    title: 'a try asks for itself if the grant before it belongs to an aborted try',
    script: {
      seed: 1,
      server,
      processes: [
        { ...steady, sharesRefusals: true, fates: [{ ...atOnce, back: 90 }, prompt, atOnce] },
      ],
      steps: [
        { after: 0, process: 0, action: { ...take, ttl: 60, abortAfter: 10 } },
        { after: 70, process: 0, action: take },
      ],
    },
  },
  {
    title:
      'releases that keep failing are repeated for a ttl after a failed acquire can have arrived',
    script: {
      seed: 1,
      server: { ...server, timeout: 100 },
      processes: [
        { ...steady, fates: [{ kind: 'late', fails: 0, share: 0.7 }, ...Array(30).fill(lost)] },
      ],
      steps: [{ after: 0, process: 0, action: { ...take, ttl: 1_000 } }, muchLater],
    },
  },
  {
    // This server does not lengthen a lease for a repeated attempt.
    title:
      'a waiter does not count its lease from a later attempt than the late one that took the lock',
    script: {
      seed: 1,
      server: { ...server, queues: true },
      processes: [steady, { ...steady, fates: [{ kind: 'late', fails: 0, share: 0.9 }] }],
      steps: [
        { after: 0, process: 0, action: { ...lasting, hold: 418 } },
        { after: 5, process: 1, action: { ...take, renew: false, wait: 2_000, hold: 200 } },
        muchLater,
      ],
    },
  },
  {
    title: 'a wait through an outage is not told "held" while the release of a lost grant is slow',
    script: {
      seed: 1,
      server: { ...server, timeout: 100 },
      processes: [
        {
          ...steady,
          fates: [
            { kind: 'reply lost', there: 0, fails: 0 },
            lost,
            lost,
            prompt,
            { ...atOnce, back: 60 },
            { ...atOnce, there: 200 },
            { ...atOnce, back: 60 },
            lost,
            { ...atOnce, there: 200 },
            { ...atOnce, there: 200 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...lasting, wait: 150, waitForStore: true } },
        { after: 20, process: 0, action: { ...take, wait: 30, waitForStore: true } },
        muchLater,
      ],
    },
  },
  {
    title: 'a try leaves alone the slow second attempt of an aborted try',
    script: {
      seed: 1,
      server,
      processes: [
        steady,
        {
          ...steady,
          fates: [
            // The first try and its release.
            { kind: 'request lost', fails: 20 },
            { ...prompt, back: 450 },
            // The second try is refused, releases the first, asks again, and is given back.
            prompt,
            prompt,
            { ...prompt, back: 400 },
            { ...prompt, back: 450 },
          ],
        },
      ],
      steps: [
        { after: 0, process: 0, action: { ...lasting, hold: 1_000 } },
        { after: 10, process: 1, action: { ...lasting, abortAfter: 10 } },
        { after: 30, process: 1, action: { ...lasting, abortAfter: 20 } },
        { after: 170, process: 1, action: lasting },
      ],
    },
  },
  {
    title: 'a burst releases the grant of a caller that has left',
    script: {
      seed: 0,
      server: { ...server, shares: true },
      processes: [{ ...steady, maxAttemptsInFlight: 100, fates: [prompt, slow, slow, slow] }],
      steps: [
        ...[undefined, undefined, 30, undefined].map((abortAfter) => ({
          after: 0,
          process: 0,
          action: { ...reader, limit: Infinity, hold: 200, abortAfter },
        })),
        { after: 500, process: 0, action: take },
      ],
    },
  },
  ...fleetRegressions,
];

function once(ms: number, ttl: number) {
  return { do: 'once' as const, body: { ms, fails: false }, wait: 0, ttl };
}
