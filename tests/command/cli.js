var __create = Object.create;
var __defProp = Object.defineProperty;
var __getOwnPropDesc = Object.getOwnPropertyDescriptor;
var __getOwnPropNames = Object.getOwnPropertyNames;
var __getProtoOf = Object.getPrototypeOf;
var __hasOwnProp = Object.prototype.hasOwnProperty;
var __esm = (fn, res, err) => function __init() {
  if (err) throw err[0];
  try {
    return fn && (res = (0, fn[__getOwnPropNames(fn)[0]])(fn = 0)), res;
  } catch (e) {
    throw err = [e], e;
  }
};
var __commonJS = (cb, mod) => function __require() {
  try {
    return mod || (0, cb[__getOwnPropNames(cb)[0]])((mod = { exports: {} }).exports, mod), mod.exports;
  } catch (e) {
    throw mod = 0, e;
  }
};
var __export = (target, all2) => {
  for (var name in all2)
    __defProp(target, name, { get: all2[name], enumerable: true });
};
var __copyProps = (to, from, except, desc) => {
  if (from && typeof from === "object" || typeof from === "function") {
    for (let key of __getOwnPropNames(from))
      if (!__hasOwnProp.call(to, key) && key !== except)
        __defProp(to, key, { get: () => from[key], enumerable: !(desc = __getOwnPropDesc(from, key)) || desc.enumerable });
  }
  return to;
};
var __toESM = (mod, isNodeMode, target) => (target = mod != null ? __create(__getProtoOf(mod)) : {}, __copyProps(
  // If the importer is in node compatibility mode or this is not an ESM
  // file that has been converted to a CommonJS file using a Babel-
  // compatible transform (i.e. "__esModule" has not been set), then set
  // "default" to the CommonJS "module.exports" for node compatibility.
  isNodeMode || !mod || !mod.__esModule ? __defProp(target, "default", { value: mod, enumerable: true }) : target,
  mod
));

// src/base/shown.ts
function shown(value) {
  if (typeof value === "string") {
    const start3 = value.slice(0, 1e3).replace(/:\/\/.*@/s, "://***@");
    return JSON.stringify(start3.slice(0, 100));
  }
  if (typeof value === "function") return "a function";
  return typeof value === "object" && value !== null ? described(value) : String(value);
}
function described(object) {
  try {
    if (Array.isArray(object)) return object.length > 0 ? "an array" : "an empty array";
    const type = Object.getPrototypeOf(object)?.constructor?.name;
    if (type === "Promise") return "a promise (is an await missing?)";
    if (type && type !== "Object") return `an instance of ${type}`;
    const keys = Object.keys(object);
    if (keys.length === 0) return "an empty object";
    return `an object with ${keys.slice(0, 4).map(shown).join(", ")}${keys.length > 4 ? ", ..." : ""}`;
  } catch {
    return "an object that cannot be read";
  }
}
var init_shown = __esm({
  "src/base/shown.ts"() {
    "use strict";
  }
});

// src/base/duration.ts
function parseDuration(text) {
  if (text === "0") return 0;
  if (text.length > 100) return void 0;
  const [, amount, unit = ""] = /^(\d*\.?\d+) *([a-z]+)$/i.exec(text) ?? [];
  const length = units.find(([spellings]) => spellings.test(unit))?.[1];
  const ms2 = Math.round(Number(amount) * (length ?? NaN));
  return Number.isSafeInteger(ms2) ? ms2 : void 0;
}
function durationWarning(option, text) {
  if (!/[\d ]M$/.test(text)) return void 0;
  return `${option} ${text} is read as minutes, not months: write m for minutes, or 31d for a month`;
}
var units;
var init_duration = __esm({
  "src/base/duration.ts"() {
    "use strict";
    units = [
      [/^(ms|msecs?|milliseconds?)$/i, 1],
      [/^(s|secs?|seconds?)$/i, 1e3],
      [/^(m|mins?|minutes?)$/i, 6e4],
      [/^(h|hrs?|hours?)$/i, 36e5],
      [/^(d|days?)$/i, 864e5],
      [/^(w|weeks?)$/i, 6048e5],
      [/^(y|yrs?|years?)$/i, 315576e5]
    ];
  }
});

// src/base/warnings.ts
function warn(message, code) {
  process.emitWarning(message, { type: "DlockWarning", code });
}
function warnOnce(message, code) {
  if (given.has(message) || given.size >= 100) return;
  given.add(message);
  warn(message, code);
}
var given;
var init_warnings = __esm({
  "src/base/warnings.ts"() {
    "use strict";
    given = /* @__PURE__ */ new Set();
  }
});

// src/base/arguments.ts
function requirements(owner) {
  return (Failure, fulfilled, subject, requirement, received) => {
    if (fulfilled) return;
    throw new Failure(
      `${subject} of ${wordsFor(owner)} must ${requirement}, not ${shown(received)}`
    );
  };
}
function wordsFor(owner) {
  return typeof owner === "string" ? owner : owner();
}
function millisecondsOf(owner, option, time) {
  if (typeof time === "number") return time;
  const ms2 = typeof time === "string" ? parseDuration(time) : void 0;
  const requirement = 'be a number of milliseconds, or text such as "30s"';
  requirements(owner)(TypeError, ms2 !== void 0, option, requirement, time);
  const warning = durationWarning(option, time);
  if (warning) warnOnce(warning, "DLOCK_AMBIGUOUS_DURATION");
  return ms2;
}
function readTime(owner, option, time, least, most3) {
  return checkTime(owner, option, millisecondsOf(owner, option, time), least, most3);
}
function checkTime(owner, option, ms2, least, most3 = Number.MAX_SAFE_INTEGER) {
  if (Number.isInteger(ms2) && ms2 >= least && ms2 <= most3) return ms2;
  const must = requirements(owner);
  must(TypeError, typeof ms2 === "number", option, "be a number of milliseconds", ms2);
  must(RangeError, false, option, `be a whole number of milliseconds from ${least} to ${most3}`, ms2);
  return ms2;
}
function checkLimit(owner, option, limit) {
  const must = requirements(owner);
  must(TypeError, typeof limit === "number", option, "be a number of holders", limit);
  const isCount = limit === Infinity || Number.isSafeInteger(limit) && limit >= 1;
  must(RangeError, isCount, option, "be a whole number, at least 1, or Infinity", limit);
  return limit;
}
function checkOptions(owner, options3, known) {
  const isObject = typeof options3 === "object" && options3 !== null;
  requirements(owner)(TypeError, isObject, "The options", "be an object", options3);
  for (const [option, value] of Object.entries(options3)) {
    if (value === void 0 || known.includes(option)) continue;
    throw new TypeError(
      `Unknown option ${shown(option)} of ${wordsFor(owner)}: it takes ${known.join(", ")}`
    );
  }
}
var init_arguments = __esm({
  "src/base/arguments.ts"() {
    "use strict";
    init_duration();
    init_shown();
    init_warnings();
  }
});

// src/base/clock.ts
import { performance as performance2 } from "node:perf_hooks";
import * as timers from "node:timers";
function now() {
  let monotonic2 = clock.monotonic();
  const wall2 = clock.wall();
  ahead = Math.min(ahead, wall2 - monotonic2);
  if (wall2 - monotonic2 - ahead > smallestStep) {
    monotonic2 = clock.monotonic();
    const step = wall2 - monotonic2 - ahead;
    if (step > smallestStep) {
      suspended += step;
      ahead += step;
    }
  }
  return monotonic2 + suspended;
}
async function pause(ms2, kind) {
  const end = clock.monotonic() + ms2;
  for (let left = ms2; left > 0; left = end - clock.monotonic()) {
    await new Promise(
      (resolve2) => clock.setTimer(resolve2, Math.min(left, longestTimer), kind)
    );
  }
}
function idlePause(ms2) {
  return pause(ms2, "idle");
}
var longestTimer, setTimeout, clearTimeout, monotonic, wall, systemClock, clock, suspended, ahead, smallestStep;
var init_clock = __esm({
  "src/base/clock.ts"() {
    "use strict";
    longestTimer = 2 ** 31 - 1;
    ({ setTimeout, clearTimeout } = timers);
    monotonic = performance2.now.bind(performance2);
    wall = Date.now;
    systemClock = {
      monotonic,
      wall,
      setTimer(callback, ms2, kind) {
        const timer = setTimeout(callback, Math.max(0, Math.min(ms2, longestTimer)));
        if (kind === "idle") timer.unref?.();
        return timer;
      },
      clearTimer: (timer) => clearTimeout(timer)
    };
    clock = systemClock;
    suspended = 0;
    ahead = Infinity;
    smallestStep = 1.5;
  }
});

// src/stores/shared/requests.ts
function checkRequest(operation2, token, ttl) {
  if (typeof token === "string" && token !== "" && typeof ttl === "number" && ttl >= 0) return;
  throw new TypeError(
    `${operation2}() of a store is called by Dlock, with a token: call ${instead[operation2]} instead`
  );
}
function checkMarkedRequest(operation2, token, ttl) {
  checkRequest(operation2, token, ttl);
  if (token.startsWith(">")) throw new TypeError('A token must not begin with ">"');
}
var instead;
var init_requests = __esm({
  "src/stores/shared/requests.ts"() {
    "use strict";
    instead = {
      acquire: "tryAcquire(store, name)",
      extend: "extend() of the lease",
      release: "release() of the lease"
    };
  }
});

// src/base/context.ts
import { AsyncResource } from "node:async_hooks";
function outsideCallers(work) {
  return shared.runInAsyncScope(work);
}
var shared;
var init_context = __esm({
  "src/base/context.ts"() {
    "use strict";
    shared = new AsyncResource("dlock");
  }
});

// src/stores/shared/cas/batches.ts
var shortestStall, longestStall, Batches;
var init_batches = __esm({
  "src/stores/shared/cas/batches.ts"() {
    "use strict";
    init_clock();
    init_context();
    shortestStall = 250;
    longestStall = 1e3;
    Batches = class {
      #send;
      #onIdle;
      /** Oldest first. */
      #inFlight = [];
      #waiting = [];
      /** Whether one of the waiting operations is urgent. */
      #isUrgent = false;
      #stall = shortestStall;
      #timer;
      /**
       * @param send resolves to the operations that must be sent again. Never rejects.
       * @param onIdle called when no operation is left.
       */
      constructor(send2, onIdle) {
        this.#send = send2;
        this.#onIdle = onIdle;
      }
      add(operation2) {
        this.#waiting.push(operation2);
        this.#isUrgent ||= operation2.isUrgent;
        if (operation2.isUrgent || this.#waiting.length === 1) this.#schedule();
      }
      #schedule() {
        clock.clearTimer(this.#timer);
        const ahead2 = this.#inFlight.findLast(({ isUrgent }) => isUrgent || !this.#isUrgent);
        const wait = ahead2 ? ahead2.start + this.#stall - clock.monotonic() : 0;
        if (wait > 0) this.#timer = clock.setTimer(() => this.#schedule(), wait, "idle");
        else void this.#sendWaiting();
      }
      async #sendWaiting() {
        const batch3 = { start: clock.monotonic(), isUrgent: this.#isUrgent };
        this.#inFlight.push(batch3);
        this.#isUrgent = false;
        const again = await this.#send(this.#waiting.splice(0));
        this.#inFlight.splice(this.#inFlight.indexOf(batch3), 1);
        const took = clock.monotonic() - batch3.start;
        this.#stall = Math.min(Math.max(shortestStall, 2 * took), longestStall);
        this.#waiting = again.concat(this.#waiting);
        this.#isUrgent ||= again.some(({ isUrgent }) => isUrgent);
        if (this.#waiting.length > 0) outsideCallers(() => this.#schedule());
        else if (this.#inFlight.length === 0) this.#onIdle();
      }
    };
  }
});

// src/stores/shared/cas/cas-locks.ts
function rejectLate(operations) {
  const present = clock.monotonic();
  return operations.filter(({ deadline, reject }) => {
    if (present < deadline) return true;
    reject(new Error("the store is too slow, or too many processes change the lock at once"));
    return false;
  });
}
function fenceAfter(last2, now4) {
  const fence = Math.max(last2 + 1, now4 * 1e3);
  if (!Number.isSafeInteger(fence)) throw new RangeError(`${fence} is too large for a fence`);
  return fence;
}
var longestHolderPause, longestWaiterPause, CasLocks;
var init_cas_locks = __esm({
  "src/stores/shared/cas/cas-locks.ts"() {
    "use strict";
    init_clock();
    init_requests();
    init_batches();
    longestHolderPause = 100;
    longestWaiterPause = 1e3;
    CasLocks = class {
      /** By name. An object, not a Map: `lease/local-locks.ts` says why. */
      #batches = /* @__PURE__ */ Object.create(null);
      #timeout;
      #find;
      #mailbox;
      /**
       * @param timeout for a whole operation, in milliseconds.
       * @param mailbox returns the address at which other processes can wake this one; empty while they cannot.
       */
      constructor(timeout, find, mailbox = () => "") {
        this.#timeout = timeout;
        this.#find = find;
        this.#mailbox = mailbox;
      }
      async acquire(name, token, ttl, limit, patience) {
        checkRequest("acquire", token, ttl);
        const request2 = { token, ttl: Math.ceil(ttl), limit, patience, mailbox: this.#mailbox() };
        const crowdedAt = clock.monotonic() + this.#timeout / 3;
        let reads = 0;
        const apply = (lock, now4, fence) => {
          const isCrowded = ++reads > 1 && clock.monotonic() > crowdedAt;
          return lock.acquire({ ...request2, isCrowded }, now4, fence);
        };
        return this.#operate(name, apply, request2);
      }
      async extend(name, token, ttl) {
        checkRequest("extend", token, ttl);
        return this.#operate(name, (lock, now4) => lock.extend(token, Math.ceil(ttl), now4));
      }
      async release(name, token, heir) {
        checkRequest("release", token, 0);
        let end = 0;
        return this.#operate(name, (lock, now4) => {
          const holder = lock.holders.get(token);
          if (holder?.fence !== void 0) end = holder.end;
          return lock.release(token, now4, heir) || now4 < end;
        });
      }
      /**
       * The deadline does not end the returned promise: a swap in flight may still take the lock, and the core gives that
       * back once the promise has settled.
       */
      #operate(name, apply, request2) {
        const deadline = clock.monotonic() + this.#timeout;
        const isUrgent = request2 === void 0;
        return new Promise((resolve2, reject) => {
          this.#batches[name] ??= new Batches(
            (batch3) => this.#send(name, batch3),
            () => delete this.#batches[name]
          );
          this.#batches[name].add({
            apply,
            request: request2,
            isUrgent,
            deadline,
            conflicts: 0,
            resolve: resolve2,
            reject
          });
        });
      }
      /**
       * Answers a batch by one read and at most one swap. Resolves to the operations that must start over.
       *
       * An operation never joins a batch whose read was sent before the call: its lease would count from a time that is too
       * early, and end in the store before it ends for the holder.
       */
      async #send(name, operations) {
        const start3 = clock.monotonic();
        let batch3 = rejectLate(operations);
        const [first] = batch3;
        if (!first) return [];
        try {
          const found = await this.#find(name, first.request);
          batch3 = rejectLate(batch3);
          const { lock, now: now4 } = found;
          let { fence } = found;
          const nextFence = () => {
            fence = fenceAfter(fence, now4);
            return fence;
          };
          const answers = batch3.map(({ apply }) => apply(lock, now4, nextFence));
          if (lock.isChanged && !await found.swap(fence)) {
            for (const operation2 of batch3) operation2.conflicts += 1;
            const hasHolder = fence !== found.fence || batch3.some(({ isUrgent }) => isUrgent);
            const longest3 = hasHolder ? longestHolderPause : Math.min(this.#timeout / 5, longestWaiterPause);
            const took = Math.max(1, clock.monotonic() - start3);
            await pause(Math.random() * Math.min(took * 2 ** first.conflicts, longest3));
            return batch3;
          }
          for (const [index, { resolve: resolve2 }] of batch3.entries()) resolve2(answers[index]);
        } catch (error) {
          for (const { reject } of batch3) reject(error);
        }
        return [];
      }
    };
  }
});

// src/stores/shared/queue-policy.ts
function keptFor(patience, ahead2) {
  return patience * Math.min(Math.max(ahead2, 1), maxRankFactor);
}
function retryAfter(life, ahead2) {
  return life === void 0 ? void 0 : life + ahead2 * stagger;
}
var reservationTtl, alarms, backupWaiterOffset, stagger, maxRankFactor;
var init_queue_policy = __esm({
  "src/stores/shared/queue-policy.ts"() {
    "use strict";
    reservationTtl = 1e3;
    alarms = [reservationTtl + 50, 2 * reservationTtl + 50];
    backupWaiterOffset = 15;
    stagger = 500;
    maxRankFactor = 60;
  }
});

// src/stores/shared/cas/queued-lock.ts
var QueuedLock;
var init_queued_lock = __esm({
  "src/stores/shared/cas/queued-lock.ts"() {
    "use strict";
    init_queue_policy();
    QueuedLock = class {
      /** By token. */
      holders;
      /** By token, first come, first served. */
      queue;
      /** The wake-ups that the store has yet to send. */
      calls = [];
      /**
       * Whether an operation has changed the state, so that the store must write it. Dropping expired entries does not
       * count.
       */
      isChanged = false;
      /** The time at which the current operation began. */
      #now = 0;
      #clockError;
      /** @param clockError how far the time that operations are given may be behind the real time of the store. */
      constructor(holders, queue, clockError2 = 0) {
        this.holders = new Map(holders);
        this.queue = new Map(queue);
        this.#clockError = clockError2;
      }
      /** @param nextFence called only if the lock is granted. */
      acquire(request2, now4, nextFence) {
        this.#begin(now4);
        const { token, ttl, limit } = request2;
        const own2 = this.holders.get(token);
        if (own2?.fence !== void 0) return { granted: true, fence: own2.fence };
        const isNext = this.holders.size === 0 || own2 || this.#isFirst(token);
        if (!isNext || !this.#hasRoom(token, limit)) {
          if (own2) this.#returnToQueue(request2, own2);
          return this.#refuse(request2);
        }
        this.isChanged = true;
        this.queue.delete(token);
        const fence = nextFence();
        this.holders.set(token, { fence, isAlone: limit === 1, end: this.#endIn(ttl) });
        if (limit > 1) this.#reserveForFirst();
        return { granted: true, fence };
      }
      extend(token, ttl, now4) {
        this.#begin(now4);
        const holder = this.holders.get(token);
        if (holder?.fence === void 0) return false;
        this.isChanged = true;
        holder.end = this.#endIn(ttl);
        return true;
      }
      /**
       * Releases the lock, or gives up the place of the token or a reservation for it.
       *
       * @param heir the token that gets the lock next, ahead of the queue.
       * @returns whether the token held the lock.
       */
      release(token, now4, heir) {
        this.#begin(now4);
        const holder = this.holders.get(token);
        const wasFirst = this.#isFirst(token);
        const hadPlace = this.queue.delete(token);
        if (!holder && !hadPlace) return false;
        this.isChanged = true;
        this.holders.delete(token);
        if (holder && heir !== void 0) this.#reserve(heir, 1);
        else if (this.queue.size > 0) this.#reserveForFirst(hadPlace && wasFirst);
        else if (holder) this.calls.push({});
        return holder?.fence !== void 0;
      }
      /** Drops all places and reservations. If nobody holds the lock, the next token that asks gets it. */
      dissolveQueue() {
        this.queue.clear();
        for (const [token, { fence }] of this.holders) {
          if (fence === void 0) this.holders.delete(token);
        }
        this.calls.splice(0);
        if (this.holders.size === 0) this.calls.push({});
      }
      /** Whether nobody holds the lock, and nobody waits for it. */
      isFree(now4) {
        this.#begin(now4);
        return this.holders.size + this.queue.size === 0;
      }
      /** Drops expired holders, and expired places at the head of the queue. */
      #begin(now4) {
        this.#now = now4;
        for (const [token, { end }] of this.holders) if (end <= now4) this.holders.delete(token);
        for (const [token, { end }] of this.queue) {
          if (end > now4) break;
          this.queue.delete(token);
        }
      }
      /** Whether no other token is ahead of this one in the queue. */
      #isFirst(token) {
        const [first = token] = this.queue.keys();
        return first === token;
      }
      /** Whether the token may hold the lock together with its present holders. */
      #hasRoom(token, limit) {
        let others = 0;
        for (const [other, { isAlone }] of this.holders) {
          if (other === token) continue;
          if (isAlone) return false;
          others += 1;
        }
        return others < limit;
      }
      /** Turns a reservation back into the first place of the queue: others with a larger limit have taken the lock since. */
      #returnToQueue({ token, limit, mailbox }, { end }) {
        this.isChanged = true;
        this.holders.delete(token);
        const others = [...this.queue];
        this.queue.clear();
        this.queue.set(token, { end, limit, mailbox });
        for (const [other, place] of others) this.queue.set(other, place);
      }
      /** Refuses the lock. If the caller waits, gives the token the last place in the queue, or renews its place. */
      #refuse({ token, limit, patience, mailbox, isCrowded }) {
        const life = this.#timeUntilFree(limit);
        const place = this.queue.get(token) ?? { end: this.#now, limit, mailbox };
        let placeFor = place.end - this.#now;
        if (patience === void 0 || isCrowded && placeFor <= 0) {
          const refusal4 = { granted: false, retryAfter: life };
          const [holder] = this.holders.keys();
          return this.#clockError > 0 ? { ...refusal4, holder } : refusal4;
        }
        this.queue.set(token, place);
        const ahead2 = [...this.queue.keys()].indexOf(token);
        const isPolling = mailbox === "";
        if (!isCrowded && (!isPolling || placeFor < patience)) {
          this.isChanged = true;
          placeFor = keptFor(patience, ahead2);
          this.queue.set(token, {
            end: this.#endIn(isPolling ? 2 * placeFor : placeFor),
            limit,
            mailbox
          });
        }
        const refusal3 = { granted: false, placeFor, retryAfter: retryAfter(life, ahead2) };
        return isPolling ? { ...refusal3, ahead: ahead2 } : refusal3;
      }
      /** The time at which at least `ms` milliseconds have passed. */
      #endIn(ms2) {
        return this.#now + this.#clockError + ms2;
      }
      /** How long until a token may get the lock: until all holders have expired, or one of them if the lock is shared. */
      #timeUntilFree(limit) {
        if (this.holders.size === 0) return void 0;
        const ends = Array.from(this.holders.values(), ({ end }) => end);
        return (limit === 1 ? Math.max(...ends) : Math.min(...ends)) - this.#now;
      }
      /**
       * Reserves the lock for the first in the queue and wakes it, if it may hold the lock now. Two processes further back
       * are told to ask a little later, in case the first is dead.
       *
       * @param isNewFirst whether the first place was the second until now. That process is woken in any case: it asks, and
       * so learns when the lease of the holder expires.
       */
      #reserveForFirst(isNewFirst = false) {
        const [first, ...behind] = this.queue;
        if (!first) return;
        const [token, { limit, mailbox }] = first;
        const hasRoom = this.#hasRoom(token, limit);
        if (hasRoom || isNewFirst) this.calls.push({ mailbox });
        if (!hasRoom) return;
        this.#reserve(token, limit);
        const [second, ...others] = behind.slice(0, backupWaiterOffset + 1);
        for (const [index, guard2] of [second, others.at(-1)].entries()) {
          if (guard2) this.calls.push({ mailbox: guard2[1].mailbox, after: alarms[index] });
        }
      }
      #reserve(token, limit) {
        this.queue.delete(token);
        this.holders.set(token, { isAlone: limit === 1, end: this.#endIn(reservationTtl) });
      }
    };
  }
});

// src/stores/shared/options.ts
function readOptions(store2, options3 = {}, { maxTtl: maxTtl2 = Number.MAX_SAFE_INTEGER, prefix: prefixes3, others = [] } = {}) {
  const known = [...prefixes3 ? ["prefix"] : [], "ttl", "timeout", ...others];
  checkOptions(store2, options3, known);
  const { prefix = defaults.prefix, timeout = defaults.timeout } = options3;
  const { ttl = Math.min(defaults.ttl, maxTtl2) } = options3;
  const times = {
    ttl: readTime(store2, "ttl", ttl, 1, maxTtl2),
    timeout: readTime(store2, "timeout", timeout, 1, longestTimer)
  };
  const must = requirements(store2);
  must(TypeError, typeof prefix === "string", "prefix", "be a string", prefix);
  must(RangeError, prefixes3?.allowed.test(prefix) ?? true, "prefix", `${prefixes3?.rule}`, prefix);
  return { prefix, ...times };
}
var defaults, textPrefixes;
var init_options = __esm({
  "src/stores/shared/options.ts"() {
    "use strict";
    init_arguments();
    init_clock();
    defaults = { prefix: "dlock:", ttl: 3e4, timeout: 5e3 };
    textPrefixes = {
      allowed: new RegExp("^(?!\\0)\\P{Cs}*$", "u"),
      rule: "be well-formed Unicode and not begin with NUL"
    };
  }
});

// src/stores/shared/sha256.ts
import { createHash } from "node:crypto";
function sha256(text) {
  return createHash("sha256").update(text).digest("hex");
}
var init_sha256 = __esm({
  "src/stores/shared/sha256.ts"() {
    "use strict";
  }
});

// src/stores/shared/readable-id.ts
function readableId(name) {
  const isPlain = name.length <= 200 && name.isWellFormed() && !name.startsWith("sha256=");
  return isPlain ? name : `sha256=${sha256(name)}`;
}
var init_readable_id = __esm({
  "src/stores/shared/readable-id.ts"() {
    "use strict";
    init_sha256();
  }
});

// src/base/time-limit.ts
function within(ms2, missing, result, kind) {
  return new Promise((resolve2, reject) => {
    const late = () => reject(new Error(`${missing} within ${Math.round(ms2)} ms`));
    const limit = new TimeLimit(ms2, late, kind);
    result.finally(() => limit.end()).then(resolve2, reject);
  });
}
var TimeLimit;
var init_time_limit = __esm({
  "src/base/time-limit.ts"() {
    "use strict";
    init_clock();
    TimeLimit = class {
      #timer;
      /**
       * After the event loop was blocked, timers fire before sockets are read. So `late` is called one turn of the loop
       * later, which leaves time to read an answer that has arrived meanwhile.
       *
       * @param kind whether the timer keeps the process alive.
       */
      constructor(ms2, late, kind) {
        const giveLastTurn = () => {
          this.#timer = clock.setTimer(late, 1, kind);
        };
        this.#timer = clock.setTimer(giveLastTurn, ms2, kind);
      }
      end() {
        clock.clearTimer(this.#timer);
      }
    };
  }
});

// src/stores/shared/abort-after.ts
async function abortAfter(ms2, send2) {
  const controller = new AbortController();
  const abort = () => controller.abort(new Error(`no answer within ${ms2} ms`));
  const limit = new TimeLimit(ms2, abort, "idle");
  try {
    return await send2(controller.signal);
  } finally {
    limit.end();
  }
}
var init_abort_after = __esm({
  "src/stores/shared/abort-after.ts"() {
    "use strict";
    init_time_limit();
  }
});

// src/stores/shared/replies.ts
function parseBoolean(value) {
  if (typeof value === "boolean") return value;
  throw unexpected(value);
}
function unexpected(answer) {
  const isObject = Object(answer) === answer;
  const text = isObject ? `{ ${Object.keys(Object(answer)).join(", ")} }` : shown(answer);
  return new TypeError(`unexpected answer ${text.slice(0, 200)}`);
}
var init_replies = __esm({
  "src/stores/shared/replies.ts"() {
    "use strict";
    init_shown();
  }
});

// src/stores/shared/clients.ts
function checkClient(library, client) {
  const found = libraryOf(client);
  if (found === library) return;
  const given2 = clientShown(client);
  const fitting = stores[found];
  const hint = fitting ? `, which ${fitting} takes` : "";
  throw new TypeError(`${stores[library]} needs a client of ${library}, not ${given2}${hint}`);
}
function clientShown(client) {
  if (client instanceof Promise) return "a promise of one: await it first";
  const library = libraryOf(client);
  return library ? `a client of ${library}` : shown(client);
}
function libraryOf(client) {
  const given2 = Object(client);
  const [library] = marks.find(([, ...properties]) => properties.every((each) => given2[each])) ?? [];
  if (library === "redis" && given2.options?.legacyMode) return withoutPromises;
  const isCallback = library?.endsWith("mariadb") && /Callback$/.test(given2.constructor.name);
  return isCallback ? "mariadb/callback; import mariadb itself" : library;
}
var stores, withoutPromises, marks;
var init_clients = __esm({
  "src/stores/shared/clients.ts"() {
    "use strict";
    init_shown();
    stores = {
      redis: "RedisStore",
      ioredis: "IoredisStore",
      "@valkey/valkey-glide": "GlideStore",
      "memcache-client": "MemcacheStore",
      "mysql2/promise or mariadb": "MysqlStore",
      pg: "PostgresStore",
      postgres: "PostgresStore",
      pglite: "PostgresStore"
    };
    withoutPromises = "redis in legacy mode, or a transaction";
    marks = [
      // node-redis has each command in capitals, too.
      ["redis", "EVAL", "connect"],
      [withoutPromises, "EVAL"],
      ["@valkey/valkey-glide", "customCommand", "invokeScript"],
      ["ioredis", "eval", "status"],
      ["mysql2 that calls back; pass what its .promise() gives", "query", "execute", "promise"],
      ["a cluster of servers", "query", "execute", "of"],
      ["mysql2/promise or mariadb", "query", "execute", "end"],
      ["a cluster of servers", "query", "execute"],
      ["memcache-client", "xsend", "gets"],
      ["postgres", "unsafe", "notify"],
      ["knex", "raw", "queryBuilder"],
      ["pglite", "query", "exec", "waitReady"],
      // A pool, then a single client.
      ["pg", "query", "Client", "connect"],
      ["pg", "query", "connectionParameters"]
    ];
  }
});

// src/stores/dynamodb/client.ts
function checkDynamoClient(given2) {
  const has = (name) => typeof Object(given2)[name] === "function";
  const isOfSdk3 = typeof Object(given2).middlewareStack?.add === "function";
  const service = Object(given2).config?.serviceId ?? "DynamoDB";
  const canSend = has("send") || has("getItem") && has("putItem") || has("get") && has("put");
  if (isOfSdk3 && canSend && service === "DynamoDB") return;
  throw new TypeError(`DynamoStore needs a client of @aws-sdk/client-dynamodb 3, not ${shown2()}`);
  function shown2() {
    if (service !== "DynamoDB") return `a client for ${service}`;
    return has("getItem") || has("put") ? "a client of version 2 of the SDK" : clientShown(given2);
  }
}
async function send(client, what, input, abortSignal) {
  const options3 = { abortSignal };
  if ("get" in client) return client[what](input, options3);
  if ("getItem" in client) return client[`${what}Item`](input, options3);
  commands ??= loadCommands();
  const { GetItemCommand, PutItemCommand } = await commands;
  return client.send(new (what === "get" ? GetItemCommand : PutItemCommand)(input), options3);
}
function loadCommands() {
  return import("@aws-sdk/client-dynamodb").catch((cause) => {
    throw new Error(
      "cannot import @aws-sdk/client-dynamodb: install it beside dlock-js, or create the client with new DynamoDB(...)",
      { cause }
    );
  });
}
function keepDates({ middlewareStack }) {
  const keepDate = (next) => async (request2) => {
    const result = await next(request2);
    Object.assign(result.output.$metadata, { date: result.response.headers.date });
    return result;
  };
  const options3 = { step: "initialize", name: "dlockDate", override: true };
  middlewareStack.add(keepDate, options3);
}
var commands;
var init_client = __esm({
  "src/stores/dynamodb/client.ts"() {
    "use strict";
    init_clients();
  }
});

// src/stores/dynamodb/table.ts
function typedValues(attributes) {
  const typed = Object.entries(attributes).map(([name, value]) => [
    name,
    typeof value === "number" ? { N: `${value}` } : { S: value }
  ]);
  return Object.fromEntries(typed);
}
var Table;
var init_table = __esm({
  "src/stores/dynamodb/table.ts"() {
    "use strict";
    init_abort_after();
    init_replies();
    init_client();
    Table = class {
      #name;
      #send;
      #valuesOf;
      /** @throws TypeError for an unsupported client. */
      constructor(client, name, timeout) {
        checkDynamoClient(client);
        keepDates(client);
        this.#name = name;
        this.#valuesOf = "get" in client ? (attributes) => attributes : typedValues;
        this.#send = (what, input) => abortAfter(timeout, (signal) => send(client, what, input, signal));
      }
      /**
       * Reads the state of a lock, which is undefined if it has no item; and the time of the service, in milliseconds, but
       * rounded down to whole seconds.
       */
      async read(name) {
        const input = { TableName: this.#name, Key: this.#valuesOf({ name }), ConsistentRead: true };
        const answer = await this.#send("get", input).catch((error) => {
          if (Object(error).name === "ResourceNotFoundException") {
            error.message = `there is no table ${this.#name} in this region; create it as schema() of dlock-js/dynamodb defines it`;
          } else if (Object(error).name === "ValidationException") {
            error.message += `; the table ${this.#name} needs the partition key "name", a string, and no sort key, as schema() of dlock-js/dynamodb defines it`;
          }
          throw error;
        });
        const { Item, $metadata } = Object(answer);
        const state = typeof Item?.dlock === "object" ? Item.dlock.S : Item?.dlock;
        if (Item && typeof state !== "string") throw unexpected(Item);
        const now4 = Date.parse($metadata?.date ?? "");
        if (now4 > 0) return { state, now: now4 };
        throw new Error("the response has no Date header, from which DynamoStore reads the time");
      }
      /** Writes the next state of a lock, unless its state has changed since it was read. Resolves to whether it did. */
      async swap(name, found, next, expires) {
        try {
          await this.#send("put", {
            TableName: this.#name,
            Item: this.#valuesOf({ name, dlock: next, expires }),
            ConditionExpression: found ? "dlock = :found" : "attribute_not_exists(dlock)",
            ExpressionAttributeValues: found && this.#valuesOf({ ":found": found })
          });
          return true;
        } catch (error) {
          if (Object(error).name !== "ConditionalCheckFailedException") throw error;
          return Object(error).$metadata?.attempts !== 1 && (await this.read(name)).state === next;
        }
      }
    };
  }
});

// src/stores/dynamodb/index.ts
var dynamodb_exports = {};
__export(dynamodb_exports, {
  DynamoStore: () => DynamoStore,
  schema: () => schema
});
function schema(table = defaultTable) {
  return {
    TableName: table,
    BillingMode: "PAY_PER_REQUEST",
    AttributeDefinitions: [{ AttributeName: "name", AttributeType: "S" }],
    KeySchema: [{ AttributeName: "name", KeyType: "HASH" }],
    TimeToLiveSpecification: { AttributeName: "expires", Enabled: true }
  };
}
var defaultTable, tableName, clockError, day, DynamoStore;
var init_dynamodb = __esm({
  "src/stores/dynamodb/index.ts"() {
    "use strict";
    init_arguments();
    init_cas_locks();
    init_queued_lock();
    init_options();
    init_readable_id();
    init_table();
    defaultTable = "dlock_locks";
    tableName = /^([\w.-]{3,255}|arn:\S+:table\/[\w.-]+)$/;
    clockError = 1500;
    day = 24 * 36e5;
    DynamoStore = class {
      ttl;
      timeout;
      /** Keeps the expiry, in milliseconds since 1970, an exact number. */
      maxTtl = 2 ** 52;
      #table;
      #locks;
      /** @throws TypeError or RangeError for an unsupported client or invalid options. */
      constructor(client, options3) {
        const limits = { maxTtl: this.maxTtl, others: ["table"] };
        const { ttl, timeout } = readOptions("DynamoStore", options3, limits);
        const { table = defaultTable } = options3 ?? {};
        const isTable = typeof table === "string" && tableName.test(table);
        requirements("DynamoStore")(
          TypeError,
          isTable,
          "table",
          "be the name or ARN of a table",
          table
        );
        this.ttl = ttl;
        this.timeout = timeout;
        this.#table = new Table(client, table, timeout);
        this.#locks = new CasLocks(timeout, (name) => this.#find(readableId(name)));
      }
      acquire(name, token, ttl, patience) {
        return this.#locks.acquire(name, token, ttl, 1, patience);
      }
      acquireShared(name, token, ttl, limit, patience) {
        return this.#locks.acquire(name, token, ttl, limit, patience);
      }
      extend(name, token, ttl) {
        return this.#locks.extend(name, token, ttl);
      }
      release(name, token, heir) {
        return this.#locks.release(name, token, heir);
      }
      async #find(name) {
        const { state, now: now4 } = await this.#table.read(name);
        const revive = (_, value) => value ?? Infinity;
        const { fence, holders, queue } = JSON.parse(state ?? '{"fence":0}', revive);
        const lock = new QueuedLock(holders, queue, clockError);
        const swap2 = (fence2) => {
          const next = JSON.stringify({ fence: fence2, holders: [...lock.holders], queue: [...lock.queue] });
          const all2 = [...lock.holders.values(), ...lock.queue.values()];
          const end = Math.max(now4, ...all2.map(({ end: end2 }) => end2));
          return this.#table.swap(name, state, next, Math.ceil((end + day) / 1e3));
        };
        return { lock, now: now4, fence, swap: swap2 };
      }
    };
  }
});

// src/stores/etcd/answers.ts
function parse(text) {
  try {
    const value = JSON.parse(text);
    return typeof value === "object" && value !== null && !Array.isArray(value) ? value : void 0;
  } catch {
    return void 0;
  }
}
function errorOf(answer) {
  const { message, code, grpc_code } = Object(
    typeof answer.error === "object" ? answer.error : answer
  );
  return new EtcdError(String(message ?? answer.error), Number(grpc_code ?? code ?? 2));
}
function count(value, answer) {
  const number = value === void 0 ? 0 : Number(value);
  if (Number.isSafeInteger(number) && number >= 0) return number;
  throw unexpected(answer);
}
function revisionOf(answer) {
  const revision = count(Object(answer.header).revision, answer);
  if (revision > 0) return revision;
  throw unexpected(answer);
}
function list(value, answer) {
  if (value === void 0) return [];
  if (Array.isArray(value) && value.every((each) => Object(each) === each)) return value;
  throw unexpected(answer);
}
function pairOf(kv) {
  const { key, value = "", lease } = kv;
  const isPair = typeof key === "string" && typeof value === "string";
  if (!isPair || lease !== void 0 && typeof lease !== "string") throw unexpected(kv);
  return {
    key,
    value: Buffer.from(value, "base64").toString(),
    createRevision: count(kv.create_revision, kv),
    modRevision: count(kv.mod_revision, kv),
    lease
  };
}
var EtcdError, invalidArgument, notFound, unavailable, unauthenticated;
var init_answers = __esm({
  "src/stores/etcd/answers.ts"() {
    "use strict";
    init_replies();
    EtcdError = class extends Error {
      /** The status code of gRPC. */
      status;
      constructor(message, status) {
        super(message);
        this.name = "EtcdError";
        this.status = status;
      }
    };
    [invalidArgument, notFound, unavailable, unauthenticated] = [3, 5, 14, 16];
  }
});

// src/stores/etcd/login.ts
var Login;
var init_login = __esm({
  "src/stores/etcd/login.ts"() {
    "use strict";
    init_replies();
    Login = class {
      #credentials;
      #authenticate;
      #headers;
      constructor(credentials, authenticate) {
        this.#credentials = credentials;
        this.#authenticate = authenticate;
      }
      /**
       * The headers for a request. Concurrent requests share one login. After a failed login, the next request tries again.
       */
      headers() {
        if (this.#headers) return this.#headers;
        const headers = this.#logIn();
        this.#headers = headers;
        headers.catch(() => this.invalidate(headers));
        return headers;
      }
      /** Logs in again for the next request, unless another request has already replaced these headers. */
      invalidate(headers) {
        if (this.#headers === headers) this.#headers = void 0;
      }
      async #logIn() {
        const { user, password } = this.#credentials;
        const answer = await this.#authenticate({ name: user, password });
        if (typeof answer.token !== "string" || answer.token === "") throw unexpected("no token");
        return { Authorization: answer.token };
      }
    };
  }
});

// src/base/errors.ts
function brand(type, name) {
  const mark = /* @__PURE__ */ Symbol.for(`dlock-js.${name}`);
  Object.assign(type.prototype, { name, [mark]: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(value) {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && mark in value;
    }
  });
}
function reasonOf(error) {
  try {
    return reasonBehind([error]);
  } catch {
    return "an error that cannot be read";
  }
}
function reasonBehind(path) {
  const error = path.at(-1);
  const { message, errors, code, cause } = Object(error);
  if (typeof message === "string" && message !== "") return message;
  const others = Array.isArray(errors) ? errors.filter((each) => !path.includes(each)) : [];
  if (others.length > 0) return others.map((each) => reasonBehind([...path, each])).join("; ");
  if (typeof code === "string" && code !== "") return code;
  if (cause !== void 0 && !path.includes(cause)) return reasonBehind([...path, cause]);
  const isError = Object.prototype.toString.call(error) === "[object Error]";
  return isError && error.constructor?.name || shown(error);
}
function causesOf(error) {
  const found = /* @__PURE__ */ new Set([error]);
  for (const each of found) {
    const { cause, errors } = Object(each);
    if (cause !== void 0) found.add(cause);
    if (Array.isArray(errors)) for (const one of errors) found.add(one);
  }
  return found;
}
var DlockError, StoreError, LeaseLostError, AcquireTimeoutError;
var init_errors = __esm({
  "src/base/errors.ts"() {
    "use strict";
    init_shown();
    DlockError = class extends Error {
      static {
        brand(this, "DlockError");
      }
      /** Stable: `ERR_DLOCK_STORE`, `ERR_DLOCK_LEASE_LOST`, `ERR_DLOCK_TIMEOUT`, `ERR_DLOCK_RUN_MISSED`. */
      code;
      /** The whole name of the lock, for programs; messages shorten it. */
      lock;
      constructor(code, message, { lock, ...options3 }) {
        super(message, options3);
        this.code = code;
        this.lock = lock;
      }
    };
    StoreError = class extends DlockError {
      static {
        brand(this, "StoreError");
      }
      /** What the store was asked to do: `acquire`, `extend` or `release`. */
      operation;
      constructor(message, options3) {
        const { operation: operation2, ...rest } = options3;
        super("ERR_DLOCK_STORE", message, rest);
        this.operation = operation2;
      }
    };
    LeaseLostError = class extends DlockError {
      static {
        brand(this, "LeaseLostError");
      }
      /** Undefined if the lease was released or handed over, rather than lost. */
      reason;
      constructor(message, options3) {
        const { reason, ...rest } = options3;
        super("ERR_DLOCK_LEASE_LOST", message, rest);
        this.reason = reason;
      }
    };
    AcquireTimeoutError = class extends DlockError {
      static {
        brand(this, "AcquireTimeoutError");
      }
      constructor(message, options3) {
        super("ERR_DLOCK_TIMEOUT", message, options3);
      }
    };
  }
});

// src/stores/etcd/transport.ts
import { Agent, request } from "node:http";
import { Agent as SecureAgent, request as secureRequest } from "node:https";
async function read(response) {
  let text = "";
  response.setEncoding("utf8");
  for await (const chunk of response) text += chunk;
  const answer = parse(text);
  if (response.statusCode === 200 && answer) return answer;
  if (answer) throw errorOf(answer);
  throw new Error(`HTTP status ${response.statusCode}, and not JSON but ${shown(text)}`);
}
var NoAnswer, idleTime, Transport;
var init_transport = __esm({
  "src/stores/etcd/transport.ts"() {
    "use strict";
    init_errors();
    init_shown();
    init_time_limit();
    init_answers();
    NoAnswer = class extends Error {
      /** False if the server certainly has not received the request. */
      wasSent;
      constructor(url, reason, wasSent, cause) {
        super(`no answer from ${new URL(url).origin}: ${reason}`, { cause });
        this.wasSent = wasSent;
      }
    };
    idleTime = 6e4;
    Transport = class {
      #agent;
      #tls;
      constructor(isSecure, tls) {
        this.#tls = tls;
        const options3 = { keepAlive: true, timeout: idleTime };
        this.#agent = isSecure ? new SecureAgent({ ...options3, ...this.#tls }) : new Agent(options3);
      }
      /**
       * @param limit the time limit, in milliseconds.
       * @throws {@link EtcdError} for an error of etcd, {@link NoAnswer} without an answer.
       */
      ask(url, body, headers, limit) {
        return new Promise((resolve2, reject) => {
          let wasSent = false;
          const sent = this.#send(url, body, headers, { agent: this.#agent });
          const fail = (reason, cause) => {
            time.end();
            reject(new NoAnswer(url, reason, wasSent, cause));
          };
          const late = () => {
            fail(`nothing within ${Math.round(limit)} ms`);
            sent.destroy();
          };
          const time = new TimeLimit(limit, late, "idle");
          sent.on("socket", (socket) => {
            if (!socket.connecting) wasSent = true;
            else socket.once("connect", () => wasSent = true);
          });
          sent.on("error", (error) => fail(reasonOf(error), error));
          sent.on("response", (response) => {
            const answered = read(response).finally(() => time.end());
            answered.then(resolve2, (error) => {
              if (error instanceof EtcdError) reject(error);
              else fail(reasonOf(error), error);
            });
          });
        });
      }
      /**
       * Sends a request with a streamed answer, on a connection of its own. The caller must destroy the request in the end.
       */
      stream(url, body, headers) {
        return this.#send(url, body, headers, { agent: false, ...this.#tls });
      }
      #send(url, body, headers, options3) {
        const send2 = url.startsWith("https:") ? secureRequest : request;
        const length = Buffer.byteLength(body);
        const types = { "Content-Type": "application/json", "Content-Length": length };
        const sent = send2(url, { method: "POST", ...options3, headers: { ...headers, ...types } });
        sent.on("socket", (socket) => socket.unref());
        sent.end(body);
        return sent;
      }
    };
  }
});

// src/stores/etcd/gateway.ts
function hasInvalidToken(error) {
  if (!(error instanceof EtcdError)) return false;
  const { status, message } = error;
  const isOld = status === invalidArgument && message.includes("revision of auth store is old");
  return status === unauthenticated || isOld;
}
var shareOfTimeout, probeInterval, Gateway;
var init_gateway = __esm({
  "src/stores/etcd/gateway.ts"() {
    "use strict";
    init_clock();
    init_answers();
    init_login();
    init_transport();
    shareOfTimeout = 0.4;
    probeInterval = 5e3;
    Gateway = class {
      #endpoints;
      #timeout;
      #transport;
      #login;
      /** The open streams, and the endpoint of each. */
      #streams = /* @__PURE__ */ new Map();
      /** When each endpoint last answered, by the monotonic clock. */
      #answered = /* @__PURE__ */ new Map();
      /** Counts up with each change of the endpoint. */
      #current = 0;
      constructor(endpoints, { timeout, tls, credentials }) {
        this.#endpoints = endpoints;
        this.#timeout = timeout;
        this.#transport = new Transport(this.#endpoint.startsWith("https:"), tls);
        const authenticate = (body) => this.#ask("auth/authenticate", body, "repeatable");
        this.#login = credentials && new Login(credentials, authenticate);
      }
      get size() {
        return this.#endpoints.length;
      }
      /**
       * Sends a request. If the endpoint is unreachable, does not answer, or has lost the other members of the cluster, the
       * gateway switches to the next endpoint. It sends the request again there, if that is repeatable or was certainly not
       * carried out.
       *
       * @throws EtcdError for an error of etcd, NoAnswer without an answer.
       */
      async call(path, body, repetition) {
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
      async open(path, body) {
        const login = this.#login?.headers();
        const headers = { ...await login, "Grpc-Metadata-Hasleader": "true" };
        const url = this.#endpoint;
        const request2 = this.#transport.stream(`${url}/v3/${path}`, body, headers);
        request2.on("socket", (socket) => socket.setKeepAlive(true, probeInterval));
        request2.on("close", () => this.#streams.delete(request2));
        request2.on("error", () => this.#switchFrom(url));
        this.#streams.set(request2, url);
        return { request: request2, refused: () => login && this.#login?.invalidate(login) };
      }
      get #endpoint() {
        return this.#endpoints[this.#current % this.#endpoints.length];
      }
      #switchFrom(url) {
        if (url !== this.#endpoint || this.size === 1) return;
        this.#current += 1;
        for (const [stream, where] of this.#streams) if (where === url) stream.destroy();
      }
      async #ask(path, body, repetition, headers = {}) {
        const text = JSON.stringify(body);
        const share = this.size > 1 ? shareOfTimeout : 1;
        const end = clock.monotonic() + this.#timeout;
        for (let tries = 1; ; tries++) {
          const url = this.#endpoint;
          const start3 = clock.monotonic();
          const limit = Math.min(this.#timeout * share, end - start3);
          try {
            const answer = await this.#transport.ask(`${url}/v3/${path}`, text, headers, limit);
            this.#answered.set(url, clock.monotonic());
            return answer;
          } catch (error) {
            const isSilent = error instanceof NoAnswer;
            const isCutOff = error instanceof EtcdError && error.status === unavailable;
            if (!isSilent && !isCutOff) throw error;
            const isSlow = isSilent && error.wasSent && (this.#answered.get(url) ?? 0) > start3;
            if (!isSlow) this.#switchFrom(url);
            const mayRepeat = repetition === "repeatable" || isSilent && !error.wasSent;
            if (!mayRepeat || tries >= this.size || clock.monotonic() >= end) throw error;
          }
        }
      }
    };
  }
});

// src/stores/etcd/transactions.ts
function encode(text) {
  return Buffer.from(text).toString("base64");
}
async function transact(gateway, { when = [], does, otherwise = [] }, repetition = "once") {
  const body = { compare: when, success: does, failure: otherwise };
  const answer = await gateway.call("kv/txn", body, repetition);
  const { succeeded = false } = answer;
  const responses = list(answer.responses, answer);
  const expected2 = succeeded ? does : otherwise;
  if (typeof succeeded !== "boolean" || responses.length !== expected2.length) {
    throw unexpected(answer);
  }
  return {
    succeeded,
    revision: revisionOf(answer),
    results: responses.map((response) => pairsOf(response))
  };
}
function pairsOf(response) {
  const { response_range: range, response_put: put, response_delete_range: deleted } = response;
  const { kvs, prev_kv, prev_kvs } = Object(range ?? put ?? deleted);
  const found = prev_kv === void 0 ? kvs ?? prev_kvs : [prev_kv];
  return list(found, response).map(pairOf);
}
var compare, operation;
var init_transactions = __esm({
  "src/stores/etcd/transactions.ts"() {
    "use strict";
    init_replies();
    init_answers();
    compare = {
      value: (key, value) => ({ key, target: "VALUE", value: encode(value) }),
      /** The key was last changed at this revision. */
      modified: (key, mod_revision) => ({ key, target: "MOD", mod_revision }),
      /** The key was created at this revision. */
      created: (key, create_revision) => ({
        key,
        target: "CREATE",
        create_revision
      }),
      exists: (key) => ({
        key,
        target: "CREATE",
        result: "GREATER",
        create_revision: 0
      }),
      /** The range has no keys. */
      isEmpty: (range) => ({ ...range, target: "CREATE", create_revision: 0 })
    };
    operation = {
      read: (key) => ({ request_range: { key } }),
      /** Reads the oldest keys of a range, in the order of their creation. */
      first: (range, limit) => ({
        request_range: { ...range, limit, sort_target: "CREATE", sort_order: "ASCEND" }
      }),
      put: (key, value, lease) => ({
        request_put: { key, value: encode(value), lease, prev_kv: true }
      }),
      /** Sets the value of an existing key, which keeps its lease. */
      replace: (key, value) => ({
        request_put: { key, value: encode(value), ignore_lease: true, prev_kv: true }
      }),
      remove: (key) => ({ request_delete_range: { key, prev_kv: true } })
    };
  }
});

// src/stores/etcd/keys.ts
function idOf(token) {
  return sha256(token).slice(0, 32);
}
function reservationFor(id) {
  return reservationMark + id;
}
function isReservation(value) {
  return value.startsWith(reservationMark);
}
function idAt(place) {
  const key = Buffer.from(place, "base64").toString();
  return key.slice(key.lastIndexOf(".") + 1);
}
var longestName, reservationMark, LockKeys;
var init_keys = __esm({
  "src/stores/etcd/keys.ts"() {
    "use strict";
    init_sha256();
    init_transactions();
    longestName = 1e3;
    reservationMark = ">";
    LockKeys = class {
      /** The key of the lock. This and all other keys are in base64. */
      lock;
      /** The keys of all places in the queue. */
      queue;
      /** The keys of this store's places, which it watches. */
      own;
      #ownBegin;
      /** @param mailbox the id of the store, in hexadecimal. */
      constructor(prefix, name, mailbox) {
        const root = `${prefix}\0${sha256(name)}`;
        this.lock = encode(name.length > longestName ? root : prefix + name);
        this.queue = { key: encode(`${root}/`), range_end: encode(`${root}0`) };
        this.#ownBegin = `${root}/${mailbox}`;
        this.own = { key: encode(`${this.#ownBegin}.`), range_end: encode(`${this.#ownBegin}/`) };
      }
      /** The key of the token's place in the queue. */
      place(token) {
        return encode(`${this.#ownBegin}.${idOf(token)}`);
      }
    };
  }
});

// src/stores/etcd/leases.ts
function isExpiredLease(error) {
  return error instanceof EtcdError && error.status === notFound;
}
var revocationPause, Leases;
var init_leases = __esm({
  "src/stores/etcd/leases.ts"() {
    "use strict";
    init_clock();
    init_context();
    init_replies();
    init_answers();
    revocationPause = 50;
    Leases = class {
      #gateway;
      #revocations = /* @__PURE__ */ new Set();
      /** The shortest lease that the cluster grants, as far as the store knows, in seconds. */
      #least = 1;
      constructor(gateway) {
        this.#gateway = gateway;
      }
      /** How many seconds the cluster grants for a lease of `ms` milliseconds. */
      secondsFor(ms2) {
        return Math.max(Math.ceil(ms2 / 1e3), this.#least);
      }
      /** Creates a lease of at least `ms` milliseconds, and resolves to its id. */
      async grant(ms2) {
        const asked = Math.ceil(ms2 / 1e3);
        const answer = await this.#gateway.call("lease/grant", { TTL: `${asked}` }, "repeatable");
        const granted2 = count(answer.TTL, answer);
        const { ID } = answer;
        if (typeof ID !== "string" || !/^[1-9]\d*$/.test(ID) || granted2 < asked) {
          throw unexpected(answer);
        }
        if (granted2 > asked) this.#least = granted2;
        return ID;
      }
      /** Restarts the time of a lease. Resolves to its length in seconds, or to 0 if it has expired. */
      async keepAlive(ID) {
        const answer = await this.#gateway.call("lease/keepalive", { ID }, "repeatable");
        const result = Object(answer.result);
        if (result.ID !== ID) throw unexpected(answer);
        return count(result.TTL, answer);
      }
      /** Resolves to the milliseconds until the lease has expired for certain, or to undefined if that is unknown. */
      async remaining(ID) {
        if (ID === void 0) return void 0;
        try {
          const answer = await this.#gateway.call("lease/timetolive", { ID }, "repeatable");
          const seconds = Number(answer.TTL ?? 0);
          return Number.isSafeInteger(seconds) && seconds >= 0 ? (seconds + 1) * 1e3 : void 0;
        } catch {
          return void 0;
        }
      }
      /**
       * Revokes a lease in the background, a moment later, so as not to delay the next holder. Best effort: if that fails,
       * the lease expires.
       */
      revoke(ID) {
        if (ID === void 0) return;
        const revoke = async () => {
          await idlePause(revocationPause);
          await this.#gateway.call("lease/revoke", { ID }, "repeatable");
        };
        const revoked = outsideCallers(revoke).catch(() => {
        });
        this.#revocations.add(revoked);
        void revoked.then(() => this.#revocations.delete(revoked));
      }
      /** Resolves once no leases are being revoked. */
      async settled() {
        while (this.#revocations.size > 0) await Promise.all(this.#revocations);
      }
    };
  }
});

// src/base/next-tick.ts
function callBack(callback) {
  try {
    callback();
  } catch (error) {
    nextTick(() => {
      throw error;
    });
  }
}
var nextTick;
var init_next_tick = __esm({
  "src/base/next-tick.ts"() {
    "use strict";
    ({ nextTick } = process);
  }
});

// src/stores/shared/watchers.ts
var Watchers;
var init_watchers = __esm({
  "src/stores/shared/watchers.ts"() {
    "use strict";
    init_next_tick();
    Watchers = class {
      #wakes = /* @__PURE__ */ new Map();
      /** Whether no lock has a watcher. */
      get isEmpty() {
        return this.#wakes.size === 0;
      }
      /** Whether the lock has a watcher. */
      has(lock) {
        return this.#wakes.has(lock);
      }
      /**
       * Adds a watcher until the result is disposed of.
       *
       * @param subscribe called for each watcher. Resolves once the store receives notifications about the lock.
       * @param unsubscribe called when the last watcher of the lock has gone.
       */
      async watch(lock, wake, subscribe2 = () => {
      }, unsubscribe2 = () => {
      }) {
        const wakes = this.#wakes.get(lock) ?? /* @__PURE__ */ new Set();
        this.#wakes.set(lock, wakes);
        const own2 = (news) => wake(news);
        wakes.add(own2);
        const stop2 = async () => {
          if (!wakes.delete(own2) || wakes.size > 0) return;
          this.#wakes.delete(lock);
          unsubscribe2();
        };
        try {
          await subscribe2();
          return { [Symbol.asyncDispose]: stop2 };
        } catch (error) {
          await stop2();
          throw error;
        }
      }
      wake(lock, news) {
        for (const wake of this.#wakes.get(lock) ?? []) callBack(() => wake(news));
      }
      wakeAll() {
        for (const lock of this.#wakes.keys()) this.wake(lock);
      }
    };
  }
});

// src/base/pauses.ts
function* growingPauses(first, longest3) {
  for (let ms2 = Math.min(first, longest3); ; ms2 = Math.min(2 * ms2, longest3)) yield spread(ms2);
}
function spread(ms2) {
  return ms2 * (0.75 + Math.random() / 4);
}
var init_pauses = __esm({
  "src/base/pauses.ts"() {
    "use strict";
  }
});

// src/stores/etcd/stream.ts
import { once } from "node:events";
async function* messagesOf(response) {
  let rest = "";
  response.setEncoding("utf8");
  for await (const chunk of response) {
    const lines2 = (rest + chunk).split("\n");
    rest = lines2.pop() ?? "";
    for (const line of lines2) {
      const message = parse(line);
      if (!message) throw unexpected(line);
      yield message;
    }
  }
}
var shortestPause, longestPause, WatchStream;
var init_stream = __esm({
  "src/stores/etcd/stream.ts"() {
    "use strict";
    init_clock();
    init_pauses();
    init_replies();
    init_answers();
    init_transport();
    [shortestPause, longestPause] = [50, 3e3];
    WatchStream = class {
      /** Resolves once the stream is open; rejects if no endpoint opens it. */
      opened;
      #gateway;
      #watched;
      #events;
      #request;
      #isUp = false;
      #isClosed = false;
      /** @param watched a `create_request` for each key or range. */
      constructor(gateway, watched, events) {
        this.#gateway = gateway;
        this.#watched = watched;
        this.#events = events;
        this.opened = new Promise((resolve2, reject) => void this.#keepOpen(resolve2, reject));
        this.opened.catch(() => {
        });
      }
      /** Whether the stream is open, as far as the store knows. */
      get isUp() {
        return this.#isUp;
      }
      close() {
        this.#isClosed = true;
        this.#isUp = false;
        this.#request?.destroy();
      }
      async #keepOpen(opened, failed) {
        let wasUp = false;
        let pauses = growingPauses(shortestPause, longestPause);
        const isOpen2 = () => {
          this.#isUp = true;
          if (wasUp) this.#events.restored();
          wasUp = true;
          pauses = growingPauses(shortestPause, longestPause);
          opened();
        };
        for (let tries = 1; !this.#isClosed; tries++) {
          try {
            await this.#follow(isOpen2);
          } catch (error) {
            if (!wasUp && tries >= this.#gateway.size) return failed(error);
          }
          this.#isUp = false;
          if (!this.#isClosed) await idlePause(pauses.next().value);
        }
      }
      /** Opens the stream and reads it. Resolves or rejects when it ends. */
      async #follow(isOpen2) {
        const body = this.#watched.map((create_request) => JSON.stringify({ create_request })).join("");
        const { request: request2, refused } = await this.#gateway.open("watch", body);
        this.#request = request2;
        if (this.#isClosed) request2.destroy();
        const [response] = await once(request2, "response");
        if (response.statusCode !== 200) throw unexpected(await read(response));
        let created = 0;
        for await (const message of messagesOf(response)) {
          if (this.#isClosed) return;
          const result = Object(message.result);
          if (message.error !== void 0) throw errorOf(message);
          if (result.canceled === true) {
            refused();
            throw new Error(`etcd ended the watch: ${result.cancel_reason}`);
          }
          revisionOf(result);
          if (result.created === true && ++created === this.#watched.length) isOpen2();
          for (const event of list(result.events, message)) {
            const pair = pairOf(Object(event.kv));
            this.#events.change({ pair, isRemoval: event.type === "DELETE" });
          }
        }
      }
    };
  }
});

// src/stores/etcd/lock-watches.ts
var stagger2, LockWatches;
var init_lock_watches = __esm({
  "src/stores/etcd/lock-watches.ts"() {
    "use strict";
    init_context();
    init_time_limit();
    init_queue_policy();
    init_watchers();
    init_keys();
    init_stream();
    stagger2 = 100;
    LockWatches = class {
      #gateway;
      #reservations;
      #timeout;
      /** By the key of the lock, like `#watches`. */
      #watchers = new Watchers();
      #watches = /* @__PURE__ */ new Map();
      constructor(gateway, reservations, timeout) {
        this.#gateway = gateway;
        this.#reservations = reservations;
        this.#timeout = timeout;
      }
      /** Resolves once etcd has confirmed the watch. */
      watch(keys, wake) {
        const { stream } = this.#watches.get(keys.lock) ?? this.#open(keys);
        const opened = () => within(this.#timeout, "not watching", stream.opened, "idle");
        return this.#watchers.watch(keys.lock, wake, opened, () => {
          stream.close();
          this.#watches.delete(keys.lock);
        });
      }
      /** Whether the store can receive changes of the lock at the moment. */
      isUp({ lock }) {
        return this.#watches.get(lock)?.stream.isUp === true;
      }
      /** Call it before the token gets its place: from then on, changes of the place wake the caller. */
      addPlace({ lock }, id, token, ahead2) {
        this.#watches.get(lock)?.places.set(id, { token, ahead: ahead2 });
      }
      /** Forgets the place of a token, and a reservation for it. */
      removePlace({ lock }, id) {
        this.#watches.get(lock)?.places.delete(id);
        this.#watches.get(lock)?.reserved.delete(id);
      }
      /** Returns the revision at which the lock was reserved for the token, if it was, and forgets it. */
      takeReservation({ lock }, id) {
        const reserved2 = this.#watches.get(lock)?.reserved;
        const revision = reserved2?.get(id);
        reserved2?.delete(id);
        return revision;
      }
      #open(keys) {
        const watched = [{ key: keys.lock, filters: ["NOPUT"] }, keys.own];
        const events = {
          change: (change3) => this.#handle(keys, watch3, change3),
          restored: () => this.#watchers.wake(keys.lock)
        };
        const stream = outsideCallers(() => new WatchStream(this.#gateway, watched, events));
        const watch3 = { stream, places: /* @__PURE__ */ new Map(), reserved: /* @__PURE__ */ new Map() };
        this.#watches.set(keys.lock, watch3);
        return watch3;
      }
      #handle({ lock }, watch3, { pair, isRemoval }) {
        if (pair.key === lock) {
          this.#wakeInOrder(lock, watch3);
          return;
        }
        const id = idAt(pair.key);
        const place = watch3.places.get(id);
        if (!place) return;
        const { token } = place;
        if (isRemoval) {
          watch3.places.delete(id);
          watch3.reserved.set(id, pair.modRevision);
          this.#watchers.wake(lock, { token });
        } else if (pair.value !== "") {
          const after = Number(pair.value);
          place.ahead = alarms.indexOf(after);
          this.#reservations.timeLeft({ key: lock, modRevision: pair.modRevision });
          this.#watchers.wake(lock, { token, after });
        }
      }
      /**
       * The lock has come free without a reservation: at its release the queue was empty, or its lease has expired. The first
       * in the queue asks now, and the others follow one after another, in case those before them are dead.
       */
      #wakeInOrder(lock, { places }) {
        if (places.size === 0) this.#watchers.wake(lock);
        for (const { token, ahead: ahead2 } of places.values()) {
          this.#watchers.wake(lock, { token, ...ahead2 > 0 && { after: ahead2 * stagger2 } });
        }
      }
    };
  }
});

// src/stores/etcd/locks.ts
var mostRounds, Locks;
var init_locks = __esm({
  "src/stores/etcd/locks.ts"() {
    "use strict";
    init_queue_policy();
    init_keys();
    init_leases();
    init_transactions();
    mostRounds = 20;
    Locks = class {
      #access;
      /** The last extension to a new lease that may still take effect, by the lock and the token. */
      #moving = /* @__PURE__ */ new Map();
      constructor(access2) {
        this.#access = access2;
      }
      /**
       * Takes the lock if it was last changed at `revision`; 0: if it is free. The fence is the revision of the
       * transaction. If the request is repeated with the same token, the fence is the same, unless an extension has written
       * the lock since.
       */
      async take({ keys, token }, ttl, revision) {
        const { gateway, leases } = this.#access;
        const lease = await leases.grant(ttl);
        let expected2 = revision;
        for (let round = 0; round < mostRounds && expected2 !== void 0; round++) {
          const outcome = await transact(gateway, {
            when: [compare.modified(keys.lock, expected2)],
            does: [operation.put(keys.lock, token, lease), operation.remove(keys.place(token))],
            otherwise: [operation.read(keys.lock)]
          });
          const [[held2] = [], [place] = []] = outcome.results;
          if (outcome.succeeded) {
            leases.revoke(held2?.lease);
            leases.revoke(place?.lease);
            return { fence: outcome.revision };
          }
          if (held2?.value === token) {
            leases.revoke(lease);
            return { fence: held2.modRevision };
          }
          expected2 = this.takeableAt(token, held2);
          if (held2 && expected2 === void 0) {
            leases.revoke(lease);
            return { held: held2 };
          }
        }
        leases.revoke(lease);
        throw new Error("the lock changed each time it was asked for");
      }
      /** Returns the last revision of a lock that the token may take, or undefined if it may not. */
      takeableAt(token, held2) {
        if (!held2) return 0;
        if (held2.value === reservationFor(idOf(token))) return held2.modRevision;
        const hasExpired = isReservation(held2.value) && this.#access.reservations.timeLeft(held2) === 0;
        return hasExpired ? held2.modRevision : void 0;
      }
      /**
       * Restarts the lease of the lock. etcd cannot change the length of a lease: for another ttl, the lock gets a new one.
       *
       * That transaction requires the revision that was just read. If its answer is lost, it may still take effect later,
       * until the revision changes. So the next extension writes the lock again, even if the ttl is right.
       */
      async extend({ keys, token }, ttl) {
        const { gateway, leases } = this.#access;
        const holder = `${keys.lock} ${token}`;
        const move = {};
        for (let round = 0; round < mostRounds; round++) {
          const isMoving = this.#moving.has(holder);
          const read3 = await transact(gateway, { does: [operation.read(keys.lock)] }, "repeatable");
          const [[held2] = []] = read3.results;
          if (held2?.value !== token || held2.lease === void 0) return false;
          const granted2 = await leases.keepAlive(held2.lease);
          if (granted2 === 0) continue;
          if (granted2 === leases.secondsFor(ttl) && !isMoving) return true;
          this.#moving.set(holder, move);
          const lease = await leases.grant(ttl);
          const moved = await transact(gateway, {
            when: [compare.modified(keys.lock, held2.modRevision)],
            does: [operation.put(keys.lock, token, lease)]
          });
          if (this.#moving.get(holder) === move) this.#moving.delete(holder);
          leases.revoke(moved.succeeded ? held2.lease : lease);
          if (moved.succeeded) return true;
        }
        throw new Error("the lock changed each time it was extended");
      }
      /**
       * Releases the lock, and reserves it for the first in the queue, if there is one. Removes the token's own place, and a
       * reservation for it, even if the token does not hold the lock.
       *
       * The transaction requires that the places which were read still exist. That is enough to know the first, since new
       * places are only added at the end.
       *
       * @param expectsQueue whether to read the queue before the first transaction, which would otherwise fail.
       * @returns whether the token held the lock.
       */
      async release({ keys, token }, expectsQueue, heir) {
        this.#moving.delete(`${keys.lock} ${token}`);
        const isOurs2 = compare.value(keys.lock, token);
        if (heir !== void 0 && await this.#releaseToHeir(keys, isOurs2, heir)) return true;
        const [queue, lease] = expectsQueue ? await Promise.all([this.#queue(keys), this.#access.leases.grant(reservationTtl)]) : [[], void 0];
        let outcome = await this.#releaseToFirst({ keys, token }, isOurs2, queue, lease);
        if (outcome.succeeded) return true;
        for (let round = 0; round < mostRounds; round++) {
          const [, [held2] = [], places = []] = outcome.results;
          const wasOurs = held2?.value === token;
          const wasReserved = held2?.value === reservationFor(idOf(token));
          if (held2 ? !wasOurs && !wasReserved : places.length === 0) return false;
          const unchanged2 = compare.modified(keys.lock, held2?.modRevision ?? 0);
          outcome = await this.#releaseToFirst({ keys, token }, unchanged2, places);
          if (outcome.succeeded) return wasOurs;
        }
        throw new Error("the queue changed each time the lock was released");
      }
      /** Reserves the lock for a token of this process, which asks right behind. Resolves to whether the lock was held. */
      async #releaseToHeir(keys, isOurs2, heir) {
        const { gateway, leases } = this.#access;
        const { succeeded, results } = await transact(gateway, {
          when: [isOurs2],
          does: [
            operation.remove(keys.place(heir)),
            operation.replace(keys.lock, reservationFor(idOf(heir)))
          ]
        });
        leases.revoke(results[0]?.[0]?.lease);
        return succeeded;
      }
      /** Reads the first place, and those behind it that ask in case the first is dead. */
      async #queue(keys) {
        const does = [operation.first(keys.queue, 1 + alarms.length)];
        const { results } = await transact(this.#access.gateway, { does }, "repeatable");
        return results[0] ?? [];
      }
      /**
       * Reserves the lock for the first place, or deletes its key if the queue is empty. If the transaction fails, it
       * removes the token's place, and reads the lock and the queue.
       *
       * A reservation has a lease of its own. If the first process is dead, that soon expires, and etcd wakes the others. The
       * lease of a place may last for minutes.
       *
       * @param isUnchanged the condition for the key of the lock.
       * @param queue the first places, as they were last read. Empty: the transaction requires that the queue is empty.
       * @param granted the lease for the reservation, if there is one already.
       */
      async #releaseToFirst({ keys, token }, isUnchanged, queue, granted2) {
        const [next, ...behind] = queue;
        const { gateway, leases } = this.#access;
        const lease = granted2 ?? (next && await leases.grant(reservationTtl));
        const otherwise = [
          operation.remove(keys.place(token)),
          operation.read(keys.lock),
          operation.first(keys.queue, 1 + alarms.length)
        ];
        const when = next ? queue.map(({ key, createRevision }) => compare.created(key, createRevision)) : [compare.isEmpty(keys.queue)];
        const does = next ? [
          operation.put(keys.lock, reservationFor(idAt(next.key)), `${lease}`),
          operation.remove(next.key),
          ...behind.map(({ key }, rank) => operation.replace(key, `${alarms[rank]}`))
        ] : [operation.remove(keys.lock)];
        let outcome;
        try {
          outcome = await transact(gateway, { when: [isUnchanged, ...when], does, otherwise });
        } catch (error) {
          if (!next || !isExpiredLease(error)) throw error;
          outcome = { ...await transact(gateway, { does: otherwise }), succeeded: false };
        }
        leases.revoke(outcome.results[0]?.[0]?.lease);
        leases.revoke(outcome.succeeded && next ? next.lease : lease);
        return outcome;
      }
    };
  }
});

// src/stores/etcd/options.ts
function readEtcdOptions(options3 = {}) {
  const common = readOptions(store, options3, { maxTtl, prefix: prefixes, others: own });
  const { user, password, tls = {} } = options3;
  const must = requirements(store);
  const isUser = user === void 0 || typeof user === "string" && user !== "";
  must(TypeError, isUser, "user", "be a name", user);
  const isPassword = password === void 0 || typeof password === "string";
  must(TypeError, isPassword, "password", "be a string", typeof password);
  const isWhole = user === void 0 === (password === void 0);
  must(TypeError, isWhole, "user and password", "be given together", user);
  must(TypeError, typeof tls === "object" && tls !== null, "tls", "be an object", tls);
  checkOptions(`tls of ${store}`, tls, tlsOptions);
  const isKnown = user !== void 0 && password !== void 0;
  const credentials = isKnown ? { user, password } : void 0;
  return { ...common, tls, credentials };
}
function readEndpoints(endpoints) {
  const urls = typeof endpoints === "string" ? [endpoints] : endpoints;
  if (!Array.isArray(urls) || urls.length === 0) {
    throw new TypeError(`${store} needs one URL or a list of them, not ${shown(endpoints)}`);
  }
  const origins = urls.map(originOf);
  const isOneKind = new Set(origins.map((origin) => origin.split(":")[0])).size === 1;
  if (!isOneKind) throw new TypeError(`The endpoints of ${store} must be all http: or all https:`);
  return origins;
}
function originOf(endpoint) {
  const {
    protocol = "",
    origin = "",
    href
  } = URL.canParse(`${endpoint}`) ? new URL(`${endpoint}`) : {};
  if (/^https?:$/.test(protocol) && href === `${origin}/`) return origin;
  const given2 = `${endpoint}`.includes("@") ? "one with a user" : shown(endpoint);
  throw new TypeError(
    `An endpoint of ${store} must be a URL such as http://127.0.0.1:2379, not ${given2}`
  );
}
var maxTtl, store, own, prefixes, tlsOptions;
var init_options2 = __esm({
  "src/stores/etcd/options.ts"() {
    "use strict";
    init_arguments();
    init_shown();
    init_options();
    maxTtl = 9e12;
    store = "EtcdStore";
    own = ["user", "password", "tls"];
    prefixes = { allowed: new RegExp("^\\P{Cs}*$", "u"), rule: "be well-formed" };
    tlsOptions = ["ca", "cert", "key", "passphrase", "servername"];
  }
});

// src/stores/etcd/queue.ts
var mostRounds2, Queue;
var init_queue = __esm({
  "src/stores/etcd/queue.ts"() {
    "use strict";
    init_queue_policy();
    init_keys();
    init_transactions();
    mostRounds2 = 20;
    Queue = class {
      #access;
      #locks;
      #watches;
      constructor(access2, locks, watches) {
        this.#access = access2;
        this.#locks = locks;
        this.#watches = watches;
      }
      /** If the token cannot take the lock now, adds it to the end of the queue, or renews its place. */
      async join(claim, patience) {
        const { gateway, leases, reservations } = this.#access;
        const { keys, token } = claim;
        const [place, id] = [keys.place(token), idOf(token)];
        for (let round = 0; round < mostRounds2; round++) {
          const reads = [
            operation.read(keys.lock),
            operation.read(place),
            operation.first(keys.queue, maxRankFactor + 1)
          ];
          const { results } = await transact(gateway, { does: reads }, "repeatable");
          const [[held2] = [], [own2] = [], places = []] = results;
          const revision = this.#locks.takeableAt(token, held2);
          if (held2?.value === token) return { revision: 0 };
          if (revision !== void 0) return { revision };
          const rank = places.findIndex(({ key }) => key === place);
          const ahead2 = rank < 0 ? places.length : rank;
          const kept = keptFor(patience, ahead2);
          this.#watches.addPlace(keys, id, token, ahead2);
          const hasPlace = own2?.lease ? await leases.keepAlive(own2.lease) > 0 : await this.#add(claim, kept);
          if (hasPlace) {
            const retryAfter2 = held2 && isReservation(held2.value) ? reservations.timeLeft(held2) : void 0;
            return { granted: false, placeFor: kept, ...ahead2 === 0 && { retryAfter: retryAfter2 } };
          }
          this.#watches.removePlace(keys, id);
        }
        throw new Error("the queue changed each time a place in it was asked for");
      }
      /** Resolves to false if the lock has come free, or the place already exists. */
      async #add({ keys, token }, kept) {
        const { gateway, leases } = this.#access;
        const place = keys.place(token);
        const lease = await leases.grant(kept);
        const { succeeded } = await transact(gateway, {
          when: [compare.exists(keys.lock), compare.created(place, 0)],
          does: [operation.put(place, "", lease)]
        });
        if (!succeeded) leases.revoke(lease);
        return succeeded;
      }
    };
  }
});

// src/stores/etcd/reservations.ts
var most, Reservations;
var init_reservations = __esm({
  "src/stores/etcd/reservations.ts"() {
    "use strict";
    init_clock();
    init_queue_policy();
    most = 1e3;
    Reservations = class {
      /** By the key of the lock: the revision of the reservation, and when this store first saw it, by the monotonic clock. */
      #seen = /* @__PURE__ */ new Map();
      /** For how many more milliseconds the reservation keeps other tokens out. */
      timeLeft({ key, modRevision }) {
        const known = this.#seen.get(key);
        const now4 = clock.monotonic();
        if (known?.revision === modRevision) return Math.max(0, known.since + reservationTtl - now4);
        this.#seen.delete(key);
        const [oldest] = this.#seen.keys();
        if (this.#seen.size >= most && oldest !== void 0) this.#seen.delete(oldest);
        this.#seen.set(key, { revision: modRevision, since: now4 });
        return reservationTtl;
      }
    };
  }
});

// src/stores/etcd/index.ts
var etcd_exports = {};
__export(etcd_exports, {
  EtcdStore: () => EtcdStore
});
import { randomBytes } from "node:crypto";
var mostRounds3, EtcdStore;
var init_etcd = __esm({
  "src/stores/etcd/index.ts"() {
    "use strict";
    init_requests();
    init_gateway();
    init_keys();
    init_leases();
    init_lock_watches();
    init_locks();
    init_options2();
    init_queue();
    init_reservations();
    mostRounds3 = 10;
    EtcdStore = class {
      ttl;
      timeout;
      maxTtl = maxTtl;
      #prefix;
      #mailbox = randomBytes(8).toString("hex");
      #leases;
      #reservations = new Reservations();
      #locks;
      #queue;
      #watches;
      /**
       * @param endpoints one or more URLs of the same cluster, such as `http://127.0.0.1:2379`.
       * @throws TypeError or RangeError for invalid endpoints or options.
       */
      constructor(endpoints, options3) {
        const urls = readEndpoints(endpoints);
        const { ttl, timeout, prefix, tls, credentials } = readEtcdOptions(options3);
        this.ttl = ttl;
        this.timeout = timeout;
        this.#prefix = prefix;
        const gateway = new Gateway(urls, { timeout, tls, credentials });
        this.#leases = new Leases(gateway);
        const access2 = { gateway, leases: this.#leases, reservations: this.#reservations };
        this.#locks = new Locks(access2);
        this.#watches = new LockWatches(gateway, this.#reservations, this.timeout);
        this.#queue = new Queue(access2, this.#locks, this.#watches);
      }
      async acquire(name, token, ttl, patience) {
        checkMarkedRequest("acquire", token, ttl);
        const keys = this.#keys(name);
        const claim = { keys, token };
        const isQueued = patience !== void 0 && this.#watches.isUp(keys);
        let revision = this.#watches.takeReservation(keys, idOf(token));
        for (let round = 0; round < mostRounds3; round++) {
          if (isQueued && revision === void 0) {
            const turn = await this.#queue.join(claim, patience);
            if ("granted" in turn) return turn;
            revision = turn.revision;
          }
          const taken = await this.#locks.take(claim, ttl, revision ?? 0);
          if ("fence" in taken) {
            this.#watches.removePlace(keys, idOf(token));
            return { granted: true, fence: taken.fence };
          }
          if (!isQueued) return this.#refusal(taken.held);
          revision = void 0;
        }
        throw new Error("the lock changed hands each time it was asked for");
      }
      async extend(name, token, ttl) {
        checkMarkedRequest("extend", token, ttl);
        return this.#locks.extend({ keys: this.#keys(name), token }, ttl);
      }
      async release(name, token, heir) {
        checkMarkedRequest("release", token, 0);
        const keys = this.#keys(name);
        this.#watches.removePlace(keys, idOf(token));
        return this.#locks.release({ keys, token }, this.#watches.isUp(keys), heir);
      }
      watch(name, wake) {
        return this.#watches.watch(this.#keys(name), wake);
      }
      /** Resolves once the store is no longer revoking unused leases in the background. */
      settled() {
        return this.#leases.settled();
      }
      #keys(name) {
        return new LockKeys(this.#prefix, name, this.#mailbox);
      }
      async #refusal(held2) {
        const retryAfter2 = isReservation(held2.value) ? this.#reservations.timeLeft(held2) : await this.#leases.remaining(held2.lease);
        return { granted: false, retryAfter: retryAfter2, holder: `${held2.modRevision}` };
      }
    };
  }
});

// src/stores/file/missing.ts
import { access, rm } from "node:fs/promises";
import { join as join2 } from "node:path";
async function unlessMissing(operation2) {
  try {
    return await operation2;
  } catch (error) {
    if (error.code === "ENOENT") return void 0;
    throw error;
  }
}
async function exists(file) {
  return await unlessMissing(access(file).then(() => true)) ?? false;
}
async function removeFiles(directory, files5) {
  await Promise.allSettled(files5.map((file) => rm(join2(directory, file), { force: true })));
}
var init_missing = __esm({
  "src/stores/file/missing.ts"() {
    "use strict";
  }
});

// src/stores/file/state.ts
import { randomBytes as randomBytes2, randomUUID } from "node:crypto";
function wallTime() {
  return Math.floor(clock.wall());
}
function firstState() {
  return { generation: randomBytes2(6).readUIntBE(0, 6), fence: 0, end: wallTime(), token: "" };
}
function stateName({ generation, fence, end, token }) {
  return `${generation},${fence},${end},${token}`;
}
function parseState(file) {
  const match = /^(\d+),(\d+),(\d+),([^,]*)$/.exec(file);
  if (!match) return void 0;
  const [generation, fence, end] = match.slice(1, 4).map(Number);
  const state = { generation, fence, end, token: match[4] ?? "" };
  const isExact = [generation, fence, end].every(Number.isSafeInteger) && stateName(state) === file;
  return isExact ? state : void 0;
}
function directoryName(lock) {
  if (plainName.test(lock)) return lock;
  return `sha256=${sha256(lock)}`;
}
function newAsideName() {
  return `.${newId()}`;
}
function newId() {
  return randomUUID({ disableEntropyCache: true });
}
function isDirectoryName(name) {
  return plainName.test(name) || hashName.test(name) || asideName.test(name);
}
var plainName, hashName, asideName;
var init_state = __esm({
  "src/stores/file/state.ts"() {
    "use strict";
    init_clock();
    init_sha256();
    plainName = /^[a-z0-9_-][a-z0-9_.@-]{0,99}$/;
    hashName = /^sha256=[0-9a-f]{64}$/;
    asideName = /^\.[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
  }
});

// src/stores/file/record.ts
import { readFile, writeFile } from "node:fs/promises";
import { join as join3 } from "node:path";
function isRecord(file) {
  return recordName.test(file);
}
function isOutdated(file, { generation }) {
  return Number(recordName.exec(file)?.[1] ?? Infinity) < generation;
}
async function readLock(path, state) {
  const { token, fence, end } = state;
  if (!token) return new QueuedLock();
  const lock = isRecord(token) ? await readRecord(join3(path, token)) : void 0;
  if (lock) return lock;
  const isCurrent = !isRecord(token) || await exists(join3(path, stateName(state)));
  return isCurrent ? new QueuedLock([[token, { fence, isAlone: true, end }]]) : void 0;
}
async function readRecord(file) {
  const text = await unlessMissing(readFile(file, "utf8"));
  try {
    const { holders, queue } = JSON.parse(text ?? "", (_, value) => value ?? Infinity);
    return new QueuedLock(holders, queue);
  } catch {
    return void 0;
  }
}
async function writeLock(path, generation, lock) {
  const token = tokenFor(lock);
  if (token !== void 0) return token;
  const name = `@${generation}-${newId()}`;
  const text = JSON.stringify({ holders: [...lock.holders], queue: [...lock.queue] });
  const written = writeFile(join3(path, name), text, { mode: 384 });
  try {
    return await unlessMissing(written.then(() => name));
  } catch (error) {
    await removeFiles(path, [name]);
    lock.dissolveQueue();
    const tokenAlone = tokenFor(lock);
    if (tokenAlone === void 0) throw error;
    return tokenAlone;
  }
}
function tokenFor({ holders, queue }) {
  const [[token, { isAlone, fence }] = ["", { isAlone: true, fence: 0 }], ...others] = holders;
  const fits = isAlone && fence !== void 0 && others.length === 0 && queue.size === 0;
  return fits ? token : void 0;
}
var recordName;
var init_record = __esm({
  "src/stores/file/record.ts"() {
    "use strict";
    init_queued_lock();
    init_missing();
    init_state();
    recordName = /^@(\d+)-[\w-]+$/;
  }
});

// src/stores/file/wake-files.ts
import { watch } from "node:fs";
import { rm as rm2, stat, utimes, writeFile as writeFile2 } from "node:fs/promises";
import { join as join4 } from "node:path";
function isWakeFile(file) {
  return file.startsWith("~");
}
async function wakeProcesses(path, wakeFiles, calls) {
  const woken = calls.map(async ({ mailbox = "", after }) => {
    const files5 = wakeFiles.filter((file) => file.startsWith(`~${mailbox}`));
    if (after === void 0) return removeFiles(path, files5);
    const time = (wallTime() + after) / 1e3;
    await Promise.all(files5.map((file) => utimes(join4(path, file), time, time)));
  });
  await Promise.allSettled(woken);
}
function watchIfPossible(file, onChange) {
  try {
    const watcher = watch(file, { persistent: false }, onChange);
    return watcher.on("error", () => watcher.close());
  } catch {
    return void 0;
  }
}
var pollInterval, WakeFile;
var init_wake_files = __esm({
  "src/stores/file/wake-files.ts"() {
    "use strict";
    init_clock();
    init_missing();
    init_state();
    pollInterval = 250;
    WakeFile = class {
      /** The path without the random end of the file's name. */
      #path;
      #wake;
      #file = "";
      #watcher;
      #timer;
      #isClosed = false;
      /** @param path the directory of the lock. */
      constructor(path, mailbox, wake) {
        this.#path = join4(path, `~${mailbox}-`);
        this.#wake = wake;
      }
      /**
       * Creates the file and watches it. Its name is new each time, since late notifications about a deleted file may
       * follow.
       *
       * @throws the system's error if there is no directory, or it takes no more files.
       */
      async open() {
        this.#stop();
        this.#file = `${this.#path}${newId()}`;
        await writeFile2(this.#file, "", { mode: 384 });
        if (this.#isClosed) return this.close();
        this.#watcher = watchIfPossible(this.#file, () => void this.#check());
        this.#checkIn(this.#watcher ? pollInterval : 0);
      }
      async close() {
        this.#isClosed = true;
        this.#stop();
        await rm2(this.#file, { force: true });
      }
      #stop() {
        clock.clearTimer(this.#timer);
        this.#watcher?.close();
        this.#watcher = void 0;
      }
      #checkIn(ms2) {
        clock.clearTimer(this.#timer);
        this.#timer = clock.setTimer(() => void this.#check(), ms2, "idle");
      }
      async #check() {
        const file = this.#file;
        const stats = await stat(file).catch(() => void 0);
        if (file !== this.#file || this.#isClosed) return;
        this.#checkIn(pollInterval);
        if (stats) {
          const after = Math.round(stats.mtimeMs) - wallTime();
          if (after > 0) this.#wake({ after });
          return;
        }
        await this.open().catch(() => this.#checkIn(pollInterval));
        if (!this.#isClosed) this.#wake();
      }
    };
  }
});

// src/stores/file/state-directory.ts
import { lstat, mkdir, readdir, rename, rm as rm3, rmdir, writeFile as writeFile3 } from "node:fs/promises";
import { dirname as dirname2, join as join5, resolve } from "node:path";
async function createDirectory(path) {
  const create = async () => {
    try {
      await mkdir(path, { mode: 448 });
    } catch (error) {
      if (error.code !== "EEXIST") throw error;
    }
    return true;
  };
  if (await unlessMissing(create())) return;
  const parent = dirname2(path);
  if (parent !== path) await createDirectory(parent);
  await create();
}
function isAuxiliary(file) {
  return isRecord(file) || isWakeFile(file);
}
async function swap(path, state, next) {
  const renamed = rename(join5(path, stateName(state)), join5(path, stateName(next)));
  return await unlessMissing(renamed.then(() => true)) ?? false;
}
var maxMissed, States;
var init_state_directory = __esm({
  "src/stores/file/state-directory.ts"() {
    "use strict";
    init_missing();
    init_record();
    init_state();
    init_wake_files();
    maxMissed = 500;
    States = class {
      directory;
      /** Whether the directory has passed the checks of `#exists`. */
      #isTrusted = false;
      constructor(directory) {
        this.directory = resolve(directory);
      }
      /** The directory of a lock. */
      pathOf(name) {
        return join5(this.directory, directoryName(name));
      }
      /** Resolves to undefined if the lock has no directory. */
      async read(name) {
        if (!await this.#exists()) return void 0;
        const path = this.pathOf(name);
        for (let round = 0; round < 2 * maxMissed; round++) {
          const files5 = await unlessMissing(readdir(path));
          if (!files5) return void 0;
          const states = files5.flatMap((file) => parseState(file) ?? []);
          const [state] = states.sort((a, b) => b.generation - a.generation);
          if (state) return { state, wakeFiles: files5.filter(isWakeFile) };
          const isLeftover = files5.length === 0 || round >= maxMissed && files5.every(isAuxiliary);
          if (isLeftover) await removeFiles(path, files5).then(() => rmdir(path).catch(() => {
          }));
        }
        throw new Error(`${path} holds no state of a lock`);
      }
      /**
       * Creates the directory of a lock, with its first state. It is prepared under another name and then renamed, so that
       * no process ever sees it incomplete. A no-op if another process was faster, or has swept the prepared directory.
       */
      async create(name) {
        this.#isTrusted = false;
        await createDirectory(this.directory);
        await this.#exists();
        const aside = join5(this.directory, newAsideName());
        try {
          await mkdir(aside, { mode: 448 });
          await writeFile3(join5(aside, stateName(firstState())), "", { mode: 384 });
          await rename(aside, this.pathOf(name));
        } catch (error) {
          await rm3(aside, { recursive: true, force: true });
          const { code = "" } = error;
          if (!["ENOTEMPTY", "EEXIST", "ENOENT"].includes(code)) throw error;
        }
      }
      /**
       * Whether the directory exists. It must belong to this user, and must not be a link: otherwise another user could
       * replace the files in it. The checks are done once.
       */
      async #exists() {
        if (this.#isTrusted) return true;
        const found = await unlessMissing(lstat(this.directory));
        if (!found) return false;
        if (!found.isDirectory()) {
          throw new Error(`${this.directory} must be a directory, not a link or a file`);
        }
        const user = process.getuid?.() ?? found.uid;
        if (found.uid !== user) {
          throw new Error(`${this.directory} belongs to user ${found.uid}, not to ours, ${user}`);
        }
        this.#isTrusted = true;
        return true;
      }
    };
  }
});

// src/stores/file/sweep.ts
import { lstat as lstat2, opendir, readdir as readdir2, rmdir as rmdir2, unlink } from "node:fs/promises";
import { join as join6 } from "node:path";
function sweepHourly(directory) {
  const now4 = clock.monotonic();
  if (now4 < (nextSweeps.get(directory) ?? -Infinity)) return;
  for (const [swept, due] of nextSweeps) if (due <= now4) nextSweeps.delete(swept);
  nextSweeps.set(directory, now4 + hour * (1 + Math.random() / 4));
  outsideCallers(() => sweep(directory).catch(() => {
  }));
}
async function sweep(directory) {
  const names3 = await listDirectories(directory);
  const start3 = Math.floor(Math.random() * names3.length);
  for (let index = 0; index < names3.length; index++) {
    if (index % batchSize === batchSize - 1) await idlePause(batchPause);
    const name = names3[(start3 + index) % names3.length] ?? "";
    await removeIfUnused(join6(directory, name)).catch(() => {
    });
  }
}
async function listDirectories(directory) {
  const names3 = [];
  for await (const entry of await opendir(directory, { bufferSize: 256 })) {
    if (entry.isDirectory() && isDirectoryName(entry.name)) names3.push(entry.name);
  }
  return names3;
}
async function removeIfUnused(path) {
  const entries = await readdir2(path, { withFileTypes: true });
  const isExtra = (entry) => entry.isFile() && isAuxiliary(entry.name);
  const extras = entries.filter(isExtra).map(({ name }) => name);
  const [file, ...others] = entries.filter((entry) => !isExtra(entry));
  if (others.length > 0) return;
  if (file) {
    const state = file.isFile() ? parseState(file.name) : void 0;
    if (!state) return;
    if (lastUse(state) > wallTime() - day2) return removeLeftovers(path, extras, state);
    await unlink(join6(path, file.name));
  } else if (!await isAbandoned(path)) {
    return;
  }
  await removeFiles(path, extras);
  await rmdir2(path);
}
async function removeLeftovers(path, files5, state) {
  const oldest = wallTime() - hour;
  for (const file of files5) {
    const isLeftover = isWakeFile(file) ? (await lstat2(join6(path, file))).mtimeMs < oldest : isOutdated(file, state);
    if (isLeftover) await removeFiles(path, [file]);
  }
}
function lastUse({ end, fence }) {
  return Math.max(end, fence / 1e3);
}
async function isAbandoned(path) {
  const { mode, mtimeMs } = await lstat2(path);
  return (mode & 511) === 448 && mtimeMs <= wallTime() - day2;
}
var hour, day2, batchSize, batchPause, nextSweeps;
var init_sweep = __esm({
  "src/stores/file/sweep.ts"() {
    "use strict";
    init_clock();
    init_context();
    init_missing();
    init_record();
    init_state();
    init_state_directory();
    init_wake_files();
    hour = 36e5;
    day2 = 24 * hour;
    batchSize = 64;
    batchPause = 100;
    nextSweeps = /* @__PURE__ */ new Map();
  }
});

// src/stores/file/index.ts
var file_exports = {};
__export(file_exports, {
  FileStore: () => FileStore
});
async function change(path, { state, wakeFiles }, lock, fence) {
  const generation = state.generation + 1;
  const token = await writeLock(path, generation, lock);
  if (token === void 0) return false;
  const ends = Array.from(lock.holders.values(), ({ end: end2 }) => end2);
  const end = ends.length > 0 ? Math.max(...ends) : wallTime();
  const isChanged = await swap(path, state, { generation, fence, end, token });
  await Promise.all([
    removeFiles(path, [isChanged ? state.token : token].filter(isRecord)),
    isChanged && wakeProcesses(path, wakeFiles, lock.calls)
  ]);
  return isChanged;
}
var FileStore;
var init_file = __esm({
  "src/stores/file/index.ts"() {
    "use strict";
    init_shown();
    init_cas_locks();
    init_queued_lock();
    init_options();
    init_requests();
    init_missing();
    init_record();
    init_state();
    init_state_directory();
    init_sweep();
    init_wake_files();
    FileStore = class {
      ttl;
      timeout;
      /** Keeps the time at which a lease expires, in milliseconds since the epoch, an exact number. */
      maxTtl = 2 ** 52;
      #states;
      /** The start of the names of this store's wake files. */
      #mailbox = newId().slice(0, 8);
      #locks;
      /** @throws TypeError or RangeError for an invalid path or invalid options. */
      constructor(directory, options3) {
        if (typeof directory !== "string" || directory === "") {
          throw new TypeError(
            `FileStore needs the path of a directory, not ${directory === "" ? "an empty one" : shown(directory)}`
          );
        }
        const { ttl, timeout } = readOptions("FileStore", options3, { maxTtl: this.maxTtl });
        this.ttl = ttl;
        this.timeout = timeout;
        this.#states = new States(directory);
        const find = (name) => this.#find(name);
        this.#locks = new CasLocks(timeout, find, () => this.#mailbox);
      }
      acquire(name, token, ttl, patience) {
        return this.acquireShared(name, token, ttl, 1, patience);
      }
      async acquireShared(name, token, ttl, limit, patience) {
        checkRequest("acquire", token, ttl);
        if (!/^[\w-]*$/.test(token))
          throw new TypeError("A token must consist of letters, digits, _ and -");
        const attempt2 = await this.#locks.acquire(name, token, ttl, limit, patience);
        if (attempt2.granted) sweepHourly(this.#states.directory);
        return attempt2;
      }
      extend(name, token, ttl) {
        return this.#locks.extend(name, token, ttl);
      }
      release(name, token, heir) {
        return this.#locks.release(name, token, heir);
      }
      async watch(name, wake) {
        if (!await this.#states.read(name)) await this.#states.create(name);
        const wakeFile = new WakeFile(this.#states.pathOf(name), this.#mailbox, wake);
        await wakeFile.open();
        return { [Symbol.asyncDispose]: () => wakeFile.close() };
      }
      async #find(name) {
        const path = this.#states.pathOf(name);
        const listing = await this.#states.read(name);
        if (!listing) {
          const create = () => this.#states.create(name).then(() => false);
          return { lock: new QueuedLock(), now: wallTime(), fence: 0, swap: create };
        }
        const lock = await readLock(path, listing.state);
        if (!lock) return this.#find(name);
        const { fence } = listing.state;
        return { lock, now: wallTime(), fence, swap: (fence2) => change(path, listing, lock, fence2) };
      }
    };
  }
});

// src/stores/shared/cork.ts
function corkForNow(stream) {
  if (stream.writableCorked === 0) nextTick(() => stream.uncork());
  else if (stream.writableLength < packetSize) return;
  else stream.uncork();
  stream.cork();
}
var packetSize;
var init_cork = __esm({
  "src/stores/shared/cork.ts"() {
    "use strict";
    init_next_tick();
    packetSize = 4096;
  }
});

// src/stores/memcache/items.ts
function lifetimeOf(ttl) {
  return Math.ceil(ttl / 1e3) + 2;
}
function checkServers({ options: options3 }) {
  if (typeof options3?.server === "string") return true;
  const servers = serversOf(options3?.server);
  if (servers.some((server2) => server2 !== servers[0])) {
    throw new TypeError(
      `MemcacheStore needs a client of one server, not ${servers.length}: a QuorumStore takes a store for each`
    );
  }
  return servers.length > 0;
}
function serversOf(server2) {
  if (typeof server2 === "string") return [server2];
  const { server: single, servers } = Object(server2);
  if (single) return serversOf(single);
  return Array.isArray(servers) ? servers.flatMap(serversOf) : [];
}
var expired, maxRounds, refusals, Items;
var init_items = __esm({
  "src/stores/memcache/items.ts"() {
    "use strict";
    init_cork();
    init_replies();
    expired = -1;
    maxRounds = 10;
    refusals = { add: ["NOT_STORED"], append: ["NOT_STORED"], cas: ["EXISTS", "NOT_FOUND"] };
    Items = class {
      #client;
      constructor(client) {
        this.#client = client;
      }
      /** Resolves to the items that exist, by key. */
      async get(...keys) {
        const items = await this.#send(`gets ${keys.join(" ")}`);
        const found = Object.keys(items);
        if (Array.isArray(items) || !found.every((key) => keys.includes(key))) throw unexpected(items);
        for (const key of found) {
          const casUniq = String(items[key]?.casUniq);
          if (!/^[1-9]\d*$/.test(casUniq)) {
            throw new Error(`Memcached gave the cas number ${casUniq}; does the server run with -C?`);
          }
        }
        return items;
      }
      /**
       * Writes an item if it has not changed since it was `seen`, or does not exist if `seen` is undefined. Resolves to
       * false otherwise, even if this process itself has changed the item, for example by a renewal.
       *
       * @param lifetime in seconds; see `expired`.
       */
      put(key, value, lifetime2, seen) {
        if (!seen) return this.#store("add", key, value, lifetime2);
        return this.#store("cas", key, value, lifetime2, ` ${seen.casUniq}`);
      }
      /** Appends text to an item, even if it has changed, and keeps its lifetime. Resolves to false if there is none. */
      append(key, text) {
        return this.#store("append", key, text, 0);
      }
      async #store(command, key, value, lifetime2, unique = "") {
        let word;
        try {
          const size = Buffer.byteLength(value);
          const text = `${command} ${key} 0 ${lifetime2} ${size}${unique}\r
${value}`;
          [word] = await this.#send(text);
        } catch (error) {
          [word] = error.cmdTokens ?? [];
          if (!refusals[command].includes(String(word))) throw error;
          return false;
        }
        if (word !== "STORED") throw unexpected(word);
        return true;
      }
      /** Commands of the same tick leave in shared packets. The client itself would send each in a packet of its own. */
      #send(command) {
        return this.#client.xsend((connection) => {
          if (!connection) throw new Error("not connected");
          corkForNow(connection);
          connection.write(`${command}\r
`);
        });
      }
    };
  }
});

// src/stores/memcache/keys.ts
function lockKey(prefix, name) {
  const key = prefix + name;
  const plain3 = /^[!-~]+$/.test(key) && key.length <= maxKeyLength && !inherited.has(key);
  if (plain3 && !/^[0-9a-f]{64}$/.test(name)) return key;
  return prefix + sha256(name);
}
function queueKey(prefix, lock) {
  const name = lock.slice(prefix.length);
  const isShort = lock.length + 2 <= maxKeyLength;
  return `${prefix}\xB6${isShort ? name : sha256(name).slice(2)}`;
}
var maxKeyLength, prefixes2, inherited;
var init_keys2 = __esm({
  "src/stores/memcache/keys.ts"() {
    "use strict";
    init_sha256();
    maxKeyLength = 250;
    prefixes2 = {
      allowed: /^[!-~]{0,186}$/,
      rule: "be at most 186 printable ASCII characters without spaces"
    };
    inherited = new Set(Object.getOwnPropertyNames(Object.prototype));
  }
});

// src/stores/memcache/snapshot.ts
function idOf2(token) {
  return token.slice(0, 12);
}
function reservationFor2(id) {
  return `>${id}`;
}
function readSnapshot(lock, queue) {
  const value = String(lock?.value ?? "");
  const holder = idOf2(value.replace(">", ""));
  const ids = queue ? String(queue.value).split(" ") : [];
  const place = ids.lastIndexOf(holder);
  const isListed = holder !== "" && place >= 0;
  const isOutsider = !isListed && queue !== void 0 && /^[^>]/.test(value);
  const isOpen2 = !lock && ids[0] === openMark;
  const isSilent = isOutsider && ids[0] !== openMark && ids[0] !== aliveMark;
  const hasLeft = !isListed && value === reservationFor2(holder);
  const mark = isOpen2 ? openMark : aliveMark;
  const head = lock && !hasLeft ? holder : mark;
  const waiting = ids.slice(Math.max(place, 0) + 1);
  return { lock, queue, holder, isListed, head, isOpen: isOpen2, isOutsider, isSilent, waiting };
}
var openMark, aliveMark;
var init_snapshot = __esm({
  "src/stores/memcache/snapshot.ts"() {
    "use strict";
    openMark = "-";
    aliveMark = "";
  }
});

// src/stores/memcache/queues.ts
var queueLife, shareOfRenewals, openInterval, openAfterOutsider, shareIfOpen, shareOutOfTurn, maxAwaited, Queues;
var init_queues = __esm({
  "src/stores/memcache/queues.ts"() {
    "use strict";
    init_items();
    init_keys2();
    init_snapshot();
    queueLife = 30;
    shareOfRenewals = 1 / 20;
    openInterval = 24;
    openAfterOutsider = 8;
    shareIfOpen = 1 / 6;
    shareOutOfTurn = 1 / 16;
    maxAwaited = 1e3;
    Queues = class {
      #items;
      #prefix;
      /**
       * The locks for which others were waiting when this process last looked. The number counts hand-overs since an
       * outsider held the lock.
       */
      #awaited = /* @__PURE__ */ new Map();
      constructor(items, prefix) {
        this.#items = items;
        this.#prefix = prefix;
      }
      async read(name) {
        const [lock, queue] = this.#keys(name);
        const items = await this.#items.get(queue, lock);
        return readSnapshot(items[lock], items[queue]);
      }
      /** Whether others were waiting for the lock when this process last looked. */
      isAwaited(name) {
        return this.#awaited.has(name);
      }
      /** Decides whether a waiting token may take a lock that is free although others wait. */
      mayTake(id, { waiting, isOpen: isOpen2 }) {
        const isNext = waiting.length === 0 || waiting[0] === id;
        if (!isNext && !waiting.includes(id)) return false;
        return Math.random() < (isOpen2 ? shareIfOpen : 1) * (isNext ? 1 : shareOutOfTurn);
      }
      /**
       * Resolves to the token's place, at the end of the queue unless it has one already. It is empty if the server does
       * not store the queue, and undefined if the queue has changed since it was read.
       */
      async join(name, id, seen) {
        const { queue, head, isOutsider, isSilent, waiting } = seen;
        this.#note(name, isOutsider ? 0 : this.#awaited.get(name) ?? openAfterOutsider);
        const placeFor = queueLife * 1e3;
        const ahead2 = waiting.indexOf(id);
        if (ahead2 >= 0) {
          if (isSilent) await this.#write(name, aliveMark, waiting, queue);
          else if (ahead2 === 0 && Math.random() < shareOfRenewals) {
            await this.#write(name, head, waiting, queue);
          }
          return { placeFor, ahead: ahead2 };
        }
        let isWritten = await this.#write(name, head, [...waiting, id], queue);
        if (isWritten === false) {
          const [, key] = this.#keys(name);
          isWritten = await this.#items.append(key, ` ${id}`).catch(() => void 0);
        }
        if (isWritten === false) return void 0;
        return isWritten ? { placeFor, ahead: waiting.length } : {};
      }
      /** Removes a token from the queue. Resolves to false if the queue has changed since it was read. */
      async leave(name, id, { queue, head, waiting }) {
        this.#note(name, void 0);
        if (!waiting.includes(id)) return true;
        const others = waiting.filter((other) => other !== id);
        return await this.#write(name, head, others, queue) !== false;
      }
      /**
       * Reserves the lock for the heir or for the first in the queue, or leaves it free. Resolves to false if the lock has
       * changed since it was read.
       */
      async handOver(name, seen, heir = "") {
        const { lock, queue, waiting, isSilent } = seen;
        const key = lockKey(this.#prefix, name);
        const free2 = () => this.#items.put(key, String(lock?.value), expired, lock);
        const [first] = waiting;
        const handOvers = (this.#awaited.get(name) ?? openAfterOutsider) + 1;
        const isOpen2 = handOvers <= openAfterOutsider || handOvers % openInterval === 0;
        this.#note(name, first ? handOvers : void 0);
        if (!queue || first && isSilent) return free2();
        if (!first || isOpen2) {
          const [isFree] = await Promise.all([free2(), this.#write(name, openMark, waiting, queue)]);
          return isFree;
        }
        const next = heir ? idOf2(heir) : first;
        if (!await this.#items.put(key, reservationFor2(next), lifetimeOf(0), lock)) return false;
        await this.#advance(name, next, seen).catch(() => {
        });
        return true;
      }
      /**
       * Moves the token for which the lock has just been reserved to the head of the queue, so that it gets one reservation
       * only. The token may be leaving the queue at this moment, and only one of the two writes succeeds. If the token's
       * write fails, it reads again, finds the reservation, and passes the lock on. If ours fails, we do that.
       */
      async #advance(name, next, before) {
        const hadPlace = before.waiting.includes(next);
        let seen = before;
        for (let round = 0; round < maxRounds; round++) {
          const others = seen.waiting.filter((other) => other !== next);
          if (await this.#write(name, next, others, seen.queue, queueLife) !== false) return;
          seen = await this.read(name);
          if (seen.lock?.value !== reservationFor2(next)) return;
          if (hadPlace && !seen.isListed) {
            await this.handOver(name, seen);
            return;
          }
        }
      }
      /** Resolves to false if the queue has changed since it was read, and to undefined if the server does not store it. */
      async #write(name, head, waiting, seen, life = waiting.length > 0 ? queueLife : expired) {
        const [, key] = this.#keys(name);
        const ids = [head, ...waiting].join(" ");
        return this.#items.put(key, ids, life, seen).catch(() => void 0);
      }
      #keys(name) {
        const lock = lockKey(this.#prefix, name);
        return [lock, queueKey(this.#prefix, lock)];
      }
      /** @param handOvers undefined: nobody else waits. */
      #note(name, handOvers) {
        if (handOvers === void 0) this.#awaited.delete(name);
        else if (this.#awaited.size < maxAwaited) this.#awaited.set(name, handOvers);
        else this.#awaited.clear();
      }
    };
  }
});

// src/stores/memcache/index.ts
var memcache_exports = {};
__export(memcache_exports, {
  MemcacheStore: () => MemcacheStore
});
function unsettled() {
  throw new Error("Memcached reported a change at every compare-and-swap");
}
var maxSeconds, retryIfFree, MemcacheStore;
var init_memcache = __esm({
  "src/stores/memcache/index.ts"() {
    "use strict";
    init_warnings();
    init_clients();
    init_options();
    init_requests();
    init_items();
    init_keys2();
    init_queues();
    init_snapshot();
    maxSeconds = 30 * 24 * 3600;
    retryIfFree = 5;
    MemcacheStore = class {
      ttl;
      timeout;
      maxTtl = (maxSeconds - 2) * 1e3;
      #client;
      #items;
      #prefix;
      #queues;
      /**
       * @throws TypeError or RangeError for another client, for one with several servers, or for invalid
       * options.
       */
      constructor(client, options3) {
        checkClient("memcache-client", client);
        if (!checkServers(client)) {
          warn(
            "MemcacheStore cannot see how many servers its client uses: with several, two processes may hold the same lock",
            "DLOCK_SERVERS_UNKNOWN"
          );
        }
        const limits = { maxTtl: this.maxTtl, prefix: prefixes2 };
        const { prefix, ttl, timeout } = readOptions("MemcacheStore", options3, limits);
        this.ttl = ttl;
        this.timeout = timeout;
        this.#prefix = prefix;
        this.#client = client;
        this.#items = new Items(client);
        this.#queues = new Queues(this.#items, prefix);
      }
      async acquire(name, token, ttl, patience = 0) {
        checkMarkedRequest("acquire", token, ttl);
        checkServers(this.#client);
        const key = lockKey(this.#prefix, name);
        const take = (seen) => this.#items.put(key, token, lifetimeOf(ttl), seen);
        const id = idOf2(token);
        const isAwaited2 = patience > 0 && this.#queues.isAwaited(name);
        if (!isAwaited2 && await take()) return { granted: true };
        let refusal3;
        for (let round = 0; round < maxRounds; round++) {
          const seen = await this.#queues.read(name);
          const { lock } = seen;
          if (lock?.value === token) return { granted: true };
          const mayTake = lock ? lock.value === reservationFor2(id) : !isAwaited2 || this.#queues.mayTake(id, seen);
          if (mayTake) {
            if (await take(lock)) return { granted: true };
            continue;
          }
          const retryAfter2 = lock ? void 0 : retryIfFree;
          refusal3 = { granted: false, holder: seen.holder.slice(0, 8), retryAfter: retryAfter2 };
          if (patience === 0) return refusal3;
          const place = await this.#queues.join(name, id, seen);
          if (place) return { ...refusal3, ...place };
        }
        return refusal3 ?? unsettled();
      }
      async extend(name, token, ttl) {
        checkMarkedRequest("extend", token, ttl);
        const key = lockKey(this.#prefix, name);
        for (let round = 0; round < maxRounds; round++) {
          const { [key]: lock } = await this.#items.get(key);
          if (lock?.value !== token) return false;
          if (await this.#items.put(key, token, lifetimeOf(ttl), lock)) return true;
        }
        return unsettled();
      }
      async release(name, token, heir = "") {
        checkMarkedRequest("release", token, 0);
        const id = idOf2(token);
        for (let round = 0; round < maxRounds; round++) {
          const seen = await this.#queues.read(name);
          const isOurs2 = seen.lock?.value === token;
          const isDone = isOurs2 || seen.lock?.value === reservationFor2(id) ? await this.#queues.handOver(name, seen, heir) : await this.#queues.leave(name, id, seen);
          if (isDone) return isOurs2;
        }
        return unsettled();
      }
    };
  }
});

// src/stores/mongodb/collection.ts
function checkCollection(given2) {
  const has = (method) => typeof Object(given2)[method] === "function";
  const methods = ["findOneAndUpdate", "updateOne", "replaceOne", "watch"];
  if (typeof given2 === "object" && methods.every(has)) return;
  throw new TypeError(
    `MongoStore needs a collection of mongodb, not ${shownWithRemedy(given2, has)}`
  );
}
function shownWithRemedy(given2, has) {
  if (has("findOneAndUpdate")) return "a model of mongoose: pass its .collection";
  if (has("collection")) return "a database: pass its .collection('dlock_locks')";
  if (has("db")) return "a client: pass its .db().collection('dlock_locks')";
  return clientShown(given2);
}
var init_collection = __esm({
  "src/stores/mongodb/collection.ts"() {
    "use strict";
    init_clients();
  }
});

// src/stores/mongodb/document.ts
import { isDeepStrictEqual } from "node:util";
function takeIfFree(token, ttl, isWatched) {
  const isFree = { $and: [{ $lte: ["$ends", "$$NOW"] }, { $lte: ["$queue", []] }] };
  const micros = { $multiply: [{ $toLong: "$$NOW" }, 1e3] };
  const taken = {
    _id: "$_id",
    fence: { $max: [{ $add: ["$fence", 1] }, micros] },
    ...heldFor(token, ttl),
    queue: "$queue"
  };
  const watched = { $mergeObjects: ["$$ROOT", { queue: { $ifNull: ["$queue", []] } }] };
  return [{ $replaceWith: { $cond: [isFree, taken, isWatched ? watched : "$$ROOT"] } }];
}
function heldFor(token, ttl) {
  return { token: { $literal: token }, ends: { $add: ["$$NOW", ttl] } };
}
function unchanged(found) {
  return { fence: null, token: null, holders: null, queue: null, ...found };
}
function placeUpdate(found, next) {
  const { queue: before = [], ...held2 } = found;
  const { queue: after = [], calls = [], ...heldNext } = next;
  if (calls.length > 0 || after.length < before.length) return void 0;
  const [place, another] = after.filter((each, index) => !isDeepStrictEqual(each, before[index]));
  if (!place || another || !isDeepStrictEqual(held2, heldNext)) return void 0;
  const { token } = place;
  const { queue: _, ...sameHolders } = unchanged(found);
  const filter = { ...sameHolders, ...before[0] && { "queue.0.token": before[0].token } };
  if (after.length > before.length) {
    return [{ ...filter, "queue.token": { $ne: token } }, { $push: { queue: place } }];
  }
  if (!before.some((each) => each.token === token)) return void 0;
  const own2 = { arrayFilters: [{ "own.token": token }] };
  return [{ ...filter, "queue.token": token }, { $set: { "queue.$[own]": place } }, own2];
}
function lockIn({ token, fence, ends, holders, queue = [] }) {
  const alone = token ? [{ token, fence, isAlone: true, end: ends.getTime() }] : [];
  return new QueuedLock(pairsOf2(holders ?? alone), pairsOf2(queue));
}
function pairsOf2(entries) {
  return entries.map(({ token, ...rest }) => [token, rest]);
}
function documentOf(_id, { holders, queue, calls }, fence, now4) {
  const all2 = Array.from(holders, toEntry);
  const [only] = all2;
  const isExclusive = all2.length === 1 && only?.isAlone && only.fence !== void 0;
  return {
    _id,
    fence,
    ends: new Date(Math.max(now4, ...all2.map(({ end }) => end))),
    ...isExclusive ? { token: only.token } : { holders: all2 },
    ...holders.size + queue.size > 0 && { queue: Array.from(queue, toEntry) },
    calls
  };
}
function toEntry([token, rest]) {
  return { token, ...rest };
}
var ensure, ensureWatched, free;
var init_document = __esm({
  "src/stores/mongodb/document.ts"() {
    "use strict";
    init_queued_lock();
    ensure = [{ $set: { ends: { $ifNull: ["$ends", "$$NOW"] } } }];
    ensureWatched = [...ensure, { $set: { queue: { $ifNull: ["$queue", []] } } }];
    free = { $unset: { token: "" }, $currentDate: { ends: true } };
  }
});

// src/stores/mongodb/requests.ts
function isFound(result) {
  const { matchedCount } = Object(result);
  if (matchedCount !== 0 && matchedCount !== 1) throw unexpected(matchedCount);
  return matchedCount === 1;
}
var plainValues, reading, writing, watching, returnLock, duplicateKey, Requests;
var init_requests2 = __esm({
  "src/stores/mongodb/requests.ts"() {
    "use strict";
    init_abort_after();
    init_replies();
    plainValues = { promoteValues: true, promoteLongs: true, useBigInt64: false, raw: false };
    reading = { ...plainValues, readPreference: "primary" };
    writing = { ...reading, ignoreUndefined: true, writeConcern: { w: "majority" } };
    watching = { ...reading, readConcern: { level: "majority" } };
    returnLock = {
      upsert: true,
      returnDocument: "after",
      projection: { now: "$$NOW", fence: 1, ends: 1, token: 1, holders: 1, queue: 1 }
    };
    duplicateKey = 11e3;
    Requests = class {
      #collection;
      #timeout;
      #isSharded;
      constructor(collection, timeout) {
        this.#collection = collection;
        this.#timeout = timeout;
      }
      /** See `LockStore.obstacle`. mongoose buffers requests until its connection is open. */
      get obstacle() {
        const { conn } = this.#collection;
        if (!conn || conn.readyState === 1) return void 0;
        return "this connection of mongoose is not open: connect it, or take the collection from the connection that you use";
      }
      get #database() {
        const { db, s, conn } = this.#collection;
        return db ?? s?.db ?? conn?.db;
      }
      /** Updates the document of a lock, or creates it, and resolves to the result. `update` must be idempotent. */
      async upsert(_id, update) {
        const ask = () => this.#write(
          (options3) => this.#collection.findOneAndUpdate({ _id }, update, { ...options3, ...returnLock })
        );
        let lock = await ask().catch((error) => {
          if (Object(error).code === duplicateKey) return ask();
          throw error;
        });
        if ("lastErrorObject" in Object(lock)) {
          throw new Error("MongoStore needs version 6 or later of mongodb, or 8 or later of mongoose");
        }
        if (!("now" in Object(lock))) lock = await ask();
        if (!(Object(lock).now instanceof Date)) throw unexpected(lock);
        return lock;
      }
      /** Resolves to whether a document has matched the filter. */
      async update(filter, change3, more) {
        const send2 = (options3) => this.#collection.updateOne(filter, change3, { ...options3, ...more });
        return isFound(await this.#write(send2));
      }
      /** Resolves to whether a document has matched the filter. */
      async replace(filter, next) {
        const send2 = (options3) => this.#collection.replaceOne(filter, next, options3);
        return isFound(await this.#write(send2));
      }
      /** Updates in a transaction of the application, which has its own write concern and time limit. */
      updateIn(session, filter, change3) {
        return this.#collection.updateOne(filter, change3, { ...plainValues, session });
      }
      watch(pipeline) {
        return this.#collection.watch(pipeline, watching);
      }
      /** Whether the server is a mongos. Undefined if the collection does not tell its database. */
      async isSharded() {
        this.#isSharded ??= await abortAfter(this.#timeout, async (signal) => {
          const hello = await this.#database?.command({ hello: 1 }, { ...reading, signal });
          return hello && hello.msg === "isdbgrid";
        });
        return this.#isSharded;
      }
      /** `maxTimeMS` ends the server's wait for a majority. The signal ends the client's wait for a connection or an answer. */
      #write(send2) {
        const maxTimeMS = Math.min(Math.ceil(this.#timeout), 2 ** 31 - 1);
        return abortAfter(
          this.#timeout,
          (signal) => this.#connected(() => {
            signal.throwIfAborted();
            return send2({ ...writing, maxTimeMS, signal });
          })
        );
      }
      /**
       * A client connects at its first request. If no server is up then, all later requests fail with a closed topology,
       * until `connect()` is called. A request also fails like that if the application closes the client meanwhile, but the
       * next one gets another error. So only a second failure leads to `connect()`, and a closed client stays closed.
       */
      async #connected(send2) {
        for (let failures = 0; failures < 2; failures++) {
          try {
            return await send2();
          } catch (error) {
            if (Object(error).name !== "MongoTopologyClosedError") throw error;
          }
        }
        await this.#database?.client.connect();
        return send2();
      }
    };
  }
});

// src/stores/mongodb/stream.ts
import { randomBytes as randomBytes3 } from "node:crypto";
var newPauses, WakeUpStream;
var init_stream2 = __esm({
  "src/stores/mongodb/stream.ts"() {
    "use strict";
    init_clock();
    init_context();
    init_pauses();
    init_time_limit();
    init_watchers();
    newPauses = () => growingPauses(1e3, 6e4);
    WakeUpStream = class {
      #open;
      #timeout;
      #name = randomBytes3(12).toString("hex");
      /** By the id of the lock's document. */
      #watchers = new Watchers();
      #stream;
      #opened;
      #isOpen = false;
      #pauses = newPauses();
      /** The present pause before the stream is opened again. */
      #pause;
      constructor(open, timeout) {
        this.#open = open;
        this.#timeout = timeout;
      }
      /** The address at which other processes can wake this one; empty while the stream is not open. */
      get mailbox() {
        return this.#isOpen ? this.#name : "";
      }
      isWatched(id) {
        return this.#watchers.has(id);
      }
      watch(id, wake) {
        const opened = () => within(this.#timeout, "not watching", this.#ensureOpen(), "idle");
        return this.#watchers.watch(id, wake, opened, () => {
          if (this.#watchers.isEmpty) this.#stop();
        });
      }
      /** Rejects on a server outside of a replica set, which has no change streams. */
      #ensureOpen() {
        if (this.#opened) return this.#opened;
        const opened = outsideCallers(() => this.#start());
        this.#opened = opened;
        opened.catch(() => {
          if (this.#opened === opened) void this.#reopen();
        });
        return opened;
      }
      async #start() {
        const mine = { "fullDocument.calls": { $elemMatch: { mailbox: { $in: [this.#name, null] } } } };
        const stream = this.#open([
          // Only replacements carry wake-ups. Their events have the whole document, with the tokens of other processes.
          { $match: { operationType: "replace", ...mine } },
          { $project: { documentKey: 1, "fullDocument._id": 1, "fullDocument.calls": 1 } }
        ]);
        this.#stream = stream;
        const opened = new Promise((resolve2) => stream.once?.("resumeTokenChanged", resolve2));
        const first = stream.tryNext();
        await Promise.race([opened, first]);
        if (this.#stream === stream) {
          this.#isOpen = true;
          this.#pauses = newPauses();
        }
        void this.#listen(stream, first);
      }
      /** Reads the stream until it fails. After a failover, the client resumes the stream by itself. */
      async #listen(stream, first) {
        try {
          this.#hear(await first);
          for (; ; ) this.#hear(await stream.next());
        } catch {
          if (this.#stream === stream) await this.#reopen();
        }
      }
      /** Opens a new stream after a pause, if there are still watchers. Until that succeeds, their processes poll. */
      async #reopen() {
        this.#stop();
        const pause3 = idlePause(this.#pauses.next().value);
        this.#pause = pause3;
        await pause3;
        if (this.#pause !== pause3 || this.#watchers.isEmpty) return;
        await this.#ensureOpen().catch(() => {
        });
        this.#watchers.wakeAll();
      }
      #stop() {
        this.#stream?.close().catch(() => {
        });
        this.#stream = void 0;
        this.#opened = void 0;
        this.#isOpen = false;
      }
      #hear(event) {
        const { fullDocument } = Object(event);
        for (const { mailbox, after } of fullDocument?.calls ?? []) {
          if (mailbox !== void 0 && mailbox !== this.#name) continue;
          this.#watchers.wake(fullDocument?._id ?? "", { after });
        }
      }
    };
  }
});

// src/stores/mongodb/index.ts
var mongodb_exports = {};
__export(mongodb_exports, {
  MongoStore: () => MongoStore,
  indexes: () => indexes
});
function indexes() {
  return [{ key: { ends: 1 }, name: "dlock_unused", expireAfterSeconds: 24 * 3600 }];
}
function heldBy(name, token) {
  return { _id: readableId(name), token, $expr: { $gt: ["$ends", "$$NOW"] } };
}
var MongoStore;
var init_mongodb = __esm({
  "src/stores/mongodb/index.ts"() {
    "use strict";
    init_cas_locks();
    init_options();
    init_readable_id();
    init_requests();
    init_collection();
    init_document();
    init_requests2();
    init_stream2();
    MongoStore = class {
      ttl;
      timeout;
      /** Keeps the expiry within the range of a date. */
      maxTtl = 2 ** 52;
      #requests;
      #wakeUps;
      #locks;
      /** @throws TypeError or RangeError if `collection` is not a collection, or for invalid options. */
      constructor(collection, options3) {
        const { ttl, timeout } = readOptions("MongoStore", options3, { maxTtl: this.maxTtl });
        checkCollection(collection);
        this.ttl = ttl;
        this.timeout = timeout;
        this.#requests = new Requests(collection, timeout);
        this.#wakeUps = new WakeUpStream((pipeline) => this.#requests.watch(pipeline), timeout);
        this.#locks = new CasLocks(timeout, this.#find.bind(this), () => this.#wakeUps.mailbox);
      }
      /** Why requests get no answer, if a connection of mongoose is not open. */
      get obstacle() {
        return this.#requests.obstacle;
      }
      acquire(name, token, ttl, patience) {
        return this.#locks.acquire(name, token, ttl, 1, patience);
      }
      acquireShared(name, token, ttl, limit, patience) {
        return this.#locks.acquire(name, token, ttl, limit, patience);
      }
      async extend(name, token, ttl) {
        checkRequest("extend", token, ttl);
        const change3 = [{ $set: heldFor(token, Math.ceil(ttl)) }];
        const isExtended = await this.#requests.update(heldBy(name, token), change3);
        return isExtended || this.#locks.extend(name, token, ttl);
      }
      async release(name, token, heir) {
        checkRequest("release", token, 0);
        const withoutQueue = { ...heldBy(name, token), queue: null };
        const isFreed = heir === void 0 && await this.#requests.update(withoutQueue, free);
        return isFreed || this.#locks.release(name, token, heir);
      }
      async record(query, name, token, heir, ttl) {
        const change3 = [{ $set: heldFor(heir, Math.ceil(ttl)) }];
        return isFound(await query("updateOne", [heldBy(name, token), change3]));
      }
      /**
       * Returns the transaction of a session, for `run.recordIn` in the body of `once`:
       *
       * ```ts
       * await run.recordIn(store.transactionOf(session));
       * ```
       */
      transactionOf(session) {
        return (_, [filter, change3]) => this.#requests.updateIn(session, filter, change3);
      }
      async watch(name, wake) {
        if (await this.#requests.isSharded()) throw new Error("behind mongos, waiting processes poll");
        const watch3 = await this.#wakeUps.watch(readableId(name), wake);
        try {
          await this.#requests.upsert(readableId(name), ensureWatched);
          return watch3;
        } catch (error) {
          await watch3[Symbol.asyncDispose]();
          throw error;
        }
      }
      /** Reads a lock. If it is free, the same request gives it to an exclusive attempt. */
      async #find(name, first) {
        const id = readableId(name);
        const isWatched = this.#wakeUps.isWatched(id);
        const read3 = isWatched ? ensureWatched : ensure;
        const update = first?.limit === 1 ? takeIfFree(first.token, first.ttl, isWatched) : read3;
        const { now: now4, ...found } = await this.#requests.upsert(id, update);
        const { _id, fence = 0 } = found;
        const lock = lockIn(found);
        const swap2 = (fence2) => {
          const next = documentOf(_id, lock, fence2, now4.getTime());
          const ofPlace = placeUpdate(found, next);
          if (ofPlace) return this.#requests.update(...ofPlace);
          return this.#requests.replace(unchanged(found), next);
        };
        return { lock, now: now4.getTime(), fence, swap: swap2 };
      }
    };
  }
});

// src/stores/shared/sql/rows.ts
function rowsOf(answer) {
  const rows = Array.isArray(answer) ? answer : Object(answer).rows;
  if (!Array.isArray(rows)) {
    const must = "it must resolve to the rows, or to an object with `rows`";
    throw new TypeError(`the query returned no rows but ${shown(answer)}: ${must}`);
  }
  const [first] = rows;
  if (rows.length !== 2 || !Array.isArray(first)) return rows;
  return first.length === 0 || typeof first[0] === "object" ? first : rows;
}
function columnOf(answer) {
  return rowsOf(answer).map((row) => Object.values(Object(row))[0]);
}
var init_rows = __esm({
  "src/stores/shared/sql/rows.ts"() {
    "use strict";
    init_shown();
  }
});

// src/stores/shared/sweep.ts
var interval, batch, batchPause2, Sweep;
var init_sweep2 = __esm({
  "src/stores/shared/sweep.ts"() {
    "use strict";
    init_clock();
    init_context();
    interval = 36e5;
    batch = 1e3;
    batchPause2 = 100;
    Sweep = class {
      #deleteBatch;
      /** When the next sweep may start, by the monotonic clock. */
      #nextAt = -Infinity;
      #running = Promise.resolve();
      /** @param deleteBatch deletes one batch, and resolves to whether there may be more. */
      constructor(deleteBatch) {
        this.#deleteBatch = deleteBatch;
      }
      /** Starts a sweep, at most once an hour. If it fails, the next one makes up for it. */
      begin() {
        if (clock.monotonic() < this.#nextAt) return;
        this.#nextAt = clock.monotonic() + interval;
        this.#running = outsideCallers(() => this.#deleteAll()).catch(() => {
        });
      }
      async #deleteAll() {
        while (await this.#deleteBatch()) await idlePause(batchPause2);
      }
      /** Resolves once the current sweep has ended. */
      async settled() {
        await this.#running;
      }
    };
  }
});

// src/stores/shared/sql/connections.ts
function deadAfter(timeout) {
  return Math.min(timeout + 1e3, longestTimer);
}
function unpooledExecutor(ask, isReadOnly3, pool2) {
  const remedy = `pass ${pool2} to the store instead: it then replaces such connections`;
  return {
    async query(text, values) {
      try {
        return await ask(text, values);
      } catch (error) {
        if (error instanceof Error && isReadOnly3(error)) {
          error.message += `; if this was the primary until a failover, ${remedy}`;
        }
        throw error;
      }
    },
    obstacle: () => `if the server has vanished, ${remedy}`
  };
}
function throughFunction(query, limit) {
  return async (text, values) => {
    try {
      const sent = query(text, values);
      return await (typeof sent?.timeout === "function" ? sent.timeout(limit) : sent);
    } catch (error) {
      if (error instanceof Error) {
        const reason = reasonWithout(text, error);
        if (reason !== error.message) error.message = reason;
      }
      throw error;
    }
  };
}
function reasonWithout(statement, { message, cause }) {
  if (cause !== void 0 && message.includes(statement)) return reasonOf(cause);
  const end = statement.split(/\$\d+|\?/).at(-1);
  return message.split(`${end} - `).at(-1) ?? "";
}
var init_connections = __esm({
  "src/stores/shared/sql/connections.ts"() {
    "use strict";
    init_clock();
    init_errors();
  }
});

// src/stores/mysql/statements.ts
function schema2(table = defaultTable2) {
  return `CREATE TABLE ${quoted(table)} (
  id     BINARY(32) NOT NULL PRIMARY KEY, -- SHA-256 of the name
  holder BINARY(32) NOT NULL,             -- SHA-256 of the token
  ends   BIGINT     NOT NULL,             -- microseconds since 1970, UTC; negative: released then
  fence  BIGINT     NOT NULL
) ENGINE=InnoDB`;
}
function quoted(table) {
  const must = requirements("MysqlStore");
  must(TypeError, typeof table === "string", "table", "be a string", table);
  const isName = /^[\w$]{1,64}(\.[\w$]{1,64})?$/.test(table);
  must(RangeError, isName, "table", "be of letters, digits, _ and $, with one dot at most", table);
  return table.replaceAll(/[\w$]+/g, "`$&`");
}
var defaultTable2, smallestFence, reserved, held, longestTtl, reservationTtl2, now2, endIn, isAwaited, isReserved, isOpen, released, isOurs, reservationFor3, used, aDayAgo, Statements;
var init_statements = __esm({
  "src/stores/mysql/statements.ts"() {
    "use strict";
    init_arguments();
    init_sweep2();
    defaultTable2 = "dlock_locks";
    smallestFence = 10 ** 15;
    reserved = 1;
    held = 2;
    longestTtl = 10 ** 12 - 1;
    reservationTtl2 = 500;
    now2 = `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))`;
    endIn = (ms2) => `(${now2} DIV 1000 + 1 + ${ms2}) * 1000`;
    isAwaited = `(ABS(ends) MOD 1000 = 1)`;
    isReserved = `${isAwaited} AND VALUES(fence) - ABS(ends) BETWEEN 0 AND ${reservationTtl2 * 1e3 - 1}`;
    isOpen = `ends <= ${now2} AND NOT (${isReserved})`;
    released = `-(${now2} DIV 1000 * 1000 + ${isAwaited})`;
    isOurs = `holder = UNHEX(?) AND ends > ${now2}`;
    reservationFor3 = "REVERSE(UNHEX(?))";
    used = "ABS(ends)";
    aDayAgo = `${now2} - 86400000000`;
    Statements = class {
      table;
      /** The beginning of each statement that may have to wait for a locked row: limits that time. */
      bounded;
      /**
       * @param timeout how long the server may wait for a locked row, in milliseconds. MariaDB rounds it up to seconds.
       * MySQL has no such limit for a statement, and reads it as a comment.
       */
      constructor(table, timeout) {
        const seconds = Math.ceil(timeout / 1e3);
        const limits = `innodb_lock_wait_timeout=${seconds}, lock_wait_timeout=${seconds}`;
        this.table = quoted(table);
        this.bounded = `/*M! SET STATEMENT ${limits} FOR */ `;
      }
      /** Takes a free lock. Returns the fence if the token holds the lock now, or else {@link reserved} or {@link held}. */
      acquire({ id, holder, ttl }) {
        const refusal3 = `IF(ends <= ${now2}, ${reserved}, IF(holder = VALUES(holder), fence,
      ${held} + LEAST((ends - ${now2}) DIV 1000, ${longestTtl})))`;
        const text = `${this.bounded}INSERT INTO ${this.table} (id, holder, ends, fence)
VALUES (UNHEX(?), UNHEX(?), ${endIn("?")}, LAST_INSERT_ID(GREATEST(${now2}, ${smallestFence})))
ON DUPLICATE KEY UPDATE
  fence = IF(${isOpen}, LAST_INSERT_ID(GREATEST(fence + 1, VALUES(fence))),
    IF(LAST_INSERT_ID(${refusal3}), fence, fence)),
  holder = IF(${isOpen}, VALUES(holder), holder),
  ends = IF(${isOpen}, VALUES(ends), ends)`;
        return { text, values: [id, holder, ttl] };
      }
      /**
       * Takes a lock that is free, also if it is reserved for the queue, or that is reserved for the token. For the first in
       * the queue. Returns the fence, or 0 if another token holds the lock.
       *
       * @param others whether other tokens may wait.
       */
      takeAsFirst({ id, holder, ttl }, others) {
        const text = `${this.bounded}UPDATE ${this.table} SET
  fence = LAST_INSERT_ID(GREATEST(fence + 1, ${now2}, ${smallestFence})),
  holder = UNHEX(?),
  ends = ${endIn("?")}${others ? ` + ${isAwaited}` : ""}
WHERE id = UNHEX(?) AND (ends <= ${now2} OR holder = ${reservationFor3})`;
        return { text, values: [holder, ttl, id, holder] };
      }
      /** Returns the fence, or 0 if the token does not hold the lock. */
      extend({ id, holder, ttl }) {
        const text = `${this.bounded}UPDATE ${this.table} SET
  ends = IF(LAST_INSERT_ID(fence), ${endIn("?")} + ${isAwaited}, ends)
WHERE id = UNHEX(?) AND ${isOurs}`;
        return { text, values: [ttl, id, holder] };
      }
      /** Marks a lock for which others wait: its release then reserves it for the queue. */
      markAwaited({ id }) {
        const text = `${this.bounded}UPDATE ${this.table} SET ends = (ends + 998) DIV 1000 * 1000 + 1
WHERE id = UNHEX(?) AND ends > ${now2} AND NOT ${isAwaited}`;
        return { text, values: [id] };
      }
      /** Returns the fence, or 0 if the token did not hold the lock. */
      release({ id, holder }) {
        const text = `${this.bounded}UPDATE ${this.table} SET ends = IF(LAST_INSERT_ID(fence), ${released}, ends)
WHERE id = UNHEX(?) AND ${isOurs}`;
        return { text, values: [id, holder] };
      }
      /** Frees a lock that is reserved for the token. */
      cancelReservation({ id, holder }) {
        const text = `${this.bounded}UPDATE ${this.table} SET ends = ${released}
WHERE id = UNHEX(?) AND holder = ${reservationFor3} AND ends > ${now2}`;
        return { text, values: [id, holder] };
      }
      /** Releases the lock, and reserves it for the heir. Returns the fence, or 0 if the token did not hold the lock. */
      releaseTo(heir, { id, holder }) {
        const text = `${this.bounded}UPDATE ${this.table} SET
  ends = IF(LAST_INSERT_ID(fence), ${endIn(reservationTtl2)} + ${isAwaited}, ends),
  holder = ${reservationFor3}
WHERE id = UNHEX(?) AND ${isOurs}`;
        return { text, values: [heir.holder, id, holder] };
      }
      /** Locks the row until the end of the transaction. Returns a row with 1 if the token holds the lock, or else 0. */
      lockRow({ id, holder }) {
        const text = `SELECT ${isOurs} AS ours FROM ${this.table} WHERE id = UNHEX(?) FOR UPDATE`;
        return { text, values: [holder, id] };
      }
      /** Gives the lock to another holder. The transaction must have locked the row. */
      pass({ id, holder, ttl }) {
        const text = `UPDATE ${this.table} SET holder = UNHEX(?), ends = ${endIn("?")} + ${isAwaited} WHERE id = UNHEX(?)`;
        return { text, values: [holder, ttl, id] };
      }
      /** Returns the ids of rows that nobody has used for a day, at most a batch, without locking any row. */
      findStale() {
        const text = `SELECT HEX(id) AS id FROM ${this.table} WHERE ${used} < ${aDayAgo} LIMIT ${batch}`;
        return { text, values: [] };
      }
      /** Deletes those of the rows that are still stale. */
      removeStale(ids) {
        const list2 = ids.map(() => "UNHEX(?)").join(", ");
        const text = `${this.bounded}DELETE FROM ${this.table} WHERE id IN (${list2}) AND ${used} < ${aDayAgo}`;
        return { text, values: ids };
      }
    };
  }
});

// src/stores/mysql/errors.ts
function isAnswer(error) {
  const { sqlState, fatal: fatal2 } = Object(error);
  return typeof sqlState === "string" && fatal2 !== true;
}
async function repeatIfRolledBack(send2) {
  for (let attempt2 = 1; ; attempt2++) {
    try {
      return await send2();
    } catch (error) {
      if (attempt2 === mostAttempts || !isRolledBack(error)) throw error;
    }
  }
}
function explained(error, table) {
  if (errnoOf(error) !== noSuchTable) return error;
  const message = `there is no table ${table}; create it with
${schema2(table)}`;
  return Object.assign(new Error(message, { cause: error }), { errno: noSuchTable });
}
function errnoOf(error) {
  const numbers = [...causesOf(error)].map((cause) => Object(cause).errno);
  return numbers.find((errno) => typeof errno === "number");
}
var rolledBack, readOnly, noSuchTable, denied, mostAttempts, isRolledBack, isDenied, isReadOnly;
var init_errors2 = __esm({
  "src/stores/mysql/errors.ts"() {
    "use strict";
    init_errors();
    init_statements();
    rolledBack = [1020, 1213, 3101];
    readOnly = [1036, 1290, 1792, 1836, 1874];
    noSuchTable = 1146;
    denied = 1142;
    mostAttempts = 10;
    isRolledBack = (error) => rolledBack.includes(errnoOf(error));
    isDenied = (error) => errnoOf(error) === denied;
    isReadOnly = (error) => readOnly.includes(errnoOf(error));
  }
});

// src/stores/mysql/client.ts
function accessTo(client, timeout) {
  const limit = deadAfter(timeout);
  if (typeof client !== "function") checkClient("mysql2/promise or mariadb", client);
  if ("getConnection" in client) return accessToPool(client, limit);
  const ask = typeof client === "function" ? throughFunction(client, limit) : (sql, values) => client.query({ sql, ...options }, values);
  return unpooledExecutor(ask, isReadOnly, "a pool of mysql2/promise or mariadb");
}
function accessToPool(pool2, limit) {
  let replaceAt = -Infinity;
  const shouldReplace = (error) => {
    if (isReadOnly(error) || !isAnswer(error)) return true;
    if (isRolledBack(error) || clock.monotonic() < replaceAt) return false;
    replaceAt = clock.monotonic() + replacementPause;
    return true;
  };
  return {
    async query(sql, values) {
      const connection = await pool2.getConnection();
      let isInFlight = true;
      try {
        const sent = connection.query({ sql, ...options }, values).finally(() => {
          isInFlight = false;
        });
        const answer = await within(limit, "no answer", sent, "idle");
        connection.release();
        return answer;
      } catch (error) {
        if (isInFlight) disconnect(connection);
        if (shouldReplace(error)) connection.destroy();
        else connection.release();
        throw error;
      }
    },
    obstacle() {
      const waiting = pool2.activeConnections?.() === 0 ? 0 : pool2.taskQueueSize?.();
      const isBusy = (waiting ?? pool2.pool?._connectionQueue?.length ?? 0) > 0;
      return isBusy ? "all connections of the pool are busy" : void 0;
    }
  };
}
function disconnect(connection) {
  connection.connection?.stream?.destroy();
  connection.__tests?.getSocket()?.emit("error", new Error("no answer"));
}
function insertIdOf(answer) {
  const { insertId, numAffectedRows } = Object(Array.isArray(answer) ? answer[0] : answer);
  const id = Number(insertId ?? (numAffectedRows === void 0 ? NaN : 0));
  if (Number.isSafeInteger(id) && id >= 0) return id;
  throw new TypeError(`the query returned no insertId but ${String(insertId)}`);
}
var options, replacementPause;
var init_client2 = __esm({
  "src/stores/mysql/client.ts"() {
    "use strict";
    init_clock();
    init_time_limit();
    init_clients();
    init_connections();
    init_errors2();
    options = { namedPlaceholders: false, rowsAsArray: false };
    replacementPause = 200;
  }
});

// src/stores/mysql/places.ts
function placeOf({ id, holder }) {
  return id.slice(0, half) + holder.slice(0, half);
}
function viewOf(answer) {
  const numbers = String(columnOf(answer)[0]).split(" ").map(Number);
  const [now4 = 0, ends = 0, fence = 0, others = 0, ahead2 = 0, places = 0] = numbers;
  if (numbers.length !== 6 || !numbers.every(Number.isSafeInteger)) throw unexpected(answer);
  const since = ends > now4 ? ends : Math.abs(ends);
  const wasSetBack = ends <= now4 && since > now4;
  const freeFor = wasSetBack ? Infinity : (now4 - since) / 1e3;
  const isAwaited2 = Math.abs(ends) % 1e3 === 1;
  return { now: now4, freeFor, isAwaited: isAwaited2, fence, others, ahead: ahead2, hasPlace: places > 0 };
}
function readQueue({ table }, request2, since) {
  const { id, holder } = request2;
  const place = placeOf(request2);
  const waits = `ends > ${now2} AND id NOT IN (UNHEX(?), UNHEX(?))`;
  const text = `SELECT CONCAT_WS(' ', ${now2},
  COALESCE(SUM(IF(id = UNHEX(?), ends, 0)), 0),
  COALESCE(SUM(IF(id = UNHEX(?) AND holder = UNHEX(?) AND ends > ${now2}, fence, 0)), 0),
  COALESCE(SUM(${waits}), 0),
  COALESCE(SUM(${waits} AND fence < ?), 0),
  COALESCE(SUM(id = UNHEX(?)), 0)) AS seen
FROM ${table} WHERE id BETWEEN UNHEX(?) AND UNHEX(?)`;
  const values = [id, id, holder, id, place, id, place, since, place, ...rangeOf(id)];
  return { text, values };
}
function join7({ table, bounded }, request2, life, since) {
  const text = `${bounded}INSERT INTO ${table} (id, holder, ends, fence)
VALUES (UNHEX(?), UNHEX(?), ${now2} + ? * 1000, LAST_INSERT_ID(LEAST(${now2}, ?)))
ON DUPLICATE KEY UPDATE fence = LAST_INSERT_ID(fence), ends = VALUES(ends)`;
  return { text, values: [placeOf(request2), request2.holder, life, since] };
}
function placesBefore({ table }, { id }, since) {
  const text = `SELECT HEX(id) AS id FROM ${table}
WHERE id BETWEEN UNHEX(?) AND UNHEX(?) AND id <> UNHEX(?) AND fence < ? LIMIT ${batch}`;
  return { text, values: [...rangeOf(id), id, since] };
}
function removePlaces({ table, bounded }, places) {
  const list2 = places.map(() => "UNHEX(?)").join(", ");
  return { text: `${bounded}DELETE FROM ${table} WHERE id IN (${list2})`, values: [...places] };
}
var half, rangeOf;
var init_places = __esm({
  "src/stores/mysql/places.ts"() {
    "use strict";
    init_replies();
    init_rows();
    init_sweep2();
    init_statements();
    half = 32;
    rangeOf = (id) => ["0", "f"].map((digit) => id.slice(0, half).padEnd(64, digit));
  }
});

// src/stores/mysql/queue.ts
var unknown, newPlace, firstFor, stagger3, Queue2;
var init_queue2 = __esm({
  "src/stores/mysql/queue.ts"() {
    "use strict";
    init_clock();
    init_rows();
    init_errors2();
    init_places();
    init_statements();
    unknown = Number.MAX_SAFE_INTEGER;
    newPlace = {
      since: unknown,
      renewAt: -Infinity,
      firstUntil: -Infinity,
      freeAt: Infinity
    };
    firstFor = 100;
    stagger3 = 50;
    Queue2 = class {
      #statements;
      #server;
      /** The places of this store, by id. */
      #places = /* @__PURE__ */ new Map();
      /** The lock that this store took last while others waited. After its release, it is reserved for them. */
      #contended;
      /** Resolves once no places are being removed in the background. */
      #removed = Promise.resolve();
      #isOpen = true;
      constructor(statements2, server2) {
        this.#statements = statements2;
        this.#server = server2;
      }
      /** False without the privilege to delete rows: places would fill the table. Then processes poll in no order. */
      get isOpen() {
        return this.#isOpen;
      }
      /**
       * Whether a request should come here at once: the token has a place or a reservation, or other tokens are probably before
       * it in the queue.
       */
      shouldHandle(request2, patience) {
        if (this.#places.has(placeOf(request2))) return true;
        const isContended = patience !== void 0 && this.#contended === request2.id;
        if (isContended) this.#contended = void 0;
        return isContended;
      }
      /** Remembers that a release reserves the lock for this token, which will ask for it next. */
      reserved(heir) {
        this.#places.set(placeOf(heir), { ...newPlace, firstUntil: Infinity });
      }
      /**
       * Takes the lock if it is the token's turn.
       *
       * @param patience undefined: the caller does not wait, and its token is behind all places.
       */
      async acquire(request2, patience) {
        const known = this.#places.get(placeOf(request2));
        if (known && clock.monotonic() < known.firstUntil) {
          const answer = await this.#tryAsFirst(request2, known, patience);
          if (answer) return answer;
        }
        return this.#tryInTurn(request2, patience, await this.#join(request2, patience, known));
      }
      /** Resolves to undefined if the token had a reservation that has expired. */
      async #tryAsFirst(request2, known, patience = 0) {
        const place = placeOf(request2);
        const retryAfter2 = known.freeAt - clock.monotonic();
        const isHeir = known.since === unknown;
        this.#places.set(place, { ...known, firstUntil: -Infinity });
        const fence = await this.#server.run(this.#statements.takeAsFirst(request2, true));
        if (fence > 0) {
          this.#contended = request2.id;
          return this.#granted(place, fence, isHeir ? [] : [place]);
        }
        if (isHeir) return void 0;
        this.#places.set(place, known);
        return { granted: false, retryAfter: retryAfter2, placeFor: 2 * patience, ahead: 0 };
      }
      /** Reads the queue, and takes the lock if all tokens ahead have missed their turn. */
      async #tryInTurn(request2, patience, { since, renewAt }) {
        const place = placeOf(request2);
        const view = viewOf(await this.#server.query(readQueue(this.#statements, request2, since)));
        const { fence, freeFor, ahead: ahead2, others, isAwaited: isAwaited2, hasPlace } = view;
        const ownPlace = hasPlace ? [place] : [];
        if (fence > 0) return this.#granted(place, fence, ownPlace);
        const turnOfOthers = ahead2 > 0 ? reservationTtl2 + (ahead2 - 1) * stagger3 : 0;
        const left = turnOfOthers - freeFor;
        if (left <= 0) {
          const taken = await this.#take(request2, others > 0);
          this.#contended = others > 0 ? request2.id : void 0;
          const dead = ahead2 > 0 ? placesBefore(this.#statements, request2, Math.min(since, view.now)) : void 0;
          if (taken > 0) return this.#granted(place, taken, ownPlace, dead);
        }
        const retryAfter2 = left > 0 ? left : void 0;
        if (patience === void 0) return { granted: false, retryAfter: retryAfter2 };
        if (freeFor < 0 && !isAwaited2) await this.#server.run(this.#statements.markAwaited(request2));
        const present = clock.monotonic();
        const freeAt = present + (retryAfter2 ?? 0);
        this.#places.set(place, {
          since,
          renewAt: hasPlace ? renewAt : -Infinity,
          firstUntil: ahead2 === 0 && isAwaited2 ? Math.min(present + firstFor, freeAt) : -Infinity,
          freeAt
        });
        return { granted: false, retryAfter: retryAfter2, placeFor: 2 * patience, ahead: ahead2 };
      }
      /** Forgets what this store knows of a token. Returns whether the lock was reserved for it. */
      forget(request2) {
        const place = placeOf(request2);
        const isHeir = this.#places.get(place)?.since === unknown;
        this.#places.delete(place);
        return isHeir;
      }
      /** Gives up the place of a token, or a reservation for it. */
      async leave(request2, isHeir) {
        if (isHeir) await this.#server.query(this.#statements.cancelReservation(request2));
        await this.#remove([placeOf(request2)]);
      }
      /** Resolves once no places are being removed in the background. */
      async settled() {
        await this.#removed;
      }
      async #remove(places) {
        try {
          await this.#server.query(removePlaces(this.#statements, places));
        } catch (error) {
          if (!isDenied(error)) throw error;
          this.#isOpen = false;
        }
      }
      /** Resolves to the fence, or to 0 if another token was faster. */
      async #take(request2, others) {
        const taken = await this.#server.run(this.#statements.takeAsFirst(request2, others));
        if (taken > 0) return taken;
        const answer = await this.#server.run(this.#statements.acquire(request2));
        return answer >= smallestFence ? answer : 0;
      }
      /** Makes sure that a waiting token has a place, and keeps it until it asks again. */
      async #join(request2, patience, known = newPlace) {
        const present = clock.monotonic();
        if (patience === void 0 || present < known.renewAt) return known;
        const statement = join7(this.#statements, request2, 3 * patience, known.since);
        const since = await this.#server.run(statement);
        return { ...newPlace, since, renewAt: present + patience };
      }
      /**
       * Removes places in the background.
       *
       * @param dead finds the places of dead processes, which are removed as well.
       */
      #granted(place, fence, places, dead) {
        this.#places.delete(place);
        if (places.length > 0 || dead) {
          const remove = async () => {
            const others = dead ? columnOf(await this.#server.query(dead)).map(String) : [];
            await this.#remove([...places, ...others]);
          };
          this.#removed = Promise.allSettled([this.#removed, remove()]).then(() => {
          });
        }
        return { granted: true, fence };
      }
    };
  }
});

// src/stores/mysql/stale.ts
async function removeStale(query, statements2) {
  const stale = statements2.findStale();
  const ids = columnOf(await query(stale.text, stale.values)).map(String);
  if (ids.length === 0) return false;
  const removal = statements2.removeStale(ids);
  await query(removal.text, removal.values);
  return ids.length === batch;
}
var init_stale = __esm({
  "src/stores/mysql/stale.ts"() {
    "use strict";
    init_rows();
    init_sweep2();
  }
});

// src/stores/mysql/index.ts
var mysql_exports = {};
__export(mysql_exports, {
  MysqlStore: () => MysqlStore,
  schema: () => schema2
});
function requestFor(operation2, name, token, ttl = 0) {
  checkRequest(operation2, token, ttl);
  return { id: sha256(name), holder: sha256(token), ttl };
}
var MysqlStore;
var init_mysql = __esm({
  "src/stores/mysql/index.ts"() {
    "use strict";
    init_options();
    init_requests();
    init_sha256();
    init_rows();
    init_sweep2();
    init_client2();
    init_errors2();
    init_queue2();
    init_stale();
    init_statements();
    MysqlStore = class {
      ttl;
      timeout;
      maxTtl = longestTtl;
      #access;
      #table;
      #statements;
      #queue;
      #sweep;
      /**
       * @param client a pool or a connection of `mysql2/promise` or `mariadb`; or a function that sends a statement, with
       * `?` for each value, through any other client, and resolves to the result of that.
       * @throws TypeError or RangeError for an unsupported client or invalid options.
       */
      constructor(client, options3) {
        const limits = { maxTtl: this.maxTtl, others: ["table"] };
        const { ttl, timeout } = readOptions("MysqlStore", options3, limits);
        this.#access = accessTo(client, timeout);
        const { table = defaultTable2 } = options3 ?? {};
        this.ttl = ttl;
        this.timeout = timeout;
        this.#table = table;
        this.#statements = new Statements(table, timeout);
        this.#queue = new Queue2(this.#statements, {
          query: (statement) => this.#send(statement),
          run: (statement) => this.#run(statement)
        });
        this.#sweep = new Sweep(() => removeStale(this.#access.query, this.#statements));
      }
      get obstacle() {
        return this.#access.obstacle();
      }
      async acquire(name, token, ttl, patience = 0) {
        const request2 = requestFor("acquire", name, token, ttl);
        const waits = patience > 0 && this.#queue.isOpen ? patience : void 0;
        if (!this.#queue.shouldHandle(request2, waits)) {
          const answer = await this.#run(this.#statements.acquire(request2));
          if (answer >= smallestFence) return { granted: true, fence: answer };
          if (answer === 0) throw new TypeError("the query returned 0 as its insertId");
          const retryAfter2 = answer - held + 1;
          if (answer >= held && waits === void 0) return { granted: false, retryAfter: retryAfter2 };
        }
        return this.#queue.acquire(request2, waits);
      }
      async extend(name, token, ttl) {
        return this.#changesOurs(this.#statements.extend(requestFor("extend", name, token, ttl)));
      }
      async release(name, token, heir = "") {
        const request2 = requestFor("release", name, token);
        const next = heir ? { ...request2, holder: sha256(heir) } : void 0;
        const statements2 = this.#statements;
        const statement = next ? statements2.releaseTo(next, request2) : statements2.release(request2);
        const isHeir = this.#queue.forget(request2);
        const ours = await this.#changesOurs(statement);
        if (ours && next) this.#queue.reserved(next);
        if (!ours) await this.#queue.leave(request2, isHeir);
        this.#sweep.begin();
        return ours;
      }
      async record(query, name, token, heir, ttl) {
        const send2 = ({ text, values }) => query(text, values);
        const row = await send2(this.#statements.lockRow(requestFor("extend", name, token)));
        const [isOurs2] = columnOf(row);
        if (Number(isOurs2 ?? 0) !== 1) return false;
        await send2(this.#statements.pass(requestFor("extend", name, heir, ttl)));
        return true;
      }
      /** Resolves once the store is no longer removing rows in the background. */
      async settled() {
        await Promise.all([this.#sweep.settled(), this.#queue.settled()]);
      }
      async #changesOurs(statement) {
        const answer = await this.#run(statement);
        if (answer === 0 || answer >= smallestFence) return answer !== 0;
        throw new TypeError(`the query returned ${answer} as its insertId`);
      }
      /** Resolves to the LAST_INSERT_ID. */
      async #run(statement) {
        return insertIdOf(await this.#send(statement));
      }
      async #send({ text, values }) {
        try {
          return await repeatIfRolledBack(() => this.#access.query(text, values));
        } catch (error) {
          throw explained(error, this.#table);
        }
      }
    };
  }
});

// src/stores/shared/keyed-mutex.ts
async function runExclusive(key, operate) {
  const operation2 = last.get(key)?.then(operate, operate) ?? operate();
  last.set(key, operation2);
  try {
    return await operation2;
  } finally {
    if (last.get(key) === operation2) last.delete(key);
  }
}
var last;
var init_keyed_mutex = __esm({
  "src/stores/shared/keyed-mutex.ts"() {
    "use strict";
    last = /* @__PURE__ */ new Map();
  }
});

// src/stores/postgres/errors.ts
function sqlStateOf(error, depth = 0) {
  const fields = Object(error);
  for (const wrapping of depth < 3 ? wrappings : []) {
    const state = sqlStateOf(fields[wrapping], depth + 1);
    if (state !== void 0) return state;
  }
  const { originalCode, code = originalCode } = fields;
  return typeof code === "string" && /^[0-9A-Z]{5}$/.test(code) ? code : void 0;
}
var rolledBack2, noSuchTable3, isReadOnly2, wrappings;
var init_errors3 = __esm({
  "src/stores/postgres/errors.ts"() {
    "use strict";
    rolledBack2 = /* @__PURE__ */ new Set(["40001", "40P01"]);
    noSuchTable3 = "42P01";
    isReadOnly2 = (error) => sqlStateOf(error) === "25006";
    wrappings = ["meta", "cause", "driverError", "driverAdapterError"];
  }
});

// src/stores/postgres/listen-adapters.ts
function listenerOfPg(createListener) {
  return (events) => {
    const client = createListener();
    client.on("error", events.lost);
    client.on("end", events.lost);
    client.on("notification", ({ payload = "" }) => events.heard(payload));
    return {
      async listen(channels2) {
        await client.connect();
        await client.query(channels2.map((channel2) => `LISTEN "${channel2}"`).join("; "));
      },
      close(isBroken) {
        const ended = client.end();
        const socket = client.connection?.stream;
        if (isBroken) socket?.destroy();
        else socket?.unref?.();
        return ended;
      }
    };
  };
}
function listenerOfPostgresJs(client, events) {
  const sql = client;
  let requested = [];
  let stops;
  const onListen = () => {
    if (stops) events.resumed();
  };
  return {
    async listen(channels2) {
      requested = channels2;
      stops = await Promise.all(
        channels2.map((channel2) => sql.listen(channel2, events.heard, onListen))
      );
    },
    async close(isBroken) {
      const { listen: listen2 } = sql;
      const stopped = stops?.map((stop2) => stop2.unlisten());
      stops = void 0;
      for (const channel2 of requested) {
        const known = listen2.channels?.[channel2];
        if (!known) continue;
        known.listeners = known.listeners.filter(({ fn }) => fn !== events.heard);
        if (known.listeners.length === 0) delete listen2.channels?.[channel2];
      }
      if (stopped && !isBroken) return Promise.all(stopped);
      const broken = listen2.sql;
      listen2.sql = void 0;
      for (const [channel2, { listeners: listeners3 }] of Object.entries(listen2.channels ?? {})) {
        delete listen2.channels?.[channel2];
        for (const { fn, onlisten } of listeners3) listen2(channel2, fn, onlisten).catch(() => {
        });
      }
      const replacement = sql.listen.sql;
      const hasEnded = broken && isEnded(broken);
      await Promise.allSettled([...stopped ?? [], broken && closeForGood(broken)]);
      if (replacement && await hasEnded) await closeForGood(replacement);
    }
  };
}
function isEnded(connection) {
  return connection.unsafe("SELECT 1").then(
    () => false,
    (error) => error.code === "CONNECTION_ENDED"
  );
}
function closeForGood(connection) {
  connection.options.onclose = void 0;
  connection.options.socket = () => {
    throw new Error("closed");
  };
  return connection.end({ timeout: 0 });
}
function listenerOfPGlite(client, events) {
  let names3 = [];
  return {
    async listen(channels2) {
      names3 = channels2.map((channel2) => `"${channel2}"`);
      await Promise.all(names3.map((name) => client.listen(name, events.heard)));
    },
    close: () => Promise.all(names3.map((name) => client.unlisten?.(name, events.heard)))
  };
}
var init_listen_adapters = __esm({
  "src/stores/postgres/listen-adapters.ts"() {
    "use strict";
  }
});

// src/stores/postgres/access.ts
import { createHash as createHash2 } from "node:crypto";
function accessTo2(client, timeout, createListener) {
  const access2 = accessOf(client, timeout);
  return createListener ? { ...access2, openListener: listenerOfPg(createListener) } : access2;
}
function accessOf(client, timeout) {
  const library = libraryOf(client);
  const accessFor = accesses[library];
  if (accessFor) return accessFor(client, timeout);
  if (!library && typeof client === "function") {
    const ask = throughFunction(client, deadAfter(timeout));
    const access2 = unpooledExecutor(ask, isReadOnly2, pool);
    return { ...access2, openListener: void 0, usesOneDatabase: false };
  }
  throw new TypeError(
    `PostgresStore needs a client of pg, postgres or PGlite, or a function (text, values) that queries, not ${clientShown(client)}`
  );
}
function queryOfPg(client, limit) {
  let prepares = true;
  return async (text, values) => {
    const query = { text, values, query_timeout: limit };
    if (!prepares) return client.query(query);
    return client.query({ name: nameOf(text), ...query }).catch((error) => {
      if (!isNotPrepared(error)) throw error;
      prepares = false;
      return client.query(query);
    });
  };
}
function throughPool(ask, pool2) {
  const allBusy = "all connections of the pool are busy";
  return {
    async query(text, values) {
      try {
        return await ask(text, values);
      } catch (error) {
        const isBusy = reasonOf(error) === "timeout exceeded when trying to connect";
        throw isBusy ? new Error(allBusy, { cause: error }) : error;
      }
    },
    obstacle: () => pool2.waitingCount ? allBusy : void 0
  };
}
function throughPostgresJs(sql) {
  let lastQuery;
  let replaceAt = -Infinity;
  const replaceConnections = async () => {
    if (clock.monotonic() < replaceAt) return;
    replaceAt = clock.monotonic() + replacementPause2;
    const max = sql.options?.max ?? 0;
    const opened = Promise.allSettled(
      Array.from({ length: max }, () => sql.unsafe("SELECT 1", []))
    );
    await new Promise((resolve2) => setImmediate(resolve2));
    await Promise.allSettled([opened, sql.close?.()]);
  };
  return {
    async query(text, values) {
      const sent = sql.unsafe(text, values);
      lastQuery = sent;
      try {
        return await sent;
      } catch (error) {
        if (isReadOnly2(error)) void replaceConnections();
        throw error;
      }
    },
    obstacle: () => lastQuery?.state === null ? "all connections of postgres.js are busy, or cannot be opened" : "if the server has vanished, the option `socket` of postgres.js alone can end its connections"
  };
}
function nameOf(text) {
  const name = names.get(text) ?? `dlock_${createHash2("sha1").update(text).digest("hex")}`;
  names.set(text, name);
  return name;
}
var pool, accesses, isNotPrepared, replacementPause2, names;
var init_access = __esm({
  "src/stores/postgres/access.ts"() {
    "use strict";
    init_clock();
    init_errors();
    init_clients();
    init_keyed_mutex();
    init_connections();
    init_errors3();
    init_listen_adapters();
    pool = "a pool of pg";
    accesses = {
      pg(client, timeout) {
        const insides = client;
        const { Client, options: options3, connectionParameters } = insides;
        const createListener = () => Client ? new Client(options3) : new client.constructor(connectionParameters);
        const query = queryOfPg(client, deadAfter(timeout));
        const oneAtATime = (...statement) => runExclusive(client, () => query(...statement));
        return {
          ...Client ? throughPool(query, insides) : unpooledExecutor(oneAtATime, isReadOnly2, pool),
          openListener: listenerOfPg(createListener),
          usesOneDatabase: true,
          isConnected: () => insides._connected
        };
      },
      postgres(sql) {
        return {
          ...throughPostgresJs(sql),
          openListener: sql.listen && ((events) => listenerOfPostgresJs(sql, events)),
          usesOneDatabase: true
        };
      },
      pglite(client) {
        return {
          query: (text, values) => client.query(text, values),
          obstacle: () => void 0,
          openListener: (events) => listenerOfPGlite(client, events),
          usesOneDatabase: true
        };
      }
    };
    isNotPrepared = (error) => ["26000", "42P05"].includes(sqlStateOf(error) ?? "");
    replacementPause2 = 1e3;
    names = /* @__PURE__ */ new Map();
  }
});

// src/stores/postgres/answers.ts
function booleanColumn(value) {
  return parseBoolean(value === "t" || value === "f" ? value === "t" : value);
}
function numberOf(value) {
  const isInDigits = typeof value === "bigint" || typeof value === "string" && value !== "";
  const number = isInDigits ? Number(value) : value;
  if (typeof number === "number" && Number.isFinite(number)) return number;
  throw unexpected(value);
}
function timeOf(value) {
  return value === null ? void 0 : Math.max(numberOf(value), 0);
}
var init_answers2 = __esm({
  "src/stores/postgres/answers.ts"() {
    "use strict";
    init_replies();
  }
});

// src/base/alarm.ts
import { AsyncResource as AsyncResource2 } from "node:async_hooks";
var longestDelay, Alarm;
var init_alarm = __esm({
  "src/base/alarm.ts"() {
    "use strict";
    init_clock();
    init_next_tick();
    longestDelay = 1e3;
    Alarm = class extends AsyncResource2 {
      #ring;
      #kind;
      #timer;
      constructor(ring, kind = "idle") {
        super("dlock.Alarm");
        this.#ring = ring;
        this.#kind = kind;
      }
      /** Rings at a moment in the time of leases. If the machine was suspended then, within a second after it wakes. */
      set(due) {
        this.#ringAfter(() => due - now(), longestDelay);
      }
      /** Rings in `ms` milliseconds by the monotonic clock, which ignores changes of the system time. */
      setIn(ms2) {
        const due = clock.monotonic() + ms2;
        this.#ringAfter(() => due - clock.monotonic());
      }
      cancel() {
        clock.clearTimer(this.#timer);
      }
      /**
       * @param left tells how many milliseconds are left.
       * @param longest after how many milliseconds, at most, `left` is called again.
       */
      #ringAfter(left, longest3 = Infinity) {
        this.cancel();
        const look = () => {
          if (left() > 0) this.#ringAfter(left, longest3);
          else callBack(() => this.runInAsyncScope(this.#ring));
        };
        this.#timer = clock.setTimer(look, Math.ceil(Math.min(left(), longest3)), this.#kind);
      }
    };
  }
});

// src/stores/postgres/session.ts
async function close(connection, isBroken) {
  try {
    await connection.close(isBroken);
  } catch {
  }
}
var probe, interval2, Session;
var init_session = __esm({
  "src/stores/postgres/session.ts"() {
    "use strict";
    init_alarm();
    init_time_limit();
    probe = "probe";
    interval2 = 2e4;
    Session = class {
      /** Resolves once a notification has arrived. If it rejects, the connection is closed. */
      verified;
      #config;
      #events;
      #connection;
      #nextCheck = new Alarm(() => void this.#verify().catch(() => this.#lost()));
      #state = "opening";
      /** False if the store could not even send the notification that checks the connection, which may well work. */
      #mayBeBroken = true;
      /** Called when the notification from this store itself arrives. */
      #probed = () => {
      };
      constructor(config, events) {
        this.#config = config;
        this.#events = events;
        this.verified = this.#begin();
      }
      get isVerified() {
        return this.#state === "verified";
      }
      end() {
        this.#end(false);
      }
      #end(isBroken) {
        if (this.#state === "ended") return;
        this.#state = "ended";
        this.#nextCheck.cancel();
        if (this.#connection) void close(this.#connection, isBroken);
      }
      async #begin() {
        const { open, timeout, channels: channels2 } = this.#config;
        const { heard, resumed } = this.#events;
        try {
          this.#connection = open({
            heard: (payload) => payload === probe ? this.#probed() : heard(payload),
            lost: () => this.#lost(),
            resumed
          });
          await within(timeout, "not listening", this.#connection.listen(channels2), "idle");
          await this.#verify();
        } catch (error) {
          this.#end(this.#mayBeBroken);
          throw error;
        }
      }
      async #verify() {
        const { notify: notify2, timeout, channels: channels2 } = this.#config;
        const heard = new Promise((resolve2) => {
          this.#probed = resolve2;
        });
        this.#mayBeBroken = false;
        const sent = notify2(channels2[0], probe).then(() => {
          this.#mayBeBroken = true;
        });
        await within(timeout, "no notification arrives", Promise.all([sent, heard]), "idle");
        if (this.#state === "ended") throw new Error("closed meanwhile");
        this.#state = "verified";
        this.#nextCheck.setIn(interval2);
      }
      #lost() {
        if (!this.isVerified) return;
        this.#end(this.#mayBeBroken);
        this.#events.lost();
      }
    };
  }
});

// src/stores/postgres/listener.ts
var pausesBeforeSuccess, pausesAfterSuccess, PostgresListener;
var init_listener = __esm({
  "src/stores/postgres/listener.ts"() {
    "use strict";
    init_clock();
    init_pauses();
    init_watchers();
    init_session();
    pausesBeforeSuccess = () => growingPauses(1e3, 6e4);
    pausesAfterSuccess = () => growingPauses(1e3, 5e3);
    PostgresListener = class {
      #config;
      /** By the key of the lock. */
      #watchers = new Watchers();
      /** The locks that are reserved for a token of this store. */
      #reserved = /* @__PURE__ */ new Set();
      #session;
      #pauses = pausesBeforeSuccess();
      /** Why the last connection failed. */
      #failure;
      /** The earliest time for the next connection, by the monotonic clock. */
      #openAt = -Infinity;
      constructor(config) {
        this.#config = config;
      }
      /** Resolves once notifications are known to arrive. */
      watch(lock, wake) {
        const listen2 = () => this.#listen();
        return this.#watchers.watch(lock, wake, listen2, () => this.#leave(lock));
      }
      /** The channel on which this store is notified; undefined while notifications are not known to arrive. */
      get mailbox() {
        return this.#session?.isVerified ? this.#config.channels[0] : void 0;
      }
      /** Whether the lock was reserved for a token of this store. Forgets the reservation. */
      takeReservation(lock) {
        return this.#reserved.delete(lock);
      }
      async #listen() {
        if (!this.#session && clock.monotonic() < this.#openAt) throw this.#failure;
        this.#session ??= this.#open();
        await this.#session.verified;
      }
      #open() {
        const openedAt = clock.monotonic();
        const fail = (failure, openAt) => {
          if (this.#session !== session) return;
          this.#session = void 0;
          this.#failure = failure;
          this.#openAt = openAt;
        };
        const session = new Session(this.#config, {
          heard: (payload) => this.#receive(payload),
          resumed: () => this.#watchers.wakeAll(),
          lost: () => {
            fail(new Error("the connection for notifications was lost"), openedAt + 1e3);
            void this.#openAgain();
          }
        });
        session.verified.then(
          () => {
            this.#pauses = pausesAfterSuccess();
          },
          (error) => fail(error, clock.monotonic() + this.#pauses.next().value)
        );
        return session;
      }
      /** Wakes all watchers after each attempt, since the notifications of the meantime are lost. */
      async #openAgain() {
        for (; ; ) {
          await idlePause(this.#openAt - clock.monotonic());
          if (this.#watchers.isEmpty) return;
          try {
            await this.#listen();
            return this.#watchers.wakeAll();
          } catch {
            this.#watchers.wakeAll();
          }
        }
      }
      /**
       * @param payload after how many milliseconds to ask, and the key of the lock. 0: the lock is reserved for a token of
       * this store; -1: the lock is free for all.
       */
      #receive(payload) {
        const [ms2 = "", lock = ""] = payload.split(" ");
        if (ms2 === "0" && this.#watchers.has(lock)) this.#reserved.add(lock);
        this.#watchers.wake(lock, Number(ms2) > 0 ? { after: Number(ms2) } : {});
      }
      /** Called when nobody watches the lock any more. If nobody watches any other lock either, closes the connection. */
      #leave(lock) {
        this.#reserved.delete(lock);
        if (!this.#watchers.isEmpty) return;
        this.#session?.end();
        this.#session = void 0;
      }
    };
  }
});

// src/stores/postgres/statements.ts
function acquire(table) {
  const isFree = `held.ends <= statement_timestamp() OR held.token = '' AND held.holders IS NULL`;
  return `
INSERT INTO ${table} AS held (key, name, token, ends, fence)
SELECT ${keyOf("$1")}, CAST($2 AS text), CAST($3 AS text),
  statement_timestamp() + ${milliseconds("$4")} * interval '1 ms', ${serverTime}
FROM ${setLockTimeout("$5")}
ON CONFLICT (key) DO UPDATE SET
  token = CASE WHEN ${isFree} THEN excluded.token ELSE held.token END,
  ends = CASE WHEN ${isFree} THEN excluded.ends ELSE held.ends END,
  fence = CASE WHEN ${isFree} THEN greatest(held.fence + 1, excluded.fence) ELSE held.fence END,
  holders = CASE WHEN ${isFree} THEN NULL ELSE held.holders END,
  awaited = CASE WHEN ${isFree} OR held.token = excluded.token THEN held.awaited ELSE ${interest} END
RETURNING token, CAST(fence AS text) AS fence,
  CAST(extract(epoch FROM ends - statement_timestamp()) * 1000 AS float8) AS life`;
}
function extend(table) {
  const own2 = `CAST(holders -> mine ->> 0 AS float8)`;
  const isAlone = `token = mine`;
  return `
WITH extended AS (
  UPDATE ${table} SET
    holders = CASE WHEN ${isAlone} THEN NULL
      ELSE jsonb_set(holders, ARRAY[mine, '0'], to_jsonb(now + life)) END,
    ends = CASE WHEN ${isAlone} THEN statement_timestamp() + life * interval '1 ms'
      ELSE (SELECT to_timestamp(greatest(now + life, max(CAST(holder ->> 0 AS float8))) / 1000)
            FROM jsonb_each(holders - mine) AS others(id, holder)) END
  FROM (
    SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS mine, ${milliseconds("$3")} AS life,
      ${now3} AS now, ${setLockTimeout("$4")}
  ) AS asked
  WHERE key = id AND ends > statement_timestamp()
    AND (${isAlone} OR (token = '>shared' AND ${own2} > now))
  RETURNING 1
)
SELECT count(*) = 1 AS ours FROM extended`;
}
function release(table) {
  const isShared = `token = '>shared'`;
  const rest = `nullif(holders - mine, '{}')`;
  return `
WITH released AS (
  UPDATE ${table} SET
    token = CASE WHEN ${isShared} THEN CASE WHEN ${rest} IS NULL THEN '' ELSE token END
      WHEN queue -> 0 ->> 3 = '${nobody}' THEN ''
      ELSE coalesce('>' || (queue -> 0 ->> 0), '') END,
    ends = CASE
      WHEN ${isShared} AND ${rest} IS NOT NULL THEN (
        SELECT to_timestamp(max(CAST(value ->> 0 AS float8)) / 1000) FROM jsonb_each(${rest}))
      WHEN queue IS NULL THEN statement_timestamp()
      ELSE statement_timestamp() + interval '${reservationTtl} ms' END,
    holders = CASE WHEN ${isShared} THEN ${rest} ELSE queue -> 0 END,
    queue = nullif(queue - 0, '[]')
  FROM (
    SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS mine, CAST($3 AS text) AS channel, ${now3} AS now,
      ${setLockTimeout("$4")}
  ) AS asked
  WHERE key = id AND ends > statement_timestamp() AND CASE
    WHEN ${isShared} THEN queue IS NULL AND CAST(holders -> mine ->> 0 AS float8) > now
    ELSE token = mine AND (queue IS NULL OR queue -> 0 ->> 2 = '1' AND CAST(queue -> 0 ->> 1 AS float8) > now) END
  RETURNING channel, encode(key, 'hex') AS lock, holders, queue,
    holders IS NOT NULL AND token <> '>shared' AS calls, awaited > statement_timestamp() AS is_awaited
)
SELECT true AS ours, (
  SELECT count(pg_notify(mailbox, ms || ' ' || lock))
  FROM (VALUES
    (CASE WHEN calls THEN holders ->> 3 END, 0),
    (CASE WHEN is_awaited AND NOT calls THEN channel END, -1),
    (CASE WHEN calls THEN queue -> 0 ->> 3 END, ${alarms[0]}),
    (CASE WHEN calls AND queue -> 1 IS NOT NULL
      THEN queue -> least(jsonb_array_length(queue) - 1, ${backupWaiterOffset}) ->> 3 END, ${alarms[1]})
  ) AS news(mailbox, ms)
  WHERE mailbox IS NOT NULL) AS told
FROM released`;
}
function relay(table) {
  return `
UPDATE ${table} SET token = heir, holders = NULL, ends = statement_timestamp() + life * interval '1 ms',
  fence = greatest(fence + 1, ${serverTime})
FROM (
  SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS mine, CAST($3 AS text) AS heir, CAST($4 AS text) AS place,
    ${milliseconds("$5")} AS life, ${setLockTimeout("$6")}
) AS asked
WHERE key = id AND (token = mine OR token = '' AND '>' || (holders ->> 0) = mine) AND ends > statement_timestamp()
  AND CASE WHEN place = '' THEN queue IS NULL AND awaited <= statement_timestamp()
    ELSE queue IS NULL OR NOT queue @> jsonb_build_array(jsonb_build_array(place)) END
RETURNING CAST(fence AS text) AS fence`;
}
function pass(table) {
  return `
UPDATE ${table} SET token = heir, holders = NULL, ends = statement_timestamp() + life * interval '1 ms'
FROM (
  SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS mine, CAST($3 AS text) AS heir, ${milliseconds("$4")} AS life
) AS asked
WHERE key = id AND token = mine AND ends > statement_timestamp()
RETURNING true AS ours`;
}
function watch2(table) {
  return `
INSERT INTO ${table} (key, name, awaited)
SELECT ${keyOf("$1")}, CAST($2 AS text), ${interest} FROM ${setLockTimeout("$3")}
ON CONFLICT (key) DO UPDATE SET awaited = excluded.awaited`;
}
function notify() {
  return `SELECT pg_notify(CAST($1 AS text), CAST($2 AS text)) AS told FROM ${setLockTimeout("$3")}`;
}
function sweep2(table) {
  return `
WITH forgotten AS (
  DELETE FROM ${table} WHERE ctid = ANY (ARRAY(
    SELECT stale.ctid FROM ${table} AS stale, ${setLockTimeout("$1")}
    WHERE ends < statement_timestamp() - interval '1 day' AND awaited < statement_timestamp()
    LIMIT ${batch} FOR UPDATE OF stale SKIP LOCKED))
  RETURNING 1
)
SELECT count(*) = ${batch} AS more FROM forgotten`;
}
var setLockTimeout, milliseconds, keyOf, now3, nobody, holderOf, serverTime, interest;
var init_statements2 = __esm({
  "src/stores/postgres/statements.ts"() {
    "use strict";
    init_queue_policy();
    init_sweep2();
    setLockTimeout = (parameter) => `set_config('lock_timeout', CAST(${parameter} AS text), true)`;
    milliseconds = (parameter) => `CAST(CAST(${parameter} AS text) AS float8)`;
    keyOf = (parameter) => `decode(CAST(${parameter} AS text), 'hex')`;
    now3 = `CAST(extract(epoch FROM statement_timestamp()) * 1000 AS float8)`;
    nobody = "dlock_nobody";
    holderOf = (row) => `CASE WHEN ${row}.token = '' THEN coalesce('>' || (${row}.holders ->> 0), '') ELSE ${row}.token END`;
    serverTime = `CAST(extract(epoch FROM statement_timestamp()) * 1000000 AS bigint)`;
    interest = `statement_timestamp() + interval '10 s'`;
  }
});

// src/stores/postgres/queue.ts
function idOf3(token) {
  return sha256(token).slice(0, 32);
}
var newPlace2, firstFor2, Queue3;
var init_queue3 = __esm({
  "src/stores/postgres/queue.ts"() {
    "use strict";
    init_clock();
    init_sha256();
    init_answers2();
    init_statements2();
    newPlace2 = { renewAt: -Infinity, firstUntil: -Infinity, freeAt: Infinity };
    firstFor2 = 100;
    Queue3 = class {
      #table;
      /** The places of this store, by the key of the lock and the token. */
      #places = /* @__PURE__ */ new Map();
      constructor(table) {
        this.#table = table;
      }
      /** Whether the token has a place or a reservation, as far as this store knows. */
      has(key, token) {
        return this.#places.has(key + token);
      }
      forget(key, token) {
        this.#places.delete(key + token);
      }
      /** Remembers that a release reserves the lock for this token, which will ask for it next. */
      reserved(key, heir) {
        this.#places.set(key + heir, { ...newPlace2, firstUntil: Infinity });
      }
      /**
       * Passes the lock from one token to another, or takes up a reservation.
       *
       * @param from the token that holds the lock, or the reservation as it is in the table.
       * @param id the id of the other token, if it may overtake the queue.
       * @returns the fence; undefined: nothing has changed.
       */
      async pass(key, from, to, id = "") {
        const [row] = await this.#table.run("relay", key, from, to.token, id, `${to.ttl}`);
        if (!row) return void 0;
        this.forget(key, to.token);
        return numberOf(row.fence);
      }
      /** Takes the lock if it is reserved for the token. */
      takeReserved(key, successor) {
        const id = idOf3(successor.token);
        return this.pass(key, `>${id}`, successor, id);
      }
      /**
       * @param patience see `acquire` in the contract of stores; 0: the caller does not wait.
       * @param mailbox the channel on which this store is notified. Undefined: the caller polls. Then the store first reads
       * the queue, which writes nothing, and goes on only if the token may be able to take the lock.
       */
      async acquire(request2, patience, mailbox) {
        const { key, token } = request2;
        const place = key + token;
        const known = this.#places.get(place) ?? newPlace2;
        const asksAt = clock.monotonic();
        if (request2.limit === 1 && asksAt < known.firstUntil) {
          this.#places.set(place, { ...known, firstUntil: -Infinity });
          const fence = await this.takeReserved(key, request2);
          if (fence !== void 0) return this.#granted(request2, fence);
          if (!mailbox && asksAt < known.renewAt) {
            this.#places.set(place, known);
            const retryAfter2 = known.freeAt - asksAt;
            return { granted: false, retryAfter: retryAfter2, placeFor: 2 * patience, ahead: 0 };
          }
        }
        if (!mailbox && asksAt < known.renewAt) {
          const [seen] = await this.#table.run("readPlace", key, idOf3(token));
          if (seen) return this.#refused(request2, { ...seen, kept: 2 * patience }, known.renewAt);
        }
        const keptFor2 = mailbox ? patience : 3 * patience;
        const row = await this.#takeOrJoin(request2, keptFor2, mailbox ?? nobody);
        if (booleanColumn(row?.granted)) return this.#granted(request2, numberOf(row?.fence));
        return this.#refused(request2, row, asksAt + patience, mailbox);
      }
      /** Takes the lock, or a place in its queue. */
      async #takeOrJoin(request2, keptFor2, mailbox) {
        const { key, shownName, token, ttl, limit } = request2;
        const most3 = Math.min(limit, Number.MAX_SAFE_INTEGER);
        const values = [idOf3(token), `${ttl}`, `${most3}`, `${keptFor2}`, mailbox];
        const ask = () => this.#table.run("acquireQueued", key, shownName, token, ...values);
        return (await ask())[0] ?? (await ask())[0];
      }
      #granted({ key, token }, fence) {
        this.forget(key, token);
        return { granted: true, fence };
      }
      #refused({ key, token }, row = {}, renewAt, mailbox) {
        const [retryAfter2, placeFor] = [timeOf(row.life), timeOf(row.kept ?? null)];
        const refusal3 = { granted: false, retryAfter: retryAfter2, placeFor };
        if (placeFor === void 0) return refusal3;
        if (mailbox) {
          this.#places.set(key + token, newPlace2);
          return refusal3;
        }
        const ahead2 = numberOf(row.ahead);
        const present = clock.monotonic();
        const freeAt = present + (retryAfter2 ?? Infinity);
        const firstUntil = ahead2 === 0 ? Math.min(present + firstFor2, freeAt) : -Infinity;
        this.#places.set(key + token, { renewAt, firstUntil, freeAt });
        return { ...refusal3, ahead: ahead2 };
      }
    };
  }
});

// src/stores/postgres/relay.ts
var PendingRelease, Relay;
var init_relay = __esm({
  "src/stores/postgres/relay.ts"() {
    "use strict";
    init_next_tick();
    init_time_limit();
    PendingRelease = class {
      /** Resolves to whether the lock was held. */
      released;
      #timeout;
      #settled;
      #heir;
      /** Whether a request may still join the release. */
      #isOpen = true;
      #successor;
      #fence;
      constructor(handover, timeout) {
        this.#timeout = timeout;
        this.#heir = handover.heir;
        this.released = this.#carryOut(handover);
      }
      async #carryOut({ pass: pass2, release: release2 }) {
        await new Promise((resolve2) => nextTick(resolve2));
        this.#isOpen = false;
        this.#fence = this.#successor && await pass2(this.#successor);
        return this.#fence !== void 0 || release2();
      }
      /** Resolves to the fence if the lock was passed to this successor. */
      async join(successor) {
        const isHeir = (this.#heir ?? successor.token) === successor.token;
        if (this.#isOpen && !this.#successor && isHeir) {
          this.#successor = successor;
          await this.released;
          return this.#fence;
        }
        return this.settled();
      }
      /** Resolves once the release has ended or failed. Waits no longer than the time limit: the connection may be dead. */
      async settled() {
        this.#settled ??= within(this.#timeout, "no answer", this.released, "idle").catch(() => {
        });
        await this.#settled;
      }
    };
    Relay = class {
      #timeout;
      /** By the key of the lock. */
      #pending = /* @__PURE__ */ new Map();
      /** @param timeout how long a release may delay the requests behind it, in milliseconds. */
      constructor(timeout) {
        this.#timeout = timeout;
      }
      /** Resolves to whether the lock was held. */
      async release(key, handover) {
        const previous = this.#pending.get(key);
        const release2 = async () => {
          await previous?.settled();
          return handover.release();
        };
        const pending = new PendingRelease({ ...handover, release: release2 }, this.#timeout);
        this.#pending.set(key, pending);
        try {
          return await pending.released;
        } finally {
          if (this.#pending.get(key) === pending) this.#pending.delete(key);
        }
      }
      /** Resolves to the fence if a release passes the lock to this request. If not, the request must be sent. */
      join(key, successor) {
        return this.#pending.get(key)?.join(successor);
      }
      /** Resolves once no release is in flight that a request could overtake. */
      async settled(key) {
        await this.#pending.get(key)?.settled();
      }
    };
  }
});

// src/stores/postgres/schema.ts
function quotedTable(owner, table) {
  const must = requirements(owner);
  must(TypeError, typeof table === "string", "table", "be a string", table);
  const rule = "be the name of a table, of letters, digits and _, or schema.table";
  must(RangeError, names2.test(table), "table", rule, table);
  return table.replace(/[^.]+/g, '"$&"');
}
var defaultTable3, names2, createTable2;
var init_schema = __esm({
  "src/stores/postgres/schema.ts"() {
    "use strict";
    init_arguments();
    defaultTable3 = "dlock_locks";
    names2 = /^([A-Za-z_][A-Za-z0-9_]{0,62}\.)?[A-Za-z_][A-Za-z0-9_]{0,62}$/;
    createTable2 = (table) => `CREATE TABLE ${table} (
  key     bytea       PRIMARY KEY,
  name    text        NOT NULL,
  token   text        NOT NULL DEFAULT '',
  ends    timestamptz NOT NULL DEFAULT 'epoch',
  fence   bigint      NOT NULL DEFAULT 0,
  awaited timestamptz NOT NULL DEFAULT 'epoch',
  holders jsonb,
  queue   jsonb
) WITH (fillfactor = 50)`;
  }
});

// src/stores/postgres/queue-statements.ts
var live, without, countOf, reserveForFirst, change2, acquireQueued, readPlace, releaseQueued;
var init_queue_statements = __esm({
  "src/stores/postgres/queue-statements.ts"() {
    "use strict";
    init_queue_policy();
    init_statements2();
    live = (table) => `
held AS MATERIALIZED (
  SELECT asked.*, ends, fence, awaited, holders, queue,
    CASE WHEN ends > statement_timestamp() THEN ${holderOf("row")} ELSE '' END AS holder,
    token = '' AS is_open
  FROM asked JOIN ${table} AS row ON key = id FOR UPDATE OF row
),
live AS MATERIALIZED (
  SELECT held.*,
    holder NOT IN ('', '>shared', mine, '>' || place) AS closed,
    coalesce((
      SELECT jsonb_object_agg(each.key, value)
      FROM jsonb_each(CASE WHEN holder = '>shared' THEN holders END) AS each
      WHERE CAST(value ->> 0 AS float8) > now), '{}') AS sharers,
    coalesce((
      SELECT jsonb_agg(value ORDER BY ordinality)
      FROM jsonb_array_elements(queue) WITH ORDINALITY AS each
      WHERE CAST(value ->> 1 AS float8) > now), '[]') AS places
  FROM held
)`;
    without = (places, id) => `coalesce((
    SELECT jsonb_agg(value ORDER BY ordinality)
    FROM jsonb_array_elements(${places}) WITH ORDINALITY AS each
    WHERE value ->> 0 <> ${id}), '[]')`;
    countOf = (sharers) => `(SELECT count(*) FROM jsonb_object_keys(${sharers}))`;
    reserveForFirst = `
calling AS MATERIALIZED (
  SELECT settled.*, places -> 0 AS next, coalesce(calls AND alone = ''
    AND ${countOf("sharers")} < CAST(places -> 0 ->> 2 AS float8), false) AS fits
  FROM settled
),
called AS MATERIALIZED (
  SELECT calling.*,
    CASE WHEN fits AND next ->> 2 = '1' THEN '>' || (next ->> 0) ELSE alone END AS single,
    CASE WHEN fits AND next ->> 2 <> '1'
      THEN sharers || jsonb_build_object('>' || (next ->> 0), jsonb_build_array(now + ${reservationTtl}))
      ELSE sharers END AS several,
    is_open AND alone LIKE '>%' AND alone = holder AS stays
  FROM calling
)`;
    change2 = (table) => `
changed AS (
  UPDATE ${table} AS row SET
    token = CASE WHEN several <> '{}' THEN '>shared' WHEN stays THEN '' ELSE single END,
    ends = CASE
      WHEN several <> '{}' THEN (
        SELECT to_timestamp(max(CAST(value ->> 0 AS float8)) / 1000) FROM jsonb_each(several))
      WHEN fits THEN to_timestamp((now + ${reservationTtl}) / 1000)
      ELSE alone_ends END,
    fence = called.fence,
    awaited = called.awaited,
    holders = CASE WHEN stays THEN called.holders ELSE nullif(several, '{}') END,
    queue = nullif(CASE WHEN fits THEN places - 0 ELSE places END, '[]')
  FROM called WHERE key = id
  RETURNING called.*
),
told AS (
  SELECT pg_notify(places -> rank ->> 3, ms || ' ' || encode(id, 'hex')) AS told
  FROM changed, LATERAL (VALUES (0, 0), (1, ${alarms[0]}),
    (nullif(greatest(least(jsonb_array_length(places) - 1, ${backupWaiterOffset + 1}), 1), 1), ${alarms[1]})) AS alarms(rank, ms)
  WHERE (fits OR moved AND rank = 0) AND places -> rank IS NOT NULL
)`;
    acquireQueued = (table) => `
WITH asked AS MATERIALIZED (
  SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS shown, CAST($3 AS text) AS mine,
    CAST($4 AS text) AS place, ${milliseconds("$5")} AS life, ${milliseconds("$6")} AS most,
    ${milliseconds("$7")} AS patience, CAST($8 AS text) AS mailbox, ${now3} AS now, ${setLockTimeout("$9")}
),
created AS (
  INSERT INTO ${table} (key, name, token, ends, fence, holders)
  SELECT id, shown, CASE WHEN most = 1 THEN mine ELSE '>shared' END,
    statement_timestamp() + life * interval '1 ms', CAST(now * 1000 AS bigint),
    CASE WHEN most > 1 THEN jsonb_build_object(mine, jsonb_build_array(now + life, CAST(now * 1000 AS bigint))) END
  FROM asked ON CONFLICT (key) DO NOTHING RETURNING fence
),${live(table)},
asking AS MATERIALIZED (
  SELECT live.*, holder = mine OR jsonb_exists(sharers, mine) AS owned,
    holder = '>' || place OR jsonb_exists(sharers, '>' || place) AS reserved,
    sharers - ('>' || place) AS others,
    ${without("places", "place")} AS behind,
    coalesce((
      SELECT ordinality - 1 FROM jsonb_array_elements(places) WITH ORDINALITY AS each
      WHERE value ->> 0 = place), jsonb_array_length(places)) AS rank
  FROM live
),
decided AS MATERIALIZED (
  SELECT asking.*, CASE WHEN reserved THEN 0 ELSE rank END AS ahead,
    -- A lock that is neither held nor reserved waits for nobody: those in the queue may be dead.
    NOT owned AND NOT closed AND (reserved OR most = 1 OR rank = 0 OR others = '{}')
      AND ${countOf("others")} < most AS granted,
    greatest(fence + 1, CAST(now * 1000 AS bigint)) AS minted
  FROM asking
),
placed AS MATERIALIZED (
  SELECT decided.*, patience * least(greatest(ahead, 1), ${maxRankFactor}) AS kept,
    NOT owned AND NOT granted AND patience > 0 AS waits
  FROM decided
),
settled AS MATERIALIZED (
  SELECT id, now, mine, holder, holders, is_open, owned OR granted AS granted, waits, most, ahead, closed, kept, ends,
    CASE WHEN granted THEN minted ELSE fence END AS fence,
    coalesce(CAST(sharers -> mine ->> 1 AS bigint), CASE WHEN granted THEN minted ELSE fence END) AS own_fence,
    granted AND most > 1 AS calls, false AS moved,
    CASE WHEN owned OR granted OR waits THEN awaited ELSE ${interest} END AS awaited,
    CASE WHEN granted AND most = 1 THEN mine WHEN granted OR holder = '>shared' THEN '' ELSE holder END AS alone,
    CASE WHEN granted THEN statement_timestamp() + life * interval '1 ms' ELSE ends END AS alone_ends,
    CASE WHEN granted AND most = 1 THEN '{}'
      WHEN granted THEN others || jsonb_build_object(mine, jsonb_build_array(now + life, minted))
      WHEN waits THEN others ELSE sharers END AS sharers,
    CASE WHEN granted THEN behind
      WHEN NOT waits THEN places
      WHEN reserved THEN entry || behind
      WHEN rank < jsonb_array_length(places) THEN jsonb_set(places, ARRAY[CAST(rank AS text)], entry -> 0)
      ELSE places || entry END AS places
  FROM placed, LATERAL (
    SELECT jsonb_build_array(jsonb_build_array(place, now + kept, most, mailbox)) AS entry) AS entries
),${reserveForFirst},${change2(table)}
SELECT granted, CAST(own_fence AS text) AS fence,
  CASE WHEN waits THEN rest + ahead * ${stagger} ELSE rest END AS life,
  CASE WHEN waits THEN kept END AS kept, CASE WHEN waits THEN ahead END AS ahead,
  (SELECT count(told) FROM told) AS told
FROM changed, LATERAL (
  SELECT CASE WHEN most = 1 OR closed THEN CAST(extract(epoch FROM ends - statement_timestamp()) * 1000 AS float8)
    ELSE (SELECT min(CAST(value ->> 0 AS float8)) FROM jsonb_each(sharers)) - now END AS rest
) AS holding
UNION ALL SELECT true, CAST(fence AS text), NULL, NULL, NULL, 0 FROM created`;
    readPlace = (table) => `
SELECT ahead, rest + ahead * ${stagger} AS life
FROM (
  SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS place, ${now3} AS now, ${setLockTimeout("$3")}
) AS asked JOIN ${table} AS row ON key = id,
LATERAL (
  SELECT ordinality - 1 AS ahead FROM jsonb_array_elements(queue) WITH ORDINALITY AS each
  WHERE value ->> 0 = place
) AS rank,
LATERAL (
  SELECT CASE WHEN token = '>shared' THEN (SELECT min(CAST(value ->> 0 AS float8)) FROM jsonb_each(holders)) - now
    ELSE CAST(extract(epoch FROM ends - statement_timestamp()) * 1000 AS float8) END AS rest
) AS holding
WHERE ${holderOf("row")} <> '' AND rest + ahead * ${stagger} > 0`;
    releaseQueued = (table) => `
WITH asked AS MATERIALIZED (
  SELECT ${keyOf("$1")} AS id, CAST($2 AS text) AS mine, CAST($3 AS text) AS place, CAST($4 AS text) AS heir,
    CAST($5 AS text) AS channel, ${now3} AS now, ${setLockTimeout("$6")}
),${live(table)},
leaving AS MATERIALIZED (
  SELECT live.*, holder = mine OR jsonb_exists(sharers, mine) AS ours,
    holder = '>' || place OR jsonb_exists(sharers, '>' || place) AS reserved,
    heir <> '' AND holder = mine AS inherited,
    sharers - mine - ('>' || place) AS others,
    ${without(without("places", "place"), "heir")} AS behind
  FROM live
),
settled AS MATERIALIZED (
  SELECT id, channel, now, holder, holders, is_open, ours, fence, awaited, NOT inherited AS calls,
    coalesce(places -> 0 ->> 0 = place, false) AS moved,
    (ours OR reserved) AND NOT inherited AND behind = '[]' AND awaited > statement_timestamp() AS is_awaited,
    CASE WHEN inherited THEN '>' || heir WHEN closed THEN holder ELSE '' END AS alone,
    CASE WHEN inherited THEN to_timestamp((now + ${reservationTtl}) / 1000)
      WHEN closed THEN ends ELSE statement_timestamp() END AS alone_ends,
    others AS sharers, behind AS places
  FROM leaving
),${reserveForFirst},${change2(table)}
SELECT ours, CASE WHEN is_awaited THEN pg_notify(channel, '-1 ' || encode(id, 'hex')) IS NOT NULL END AS woken,
  (SELECT count(told) FROM told) AS told
FROM changed`;
  }
});

// src/stores/postgres/table.ts
var statements, mostAttempts2, Table2;
var init_table2 = __esm({
  "src/stores/postgres/table.ts"() {
    "use strict";
    init_clock();
    init_rows();
    init_errors3();
    init_queue_statements();
    init_schema();
    init_statements2();
    statements = {
      acquire,
      acquireQueued,
      readPlace,
      extend,
      relay,
      release,
      releaseQueued,
      watch: watch2,
      notify,
      sweep: sweep2
    };
    mostAttempts2 = 50;
    Table2 = class {
      #query;
      #name;
      /** For each operation, in milliseconds. */
      #timeout;
      #texts = /* @__PURE__ */ new Map();
      /** @throws TypeError or RangeError for an invalid name. */
      constructor(query, name, timeout) {
        this.#query = query;
        this.#name = quotedTable("PostgresStore", name);
        this.#timeout = timeout;
      }
      /** Repeats a statement that the server has rolled back, until the time limit. */
      async run(operation2, ...values) {
        const end = clock.monotonic() + this.#timeout;
        for (let attempt2 = 1; ; attempt2++) {
          try {
            const answer = await this.#query(this.#text(operation2), [...values, `${this.#timeout}`]);
            return rowsOf(answer);
          } catch (error) {
            const state = sqlStateOf(error) ?? "";
            if (state === noSuchTable3) throw this.#missing(error);
            const isFinal = attempt2 === mostAttempts2 || clock.monotonic() >= end;
            if (!rolledBack2.has(state) || isFinal) throw error;
          }
        }
      }
      /** Runs in a transaction of the caller, through `query`, which may return rows in any form. */
      async pass(query, ...values) {
        return columnOf(await query(pass(this.#name), values)).length === 1;
      }
      #text(operation2) {
        const text = this.#texts.get(operation2) ?? statements[operation2](this.#name);
        this.#texts.set(operation2, text);
        return text;
      }
      /** An error that shows how to create the table. It keeps the code, which programs may check. */
      #missing(cause) {
        const how = `create it, for example in a migration:
${createTable2(this.#name)};`;
        const error = new Error(`there is no table ${this.#name} on the search_path; ${how}`, {
          cause
        });
        return Object.assign(error, { code: noSuchTable3 });
      }
    };
  }
});

// src/stores/postgres/index.ts
var postgres_exports = {};
__export(postgres_exports, {
  PostgresStore: () => PostgresStore,
  schema: () => schema3
});
import { randomBytes as randomBytes4 } from "node:crypto";
function schema3(table = defaultTable3) {
  return createTable2(quotedTable("schema()", table));
}
var PostgresStore;
var init_postgres = __esm({
  "src/stores/postgres/index.ts"() {
    "use strict";
    init_time_limit();
    init_options();
    init_replies();
    init_requests();
    init_sha256();
    init_sweep2();
    init_access();
    init_answers2();
    init_listener();
    init_queue3();
    init_relay();
    init_schema();
    init_table2();
    PostgresStore = class {
      ttl;
      timeout;
      ordered;
      #access;
      #prefix;
      #channel;
      #table;
      #queue;
      #sweep;
      /** Undefined if two callers may use different databases. */
      #relay;
      #listener;
      /** @throws TypeError or RangeError for an unsupported client or invalid options. */
      constructor(client, options3) {
        const limits = { prefix: textPrefixes, others: ["table", "listener"] };
        const { prefix, ttl, timeout } = readOptions("PostgresStore", options3, limits);
        const { table = defaultTable3, listener } = options3 ?? {};
        this.#access = accessTo2(client, timeout, listener);
        const { query, openListener, usesOneDatabase } = this.#access;
        this.ttl = ttl;
        this.timeout = timeout;
        this.ordered = usesOneDatabase;
        this.#relay = usesOneDatabase ? new Relay(timeout) : void 0;
        this.#prefix = prefix;
        this.#table = new Table2(query, table, timeout);
        this.#queue = new Queue3(this.#table);
        this.#sweep = new Sweep(async () => booleanColumn((await this.#table.run("sweep"))[0]?.more));
        this.#channel = table.split(".").at(-1) ?? table;
        if (!openListener) return;
        const mailbox = `dlock_${randomBytes4(16).toString("hex")}`;
        this.#listener = new PostgresListener({
          open: openListener,
          channels: [mailbox, this.#channel],
          notify: (channel2, payload) => this.#table.run("notify", channel2, payload),
          timeout
        });
      }
      get connected() {
        return this.#access.isConnected?.();
      }
      get obstacle() {
        return this.#access.obstacle();
      }
      async acquire(name, token, ttl, patience) {
        checkMarkedRequest("acquire", token, ttl);
        const successor = { token, ttl };
        const [key, shownName] = this.#lock(name);
        const joined = await this.#relay?.join(key, successor);
        const passed = joined ?? await this.#takeReserved(key, successor);
        if (passed !== void 0) return { granted: true, fence: passed };
        const request2 = { key, shownName, ...successor, limit: 1 };
        const mailbox = this.#listener?.mailbox;
        const isQueued = patience !== void 0 && (mailbox || this.#queue.has(key, token));
        if (isQueued) return this.#queue.acquire(request2, patience, mailbox);
        const [row] = await this.#table.run("acquire", key, shownName, token, `${ttl}`);
        const [holder, fence, life] = [row?.token, numberOf(row?.fence), numberOf(row?.life)];
        if (typeof holder !== "string" || fence < 1) throw unexpected(row);
        if (holder === token) return { granted: true, fence };
        if (patience !== void 0) return this.#queue.acquire(request2, patience);
        return { granted: false, retryAfter: Math.max(life, 0), holder: holder.slice(0, 8) };
      }
      async acquireShared(name, token, ttl, limit, patience) {
        checkMarkedRequest("acquire", token, ttl);
        const [key, shownName] = this.#lock(name);
        await this.#relay?.settled(key);
        const request2 = { key, shownName, token, ttl, limit };
        return this.#queue.acquire(request2, patience ?? 0, this.#listener?.mailbox);
      }
      /** Takes the lock if a notification has said that it is reserved for this store. */
      async #takeReserved(key, successor) {
        if (!this.#listener?.takeReservation(key)) return void 0;
        return this.#queue.takeReserved(key, successor);
      }
      async extend(name, token, ttl) {
        checkMarkedRequest("extend", token, ttl);
        const [row] = await this.#table.run("extend", this.#key(name), token, `${ttl}`);
        return booleanColumn(row?.ours);
      }
      async release(name, token, heir) {
        checkMarkedRequest("release", token, 0);
        const key = this.#key(name);
        this.#queue.forget(key, token);
        this.#sweep.begin();
        const release2 = () => this.#release(key, token, heir);
        if (!this.#relay) return release2();
        const pass2 = (to) => this.#queue.pass(key, token, to, heir && idOf3(heir));
        return this.#relay.release(key, { heir, pass: pass2, release: release2 });
      }
      async #release(key, token, heir) {
        if (heir === void 0) {
          const [row2] = await this.#table.run("release", key, token, this.#channel);
          if (row2) return booleanColumn(row2.ours);
        }
        if (heir !== void 0) this.#queue.reserved(key, heir);
        const ids = [idOf3(token), heir === void 0 ? "" : idOf3(heir)];
        const [row] = await this.#table.run("releaseQueued", key, token, ...ids, this.#channel);
        return row !== void 0 && booleanColumn(row.ours);
      }
      /** At the isolation level REPEATABLE READ, it fails with a serialization error if the lock has changed meanwhile. */
      record(query, name, token, heir, ttl) {
        return this.#table.pass(query, this.#key(name), token, heir, `${ttl}`);
      }
      async watch(name, wake) {
        if (!this.#listener) throw new Error("This client cannot listen");
        const [key, shownName] = this.#lock(name);
        const watch3 = await this.#listener.watch(key, wake);
        try {
          const marked = this.#table.run("watch", key, shownName);
          await within(this.timeout, "not watching", marked, "idle");
          return watch3;
        } catch (error) {
          await watch3[Symbol.asyncDispose]();
          throw error;
        }
      }
      settled() {
        return this.#sweep.settled();
      }
      /** A hash: text cannot hold every name, an index no long ones, and a collation may take two names for the same. */
      #key(name) {
        return sha256(this.#prefix + name);
      }
      /** The key, and the name for people who read the table: short, and in ASCII, which any encoding can store. */
      #lock(name) {
        const text = (this.#prefix + name).slice(0, 100);
        return [this.#key(name), text.replace(/[^ -~]/g, "?")];
      }
    };
  }
});

// src/stores/redis/batcher.ts
async function sendOne(request2) {
  try {
    request2.resolve(await request2.sendAlone());
  } catch (error) {
    request2.reject(error);
  }
}
function isErrorReply(error) {
  return /^[A-Z]{2,} /.test(`${error?.message}`);
}
var Batcher;
var init_batcher = __esm({
  "src/stores/redis/batcher.ts"() {
    "use strict";
    init_context();
    init_next_tick();
    Batcher = class {
      #sendAll;
      #maxSize;
      #pending = [];
      /** @param maxSize of a batch. The server does nothing else while it runs one. */
      constructor(sendAll, maxSize) {
        this.#sendAll = sendAll;
        this.#maxSize = maxSize;
      }
      /**
       * Resolves to the answer to this request.
       *
       * @param keys the key of the lock first.
       * @param sendAlone sends this request by itself: if it is the only one, or if the batch did not carry it out.
       */
      send(keys, args, sendAlone) {
        if (this.#maxSize === 1) return sendAlone();
        return new Promise((resolve2, reject) => {
          const request2 = { keys, args, sendAlone, resolve: resolve2, reject };
          if (this.#pending.push(request2) === 1) nextTick(() => this.#flush());
        });
      }
      /** Sends pending requests for this lock at once, so that they stay ahead of a request that is not batched. */
      flush(lock) {
        if (this.#pending.some(({ keys }) => keys[0] === lock)) this.#flush();
      }
      #flush() {
        const requests = this.#pending;
        this.#pending = [];
        const [first] = requests;
        if (first && requests.length === 1) {
          void sendOne(first);
          return;
        }
        outsideCallers(() => {
          for (let start3 = 0; start3 < requests.length; start3 += this.#maxSize) {
            void this.#sendBatch(requests.slice(start3, start3 + this.#maxSize));
          }
        });
      }
      async #sendBatch(requests) {
        try {
          const keys = requests.flatMap((request2) => request2.keys);
          const args = requests.flatMap((request2) => request2.args);
          const answers = Object(await this.#sendAll(keys, args));
          for (const [index, request2] of requests.entries()) {
            if (Number(answers[index]) === 1) request2.resolve(1);
            else void sendOne(request2);
          }
        } catch (error) {
          const isRefused = isErrorReply(error);
          for (const request2 of requests) {
            if (isRefused) void sendOne(request2);
            else request2.reject(error);
          }
        }
      }
    };
  }
});

// src/stores/redis/lua-fragments.ts
var lifetime, basics, queueing, settling, calling;
var init_lua_fragments = __esm({
  "src/stores/redis/lua-fragments.ts"() {
    "use strict";
    init_queue_policy();
    lifetime = `
local function lifetime()
  local life = call('PTTL', KEYS[1])
  return life == -1 and 0 or math.max(life, 1)
end`;
    basics = `
local id, clock = redis.sha1hex(ARGV[1]), call('TIME')
local now = clock[1] * 1000 + math.floor(clock[2] / 1000)
local function ms(time) return string.format('%.0f', time) end`;
    queueing = `
local function leave(place)
  try('HDEL', places, place)
  return try('ZREM', queue, place) == 1
end
local function read(place)
  local kept, limit, mailbox = string.match(tostring(try('HGET', places, place)), '^(%d+) (%d+) (.*)$')
  return tonumber(kept) or 0, tonumber(limit) or 1, mailbox or ''
end
local function first()
  local place = try('ZRANGE', queue, 0, 0)[1]
  if not place then return end
  local kept, limit, mailbox = read(place)
  if kept > now then return place, limit, mailbox end
  if leave(place) then return first() end
end`;
    settling = `
local function count()
  call('ZREMRANGEBYSCORE', holders, '-inf', now)
  return call('ZCARD', holders)
end
local function settle(joins, life)
  local ends = tonumber(call('ZRANGE', holders, -1, -1, 'WITHSCORES')[2] or 0)
  if joins then ends = math.max(ends, now + life) end
  if ends <= now then return call('DEL', lock) end
  call('SET', lock, '>shared', 'PX', ms(ends - now))
  if joins then call('ZADD', holders, now + life, joins) end
  call('PEXPIRE', holders, ms(ends - now))
end`;
    calling = `
local function reserve(place, limit)
  if limit == 1 then call('SET', lock, '>' .. place, 'PX', ${reservationTtl})
  else settle('>' .. place, ${reservationTtl}) end
end
local function tell(mailbox, after)
  return mailbox == '' and 1 or try('PUBLISH', string.sub(mailbox, 2), after .. ' ' .. channel)
end
local function callNext(isNew)
  local place, limit, mailbox = first()
  if not place then return false end
  local held = call('GET', lock)
  local others = held == '>shared' and count() or 0
  if held and (others == 0 or others >= limit) then
    if isNew then tell(mailbox, 0) end
    return true
  end
  local heard = tell(mailbox, 0)
  if type(heard) ~= 'number' or not leave(place) then return false end
  if heard == 0 and string.sub(mailbox, 1, 1) == '!' then return callNext(isNew) end
  reserve(place, limit)
  local behind = try('ZRANGE', queue, 0, ${backupWaiterOffset})
  if #behind > 0 then tell(select(3, read(behind[1])), ${alarms[0]}) end
  if #behind > 1 then tell(select(3, read(behind[#behind])), ${alarms[1]}) end
  return true
end`;
  }
});

// src/stores/redis/scripts.ts
import { createHash as createHash3 } from "node:crypto";
function script(body) {
  const text = `local call, try = redis.call, redis.pcall${body}`;
  return { text, digest: createHash3("sha1").update(text).digest("hex") };
}
var mint, minted, tryScript, acquireScript, extendScript, giveBack, batchReleaseScript, releaseScript;
var init_scripts = __esm({
  "src/stores/redis/scripts.ts"() {
    "use strict";
    init_queue_policy();
    init_lua_fragments();
    mint = `
local fence = math.max((call('GET', KEYS[2]) or 0) + 1, clock[1] * 1000000 + clock[2])
call('SET', KEYS[2], fence, 'EX', '86400')
return fence`;
    minted = `
local fence = call('GET', KEYS[2])
if fence then return tonumber(fence) end`;
    tryScript = script(`
if not call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
  if call('GET', KEYS[1]) ~= ARGV[1] then ${lifetime}
    return -lifetime()
  end ${minted}
end
local clock = call('TIME') ${mint}`);
    acquireScript = script(`
local lock, _, queue, places, holders = unpack(KEYS)
local limit, channel = tonumber(ARGV[3]), ARGV[4]
${basics}${lifetime}${queueing}${settling}${calling}
local function refuse(life, isFront)
  call('SET', lock, '', 'NX', 'PX', 1)
  if not ARGV[5] then return {life, 0, 0} end
  first()
  if not try('ZSCORE', queue, id) then
    local side = isFront and 0 or -1
    local neighbour = try('ZRANGE', queue, side, side, 'WITHSCORES')[2] or 0
    try('ZADD', queue, neighbour + (isFront and -1 or 1), id)
  end
  local ahead = try('ZRANK', queue, id)
  if type(ahead) ~= 'number' then return {life, 0, 0} end
  local kept = ARGV[5] * math.min(math.max(ARGV[6] == '' and ahead / 8 or ahead, 1), ${maxRankFactor})
  local place = ms(now + kept) .. ' ' .. ARGV[3] .. ' ' .. ARGV[6]
  if type(try('HSET', places, id, place)) ~= 'number' then
    leave(id)
    return {life, 0, 0}
  end
  for _, key in ipairs({queue, places}) do
    if call('PTTL', key) < kept then call('PEXPIRE', key, ms(kept)) end
  end
  return {life > 0 and life + ahead * ${stagger} or 0, kept, ahead}
end
local held = call('GET', lock)
if held == ARGV[1] then ${minted}
else
  local isReserved = held == '>' .. id
  local isShared = held == '>shared' and (limit > 1 or type(try('ZSCORE', holders, '>' .. id)) == 'string')
  local others = isShared and count() or 0
  if held and others == 0 and not isReserved then return refuse(lifetime()) end
  if others == 0 or not call('ZSCORE', holders, ARGV[1]) then
    if others > 0 and call('ZREM', holders, '>' .. id) == 1 then
      isReserved = true
      others = others - 1
    end
    if others >= limit or others > 0 and not isReserved and (first() or id) ~= id then
      settle()
      local ends = call('ZRANGE', holders, 0, 0, 'WITHSCORES')[2]
      return refuse(limit == 1 and lifetime() or ends - now, isReserved)
    end
    if limit == 1 then call('SET', lock, ARGV[1], 'PX', ARGV[2]) else settle(ARGV[1], ARGV[2]) end
    leave(id)
    if limit > 1 then callNext() end
  end
end ${mint}`);
    extendScript = script(`
local lock, holders
${basics}${settling}
local function extend(token, ttl)
  local held = try('GET', lock)
  if held == token then return call('PEXPIRE', lock, ttl) end
  if type(held) == 'table' then return held.err end
  if held ~= '>shared' or holders == lock then return 0 end
  count()
  if call('ZREM', holders, token) == 0 then return 0 end
  settle(token, ttl)
  return 1
end
local answers = {}
for index = 1, #KEYS, 2 do
  lock, holders = KEYS[index], KEYS[index + 1]
  table.insert(answers, extend(ARGV[index], ARGV[index + 1]))
end
return answers`);
    giveBack = `
local function giveBack(lock, queue, token, channel)
  if try('GET', lock) ~= token then return 0 end
  local waiting = try('ZCARD', queue)
  if waiting ~= 0 and type(waiting) == 'number' then return 0 end
  call('DEL', lock)
  try('PUBLISH', channel, '')
  return 1
end`;
    batchReleaseScript = script(`${giveBack}
local answers, channel = {}, #KEYS[1] - ARGV[#ARGV] + 1
for index = 1, #ARGV - 1 do
  local lock = KEYS[2 * index - 1]
  answers[index] = giveBack(lock, KEYS[2 * index], ARGV[index], string.sub(lock, channel))
end
return answers`);
    releaseScript = script(`${giveBack}
if not ARGV[3] and giveBack(KEYS[1], KEYS[2], ARGV[1], ARGV[2]) == 1 then return 1 end
local lock, queue, places, holders = unpack(KEYS)
local channel, heir = ARGV[2], ARGV[3]
${basics}${queueing}${settling}${calling}
local held = call('GET', lock)
local wasFirst = first() == id
leave(id)
local ours, reserved = held == ARGV[1], held == '>' .. id
if held == '>shared' then
  count()
  ours = call('ZREM', holders, ARGV[1]) == 1
  reserved = call('ZREM', holders, '>' .. id) == 1
  if ours or reserved then settle() end
elseif ours and heir then
  heir = redis.sha1hex(heir)
  leave(heir)
  reserve(heir, 1)
  return 1
elseif ours or reserved then
  call('DEL', lock)
end
if not callNext(wasFirst) and (ours or reserved) then try('PUBLISH', channel, '') end
return ours and 1 or 0`);
  }
});

// src/stores/redis/sender.ts
function reasonToRetry(error) {
  const { message } = Object(error);
  const reasons = /\b(NOSCRIPT|TRYAGAIN|(?:ASK|(?<=redirections.*)MOVED)(?= \d)|READONLY):? /i;
  return reasons.exec(`${message}`)?.[1]?.toUpperCase();
}
var reconnectionInterval, ScriptSender;
var init_sender = __esm({
  "src/stores/redis/sender.ts"() {
    "use strict";
    init_clock();
    init_pauses();
    reconnectionInterval = 1e3;
    ScriptSender = class {
      #access;
      #timeout;
      /** Scripts that the server has run before, and so can run by their digest. */
      #cached = /* @__PURE__ */ new Set();
      #reconnection = Promise.resolve();
      #nextReconnection = -Infinity;
      /** @param timeout how long to retry a script by default, in milliseconds. */
      constructor(access2, timeout) {
        this.#access = access2;
        this.#timeout = timeout;
      }
      /**
       * Resolves to the reply. A script that the server knows is sent as its digest, which saves about a kilobyte.
       *
       * @param retryFor how long to retry, in milliseconds.
       */
      send(script2, keys, args, retryFor = this.#timeout) {
        const { evaluate, evaluateDigest } = this.#access;
        const retry = (error) => this.#retry(error, script2, keys, args, retryFor);
        if (evaluateDigest && this.#cached.has(script2)) {
          return evaluateDigest(script2.digest, keys, args).catch(retry);
        }
        return evaluate(script2.text, keys, args).then((reply) => {
          this.#cached.add(script2);
          return reply;
        }, retry);
      }
      /**
       * Retries after these errors, and throws all others:
       *
       * - NOSCRIPT: the server has lost the script (a restart, `SCRIPT FLUSH`), or a node of a cluster has not run it yet.
       *   The text is then sent at least once, whatever `retryFor` is.
       * - TRYAGAIN, ASK, MOVED: a slot is moving to another node, and neither node has all of the keys.
       * - READONLY: after a failover, the client is still connected to the old master, which is now a replica. Reconnecting
       *   helps at most once.
       */
      async #retry(firstError, { text }, keys, args, retryFor) {
        const end = clock.monotonic() + retryFor;
        let error = firstError;
        let hasReconnected = false;
        for (const ms2 of growingPauses(10, 500)) {
          const reason = reasonToRetry(error);
          const isStillReplica = reason === "READONLY" && hasReconnected;
          const isTextUnsent = reason === "NOSCRIPT" && error === firstError;
          const isOver = !isTextUnsent && clock.monotonic() > end;
          if (!reason || isStillReplica || isOver) {
            Reflect.deleteProperty(Object(error), "command");
            throw error;
          }
          if (reason === "READONLY") {
            await this.#reconnect();
            hasReconnected = true;
          }
          if (reason !== "NOSCRIPT") await pause(ms2);
          try {
            return await this.#access.evaluate(text, keys, args);
          } catch (next) {
            error = next;
          }
        }
      }
      /**
       * Reconnects the client, once for all requests that fail within a second: others may use the client too, and it may
       * be set to use this replica.
       */
      #reconnect() {
        const now4 = clock.monotonic();
        if (now4 >= this.#nextReconnection && this.#access.isConnected() !== false) {
          this.#reconnection = this.#access.reconnect();
          this.#nextReconnection = now4 + reconnectionInterval;
        }
        return this.#reconnection;
      }
    };
  }
});

// src/stores/redis/subscriber.ts
function newSubscription() {
  let settle = () => {
  };
  const confirmed = new Promise((resolve2) => settle = resolve2);
  return { confirmed, settle };
}
var RedisSubscriber;
var init_subscriber = __esm({
  "src/stores/redis/subscriber.ts"() {
    "use strict";
    init_time_limit();
    init_watchers();
    RedisSubscriber = class {
      mailbox;
      #open;
      #watchers = new Watchers();
      /** By watched channel. */
      #subscriptions = /* @__PURE__ */ new Map();
      /** By channel: an UNSUBSCRIBE in flight. A new subscription to the channel waits for it. */
      #unsubscriptions = /* @__PURE__ */ new Map();
      #timeout;
      #connection;
      /** Resolves once the connection has its mailbox. Never settles if it is closed before. */
      #connected = Promise.resolve();
      /** Whether the server has confirmed the subscription to the mailbox on this connection. */
      #hasMailbox = false;
      constructor(open, mailbox, timeout) {
        this.#open = open;
        this.mailbox = mailbox;
        this.#timeout = timeout;
      }
      /** Resolves once the server has confirmed the subscription. */
      watch(channel2, wake) {
        const subscribe2 = () => {
          const known = this.#connection && this.#subscriptions.get(channel2);
          const { confirmed } = known ?? this.#subscribe(channel2);
          return within(this.#timeout, "not subscribed", confirmed, "idle");
        };
        return this.#watchers.watch(channel2, wake, subscribe2, () => this.#unsubscribe(channel2));
      }
      /** Whether this process watches `channel`, and its mailbox works. */
      isListening(channel2) {
        const isConnected = this.#hasMailbox && this.#connection?.isReady() !== false;
        return isConnected && this.#watchers.has(channel2);
      }
      /**
       * Replaces the connection, if there is one. After a failover it may still lead to the old master. PUBLISH counts only
       * subscribers on its own server, so scripts on the new master would take this process for dead.
       */
      reconnect() {
        if (!this.#connection) return;
        this.#close();
        this.#openConnection();
      }
      #subscribe(channel2) {
        const connection = this.#connection ?? this.#openConnection();
        const subscription = newSubscription();
        this.#subscriptions.get(channel2)?.settle(subscription.confirmed);
        this.#subscriptions.set(channel2, subscription);
        void this.#subscribeOn(connection, channel2, this.#connected);
        return subscription;
      }
      /**
       * Subscribes once the connection is `ready`. Resolves after the answer, whatever it is. If another connection has
       * taken over, this does nothing, since that one subscribes to all watched channels.
       */
      #subscribeOn(connection, channel2, ready) {
        const subscription = this.#subscriptions.get(channel2);
        const subscribe2 = async () => {
          await ready;
          await this.#unsubscriptions.get(channel2);
          const isWatched = this.#subscriptions.has(channel2);
          if (isWatched && connection === this.#connection) await connection.subscribe(channel2);
        };
        const request2 = subscribe2();
        const settle = () => {
          const isReplaced = this.#connection && connection !== this.#connection;
          if (!isReplaced) subscription?.settle(request2);
        };
        return request2.then(settle, settle);
      }
      #openConnection() {
        const connection = this.#open({
          message: (channel2, text) => this.#receive(channel2, text),
          reconnected: () => {
            if (connection === this.#connection) this.#resubscribe(connection, Promise.resolve());
          },
          clientReconnected: () => {
            if (connection === this.#connection) this.reconnect();
          }
        });
        this.#connection = connection;
        this.#resubscribe(connection, connection.connect());
        return connection;
      }
      /**
       * Subscribes to the mailbox and all watched channels once the server can be `reached`. Messages may have been missed
       * before, so every watcher is woken, even if its subscription fails.
       */
      #resubscribe(connection, reached) {
        this.#hasMailbox = false;
        let isReached = false;
        const connected = reached.then(() => {
          isReached = true;
          return this.#openMailbox(connection);
        });
        this.#connected = connected;
        connected.catch(() => {
          const isLost = isReached && connection.isReady() === false;
          if (connected === this.#connected && !isLost) this.#close();
        });
        for (const channel2 of this.#subscriptions.keys()) {
          const wake = () => this.#watchers.wake(channel2);
          void this.#subscribeOn(connection, channel2, connected).then(wake);
        }
      }
      async #openMailbox(connection) {
        await connection.subscribe(this.mailbox);
        if (connection === this.#connection) this.#hasMailbox = true;
      }
      #receive(channel2, text) {
        if (channel2 !== this.mailbox) {
          this.#watchers.wake(channel2);
          return;
        }
        const [, after = "", lock = ""] = /^(\d+) (.*)$/s.exec(text) ?? [];
        this.#watchers.wake(lock, Number(after) > 0 ? { after: Number(after) } : {});
      }
      /** Called when nobody watches the channel any more. If nobody watches any channel, the connection is closed. */
      #unsubscribe(channel2) {
        this.#subscriptions.delete(channel2);
        if (this.#watchers.isEmpty) {
          this.#close();
          return;
        }
        if (!this.#connection) return;
        const forget = () => {
          if (this.#unsubscriptions.get(channel2) === done) this.#unsubscriptions.delete(channel2);
        };
        const done = this.#connection.unsubscribe(channel2).then(forget, forget);
        this.#unsubscriptions.set(channel2, done);
      }
      #close() {
        const connection = this.#connection;
        this.#connection = void 0;
        this.#hasMailbox = false;
        this.#unsubscriptions.clear();
        const close3 = async () => connection?.close();
        close3().catch(() => {
        });
      }
    };
  }
});

// src/stores/redis/locks.ts
import { randomBytes as randomBytes5 } from "node:crypto";
function fenceKey(key) {
  return `\0${key}`;
}
function queueKeys(key) {
  return [`\0\0\0\0${key}`, `\0\0\0\0\0${key}`];
}
function holdersKey(key) {
  return `\0\0\0\0\0\0\0\0${key}`;
}
function parseBoolean2(reply) {
  const number = integer(reply);
  if (number === 0 || number === 1) return number === 1;
  throw unexpected(reply);
}
function integer(reply) {
  const number = typeof reply === "string" && `${Number(reply)}` === reply ? Number(reply) : reply;
  if (Number.isSafeInteger(number)) return number;
  throw unexpected(reply);
}
function positive(reply) {
  const number = integer(reply);
  if (number > 0) return number;
  throw unexpected(reply);
}
var maxBatch, RedisLocks;
var init_locks2 = __esm({
  "src/stores/redis/locks.ts"() {
    "use strict";
    init_options();
    init_replies();
    init_requests();
    init_batcher();
    init_scripts();
    init_sender();
    init_subscriber();
    maxBatch = 100;
    RedisLocks = class {
      ttl;
      timeout;
      ordered = true;
      #access;
      #prefix;
      #subscriber;
      #extensions;
      #releases;
      #sender;
      /** @param store the name of the class, for messages. */
      constructor(store2, access2, options3) {
        const { prefix, ttl, timeout } = readOptions(store2, options3, { prefix: textPrefixes });
        this.ttl = ttl;
        this.timeout = timeout;
        this.#prefix = prefix;
        this.#access = access2;
        const batchSize2 = access2.hasOneServer ? maxBatch : 1;
        const sendBatch = (script2, keys, args) => this.#sender.send(script2, keys, args, 0);
        this.#extensions = new Batcher((keys, args) => sendBatch(extendScript, keys, args), batchSize2);
        this.#releases = new Batcher((keys, args) => {
          const keyLength = Buffer.byteLength(`${keys[0]}`);
          return sendBatch(batchReleaseScript, keys, [...args, `${keyLength}`]);
        }, batchSize2);
        const mailbox = `${prefix}\0${randomBytes5(16).toString("hex")}`;
        this.#subscriber = new RedisSubscriber(access2.openSubscriber, mailbox, timeout);
        this.#sender = new ScriptSender(access2, timeout);
      }
      get connected() {
        return this.#access.isConnected();
      }
      async acquire(name, token, ttl, patience) {
        if (patience !== void 0) return this.acquireShared(name, token, ttl, 1, patience);
        const [key, args] = this.#prepareAcquire(name, token, ttl);
        const number = integer(await this.#sender.send(tryScript, [key, fenceKey(key)], args));
        return number > 0 ? { granted: true, fence: number } : { granted: false, retryAfter: -number || void 0 };
      }
      async acquireShared(name, token, ttl, limit, patience) {
        const [key, args] = this.#prepareAcquire(name, token, ttl);
        args.push(`${Math.min(limit, Number.MAX_SAFE_INTEGER)}`, key);
        const isWoken = this.#subscriber.isListening(key);
        if (patience !== void 0) {
          const mark = this.#access.hasOneServer ? "!" : "?";
          args.push(`${patience}`, isWoken ? mark + this.#subscriber.mailbox : "");
        }
        const keys = [key, fenceKey(key), ...queueKeys(key), holdersKey(key)];
        const reply = await this.#sender.send(acquireScript, keys, args);
        if (!Array.isArray(reply)) return { granted: true, fence: positive(reply) };
        const [life = -1, placeFor = -1, ahead2 = -1] = reply.map(integer);
        if (Math.min(life, placeFor, ahead2) < 0 || reply.length !== 3) throw unexpected(reply);
        const refused = { granted: false, retryAfter: life || void 0 };
        if (placeFor === 0) return refused;
        return { ...refused, placeFor, ahead: isWoken ? void 0 : ahead2 };
      }
      /** Returns the key of the lock, and the arguments that both acquire scripts take first. */
      #prepareAcquire(name, token, ttl) {
        checkMarkedRequest("acquire", token, ttl);
        const key = this.#prefix + name;
        this.#releases.flush(key);
        return [key, [token, `${ttl}`]];
      }
      async extend(name, token, ttl, limit) {
        checkMarkedRequest("extend", token, ttl);
        const key = this.#prefix + name;
        const holders = limit === 1 ? key : holdersKey(key);
        const keys = [key, holders];
        const args = [token, `${ttl}`];
        const sendAlone = async () => {
          const answers = await this.#sender.send(extendScript, keys, args);
          return Array.isArray(answers) && answers.length === 1 ? answers[0] : answers;
        };
        return parseBoolean2(await this.#extensions.send(keys, args, sendAlone));
      }
      async release(name, token, heir = "") {
        checkMarkedRequest("release", token, 0);
        const key = this.#prefix + name;
        const [queue, places] = queueKeys(key);
        const args = heir ? [token, key, heir] : [token, key];
        const sendAlone = () => this.#sender.send(releaseScript, [key, queue, places, holdersKey(key)], args);
        const before = this.#access.connections?.();
        const canBatch = !heir && !this.#subscriber.isListening(key);
        const reply = canBatch ? this.#releases.send([key, queue], [token], sendAlone) : sendAlone();
        if (parseBoolean2(await reply)) return true;
        if (before && this.#access.connections?.().some((connection) => !before.includes(connection))) {
          throw new Error("the connection was lost meanwhile, and the lock may have been released");
        }
        return false;
      }
      watch(name, wake) {
        return this.#subscriber.watch(this.#prefix + name, wake);
      }
    };
  }
});

// src/base/shared-listeners.ts
var SharedListeners;
var init_shared_listeners = __esm({
  "src/base/shared-listeners.ts"() {
    "use strict";
    SharedListeners = class {
      #listen;
      #shared = /* @__PURE__ */ new WeakMap();
      /** @param listen adds the listener to the source, and returns a function that removes it. */
      constructor(listen2) {
        this.#listen = listen2;
      }
      /** Calls back each time that the source calls its listener, until the returned function is called. */
      add(source, callback) {
        const shared2 = this.#shared.get(source) ?? this.#share(source);
        const { callbacks, stop: stop2 } = shared2;
        callbacks.add(callback);
        return () => {
          if (!callbacks.delete(callback) || callbacks.size > 0) return;
          this.#shared.delete(source);
          stop2();
        };
      }
      #share(source) {
        const callbacks = /* @__PURE__ */ new Set();
        const callAll = () => {
          for (const callback of [...callbacks]) if (callbacks.has(callback)) callback();
        };
        const shared2 = { callbacks, stop: this.#listen(source, callAll) };
        this.#shared.set(source, shared2);
        return shared2;
      }
    };
  }
});

// src/stores/redis/reconnections.ts
function onReady(client, callback) {
  return listeners.add(client, callback);
}
var listeners;
var init_reconnections = __esm({
  "src/stores/redis/reconnections.ts"() {
    "use strict";
    init_shared_listeners();
    listeners = new SharedListeners((client, listener) => {
      client.on?.("ready", listener);
      return () => void client.off?.("ready", listener);
    });
  }
});

// src/stores/redis/index.ts
var redis_exports = {};
__export(redis_exports, {
  RedisStore: () => RedisStore
});
function hasOneServer(client) {
  return !client.getMasters && !client.getSentinelNode;
}
function evaluatorsOf(client) {
  if (client.getMasters && !client.withCommandOptions)
    return cluster4Evaluators(client);
  const unlimited = client.withCommandOptions?.({ timeout: 0 }) ?? client;
  const sender = () => client.isReady ? unlimited : client;
  return {
    evaluate: (script2, keys, args) => sender().eval(script2, { keys, arguments: args }),
    evaluateDigest: (digest, keys, args) => sender().evalSha(digest, { keys, arguments: args })
  };
}
function cluster4Evaluators(client) {
  const by = (command) => (script2, keys, args) => client.sendCommand(keys[0], false, [command, script2, `${keys.length}`, ...keys, ...args]);
  return { evaluate: by("EVAL"), evaluateDigest: by("EVALSHA") };
}
async function reconnect(client) {
  if (client.options?.socket?.reconnectStrategy === false || client.listenerCount("error") === 0) {
    throw new Error(
      "the client is connected to a replica, which refuses writes, and cannot reconnect: it needs a reconnectStrategy and a listener for 'error'"
    );
  }
  const connections = Array.from({ length: client.totalClients ?? 1 });
  await Promise.allSettled(connections.map(() => client.sendCommand(["QUIT"])));
}
function createSubscriber(client, events) {
  const connection = client.duplicate?.({ clientSideCache: void 0 });
  if (!connection?.subscribe) throw new TypeError("This client cannot subscribe");
  connection.on("error", () => {
  });
  const stopListening = onReady(client, events.clientReconnected);
  const receive = (text, channel2) => events.message(channel2, text);
  let connecting;
  return {
    async connect() {
      if (client.isReady === false && hasOneServer(client)) await new Promise(() => {
      });
      connecting = connection.connect().finally(() => {
        connecting = void 0;
      });
      await connecting;
      connection.on("ready", events.reconnected);
    },
    subscribe: (channel2) => connection.subscribe(channel2, receive),
    unsubscribe: (channel2) => connection.unsubscribe(channel2),
    isReady: () => connection.isReady,
    async close() {
      stopListening();
      const isConnecting = connecting || connection.isReady === false && !client.getMasters;
      if (connection.isOpen && isConnecting) await connectionAttempt(connection, connecting);
      await (connection.destroy ? connection.destroy() : connection.disconnect?.());
    }
  };
}
function connectionAttempt(connection, connecting) {
  return new Promise((resolve2) => {
    connection.on("ready", resolve2);
    connection.on("error", resolve2);
    connecting?.finally(resolve2).catch(() => {
    });
  });
}
var RedisStore;
var init_redis = __esm({
  "src/stores/redis/index.ts"() {
    "use strict";
    init_clients();
    init_locks2();
    init_reconnections();
    RedisStore = class extends RedisLocks {
      /** @throws TypeError or RangeError for another client, or invalid options. */
      constructor(client, options3) {
        checkClient("redis", client);
        const access2 = {
          ...evaluatorsOf(client),
          openSubscriber: (events) => createSubscriber(client, events),
          isConnected: () => client.isReady,
          reconnect: async () => hasOneServer(client) && reconnect(client),
          hasOneServer: hasOneServer(client)
        };
        super("RedisStore", access2, options3);
      }
    };
  }
});

// node_modules/ms/index.js
var require_ms = __commonJS({
  "node_modules/ms/index.js"(exports, module) {
    var s = 1e3;
    var m = s * 60;
    var h = m * 60;
    var d = h * 24;
    var w = d * 7;
    var y = d * 365.25;
    module.exports = function(val, options3) {
      options3 = options3 || {};
      var type = typeof val;
      if (type === "string" && val.length > 0) {
        return parse3(val);
      } else if (type === "number" && isFinite(val)) {
        return options3.long ? fmtLong(val) : fmtShort(val);
      }
      throw new Error(
        "val is not a non-empty string or a valid number. val=" + JSON.stringify(val)
      );
    };
    function parse3(str) {
      str = String(str);
      if (str.length > 100) {
        return;
      }
      var match = /^(-?(?:\d+)?\.?\d+) *(milliseconds?|msecs?|ms|seconds?|secs?|s|minutes?|mins?|m|hours?|hrs?|h|days?|d|weeks?|w|years?|yrs?|y)?$/i.exec(
        str
      );
      if (!match) {
        return;
      }
      var n = parseFloat(match[1]);
      var type = (match[2] || "ms").toLowerCase();
      switch (type) {
        case "years":
        case "year":
        case "yrs":
        case "yr":
        case "y":
          return n * y;
        case "weeks":
        case "week":
        case "w":
          return n * w;
        case "days":
        case "day":
        case "d":
          return n * d;
        case "hours":
        case "hour":
        case "hrs":
        case "hr":
        case "h":
          return n * h;
        case "minutes":
        case "minute":
        case "mins":
        case "min":
        case "m":
          return n * m;
        case "seconds":
        case "second":
        case "secs":
        case "sec":
        case "s":
          return n * s;
        case "milliseconds":
        case "millisecond":
        case "msecs":
        case "msec":
        case "ms":
          return n;
        default:
          return void 0;
      }
    }
    function fmtShort(ms2) {
      var msAbs = Math.abs(ms2);
      if (msAbs >= d) {
        return Math.round(ms2 / d) + "d";
      }
      if (msAbs >= h) {
        return Math.round(ms2 / h) + "h";
      }
      if (msAbs >= m) {
        return Math.round(ms2 / m) + "m";
      }
      if (msAbs >= s) {
        return Math.round(ms2 / s) + "s";
      }
      return ms2 + "ms";
    }
    function fmtLong(ms2) {
      var msAbs = Math.abs(ms2);
      if (msAbs >= d) {
        return plural(ms2, msAbs, d, "day");
      }
      if (msAbs >= h) {
        return plural(ms2, msAbs, h, "hour");
      }
      if (msAbs >= m) {
        return plural(ms2, msAbs, m, "minute");
      }
      if (msAbs >= s) {
        return plural(ms2, msAbs, s, "second");
      }
      return ms2 + " ms";
    }
    function plural(ms2, msAbs, n, name) {
      var isPlural = msAbs >= n * 1.5;
      return Math.round(ms2 / n) + " " + name + (isPlural ? "s" : "");
    }
  }
});

// src/base/give-back.ts
async function giveBack2(request2) {
  const { acquires, ttl, longestPause: longestPause3, release: release2 } = request2;
  const begun = clock.monotonic();
  const settled2 = acquires.settled();
  const pauses = () => growingPauses(shortestPause2, longestPause3);
  const isAnswered = (pause3) => release2(pause3).then(
    () => true,
    () => false
  );
  for (const pause3 of pauses()) {
    if (acquires.end < Infinity || clock.monotonic() >= begun + ttl) break;
    await isAnswered(pause3);
    await Promise.race([idlePause(pause3), settled2]);
  }
  await settled2;
  const forgotten = Math.max(begun, acquires.end) + ttl;
  for (const pause3 of pauses()) {
    const isLast = acquires.isOver;
    const answered = await isAnswered(pause3);
    if (isLast && (answered || clock.monotonic() >= forgotten)) return;
    await idlePause(pause3);
  }
}
var PendingRequests, PendingExtensions, shortestPause2;
var init_give_back = __esm({
  "src/base/give-back.ts"() {
    "use strict";
    init_clock();
    init_pauses();
    PendingRequests = class {
      #timeout;
      #underWay = 0;
      /** Callbacks for when none is in flight. */
      #onSettled;
      #hasFailed = false;
      #end = -Infinity;
      constructor(timeout) {
        this.#timeout = timeout;
      }
      add(request2) {
        this.#underWay += 1;
        request2.then(
          () => this.#settle(0),
          () => {
            this.#hasFailed = true;
            this.#settle(this.#timeout);
          }
        );
        return this;
      }
      /**
       * Whether every request was answered, so that the last answer still holds. After a failure it may not: the failed
       * request may have been carried out after the store sent that answer.
       */
      get isAnswered() {
        return this.#underWay === 0 && !this.#hasFailed;
      }
      /** From when on none can take effect, by the monotonic clock. Infinity while one is in flight. */
      get end() {
        return this.#underWay > 0 ? Infinity : this.#end;
      }
      get isOver() {
        return this.isAnswered || clock.monotonic() >= this.end;
      }
      /** Resolves once none is in flight. */
      async settled() {
        if (this.#underWay === 0) return;
        this.#onSettled ??= [];
        const waiting = this.#onSettled;
        await new Promise((resolve2) => waiting.push(resolve2));
      }
      /** Resolves once none can take effect any more. */
      async over() {
        while (!this.isOver) {
          await this.settled();
          if (this.end < Infinity) await idlePause(this.end - clock.monotonic());
        }
      }
      #settle(ms2) {
        this.#underWay -= 1;
        this.#end = Math.max(this.#end, clock.monotonic() + ms2);
        if (this.#underWay > 0 || !this.#onSettled) return;
        for (const settled2 of this.#onSettled.splice(0)) settled2();
      }
    };
    PendingExtensions = class {
      /** Undefined for most leases. */
      #all;
      get areOver() {
        return this.certainLife(Infinity) === Infinity;
      }
      add(ttl, request2) {
        this.#all = [...this.#all ?? [], { ttl, request: request2 }];
      }
      /**
       * The time to live that is certain if the lease is now extended to `ttl`: a shorter extension may arrive after it.
       */
      certainLife(ttl) {
        this.#all = this.#all?.filter(({ request: request2 }) => clock.monotonic() < request2.end);
        return Math.min(ttl, ...(this.#all ?? []).map((extension) => extension.ttl));
      }
    };
    shortestPause2 = 50;
  }
});

// src/stores/quorum/poll.ts
var Poll;
var init_poll = __esm({
  "src/stores/quorum/poll.ts"() {
    "use strict";
    init_clock();
    init_errors();
    Poll = class {
      #majority;
      #isYes;
      /** Undefined while the answer is pending. */
      #results = /* @__PURE__ */ new Map();
      #onResult = () => {
      };
      constructor(majority, isYes) {
        this.#majority = majority;
        this.#isYes = isYes;
      }
      /** Asks these voters. A new question to the same voter replaces its earlier answer. */
      ask(voters, question) {
        for (const voter of voters) {
          const settle = (result) => {
            this.#results.set(voter, result);
            this.#onResult();
          };
          this.#results.set(voter, void 0);
          question(voter).then(
            (value) => settle({ status: "fulfilled", value }),
            (reason) => settle({ status: "rejected", reason })
          );
        }
      }
      get yes() {
        return this.#votersWith((answer) => this.#isYes(answer));
      }
      get no() {
        return this.#votersWith((answer) => !this.#isYes(answer));
      }
      /** All answers so far, without failures. */
      get answers() {
        return [...this.#results.values()].flatMap(
          (result) => result?.status === "fulfilled" ? [result.value] : []
        );
      }
      /** Whether a majority has said yes. */
      get isWon() {
        return this.yes.length >= this.#majority;
      }
      /** Whether so many have said no that a majority for yes is impossible. */
      get isLost() {
        return this.no.length > this.#results.size - this.#majority;
      }
      /** Whether so many have failed that a majority of answers is impossible. */
      get isFailed() {
        const failed = [...this.#results.values()].filter((result) => result?.status === "rejected");
        return failed.length > this.#results.size - this.#majority;
      }
      /** Whether every voter has answered or failed. */
      get isComplete() {
        return ![...this.#results.values()].includes(void 0);
      }
      /** Resolves once `condition` is true, every voter has answered or failed, or `ms` milliseconds have passed. */
      until(condition, ms2 = Infinity) {
        return new Promise((resolve2) => {
          const timer = ms2 < Infinity ? clock.setTimer(resolve2, ms2) : void 0;
          this.#onResult = () => {
            if (!condition() && !this.isComplete) return;
            clock.clearTimer(timer);
            resolve2();
          };
          this.#onResult();
        });
      }
      /** The error for a poll without a majority. It lists the answer of each voter. */
      undecided() {
        const results = [...this.#results.values()];
        const said = results.map((result, index) => `store ${index + 1}: ${this.#describe(result)}`);
        const reasons = results.flatMap(
          (result) => result?.status === "rejected" ? [result.reason] : []
        );
        return new AggregateError(reasons, `there is no majority (${said.join("; ")})`);
      }
      #describe(result) {
        if (!result) return "no answer yet";
        if (result.status === "fulfilled") return this.#isYes(result.value) ? "yes" : "no";
        return reasonOf(result.reason);
      }
      #votersWith(matches) {
        return [...this.#results].flatMap(
          ([voter, result]) => result?.status === "fulfilled" && matches(result.value) ? [voter] : []
        );
      }
    };
  }
});

// src/stores/quorum/acquire.ts
async function acquireMajority(members, majority, request2, limit) {
  const { name, token, ttl } = request2;
  const ask = (member) => member.acquire(request2, limit);
  const undo = (member) => member.undoAcquire(name, token, limit);
  const poll = new Poll(majority, ({ granted: granted2 }) => granted2);
  poll.ask(members, ask);
  const maxTime = Math.min(limit, ttl) / 2;
  const end = clock.monotonic() + maxTime;
  let maxPauses;
  for (let round = 1; ; round++) {
    const isLast = clock.monotonic() >= end;
    const answerTime = await awaitMajority(poll, majority);
    maxPauses ??= growingPauses(answerTime * members.length, maxTime / 2);
    const maxPause = maxPauses.next().value;
    await hearRest(poll, answerTime, isLast ? Infinity : maxPause);
    if (poll.isWon) return { granted: true };
    if (poll.isFailed || isLast && !poll.isLost) throw poll.undecided();
    const { yes, no } = poll;
    await Promise.allSettled(yes.map(undo));
    if (poll.isLost && (isLast || round >= maxRounds2 || yes.length === 0)) {
      for (const member of members) undo(member).catch(() => {
      });
      return refusal2(poll.answers, majority);
    }
    await pause(Math.random() * maxPause);
    poll.ask([...yes, ...no], ask);
  }
}
async function awaitMajority(poll, majority) {
  const start3 = clock.monotonic();
  await poll.until(() => poll.isWon || poll.isFailed || poll.answers.length >= majority);
  return clock.monotonic() - start3 + 1;
}
async function hearRest(poll, answerTime, patience) {
  const isOver = () => poll.isWon || poll.isFailed;
  await poll.until(() => isOver() || poll.isLost, patience);
  await poll.until(isOver, answerTime);
}
function refusal2(answers, majority) {
  const refusals2 = answers.flatMap((answer) => answer.granted ? [] : [answer]);
  const missing = majority - (answers.length - refusals2.length);
  const times = refusals2.flatMap(({ retryAfter: retryAfter2 }) => retryAfter2 ?? []).sort((a, b) => a - b);
  const holder = refusals2.map((answer) => answer.holder).find(Boolean);
  return { granted: false, retryAfter: times[missing - 1], holder };
}
var maxRounds2;
var init_acquire = __esm({
  "src/stores/quorum/acquire.ts"() {
    "use strict";
    init_clock();
    init_pauses();
    init_poll();
    maxRounds2 = 5;
  }
});

// src/stores/quorum/backlog.ts
var maxUnanswered, Backlog;
var init_backlog = __esm({
  "src/stores/quorum/backlog.ts"() {
    "use strict";
    init_clock();
    maxUnanswered = 100;
    Backlog = class {
      #timeout;
      #unanswered = 0;
      /** Since when requests have been waiting without any answer, by the monotonic clock. */
      #silentSince = 0;
      /** When the next single request may pass. */
      #nextProbe = 0;
      constructor(timeout) {
        this.#timeout = timeout;
      }
      /**
       * Sends a request. If the backlog is full and the member has been silent for its `timeout`, it usually rejects
       * instead.
       */
      async send(request2) {
        const now4 = clock.monotonic();
        if (this.#unanswered === 0) this.#silentSince = now4;
        const silence = now4 - this.#silentSince;
        if (this.#unanswered >= maxUnanswered && silence > this.#timeout) {
          if (now4 < this.#nextProbe) throw new Error("it has not answered for some time");
          this.#nextProbe = now4 + silence;
        }
        this.#unanswered += 1;
        try {
          return await request2();
        } finally {
          this.#unanswered -= 1;
          this.#silentSince = clock.monotonic();
          this.#nextProbe = 0;
        }
      }
    };
  }
});

// src/stores/quorum/checked-store.ts
var CheckedStore;
var init_checked_store = __esm({
  "src/stores/quorum/checked-store.ts"() {
    "use strict";
    init_replies();
    init_backlog();
    CheckedStore = class {
      #store;
      #backlog;
      constructor(store2, timeout) {
        this.#store = store2;
        this.#backlog = new Backlog(timeout);
      }
      async acquire({ name, token, isShared }, ttl) {
        const store2 = this.#store;
        const answer = await this.#backlog.send(
          async () => isShared ? store2.acquireShared?.(name, token, ttl, Infinity) : store2.acquire(name, token, ttl)
        );
        const { granted: granted2, retryAfter: retryAfter2, holder } = Object(answer);
        if (granted2 === true) return { granted: granted2 };
        const isTime = typeof retryAfter2 === "number" && retryAfter2 >= 0;
        if (granted2 !== false || !(isTime || retryAfter2 === void 0)) throw unexpected(answer);
        return { granted: granted2, retryAfter: retryAfter2, holder };
      }
      async extend({ name, token, isShared }, ttl) {
        const limit = isShared ? Infinity : 1;
        return parseBoolean(
          await this.#backlog.send(() => this.#store.extend(name, token, ttl, limit))
        );
      }
      async release({ name, token }) {
        return parseBoolean(await this.#backlog.send(() => this.#store.release(name, token)));
      }
      async watch(name, wake) {
        if (!this.#store.watch) throw new TypeError("it wakes nobody");
        const watch3 = await this.#store.watch(name, wake);
        if (typeof watch3?.[Symbol.asyncDispose] !== "function") throw unexpected(watch3);
        return watch3;
      }
      async settled() {
        await this.#store.settled?.();
      }
    };
  }
});

// src/stores/quorum/votes.ts
function keyOf2(name, token) {
  return JSON.stringify([name, token]);
}
var Votes;
var init_votes = __esm({
  "src/stores/quorum/votes.ts"() {
    "use strict";
    init_clock();
    init_give_back();
    Votes = class {
      #timeout;
      #votes = /* @__PURE__ */ new Map();
      #sweepAt = 1;
      /** @param timeout how long a request that failed may still be carried out, in milliseconds. */
      constructor(timeout) {
        this.#timeout = timeout;
      }
      get all() {
        return [...this.#votes.values()];
      }
      find(name, token) {
        return this.#votes.get(keyOf2(name, token));
      }
      findOrAdd({ name, token, ttl, isShared }) {
        const known = this.find(name, token);
        if (known) {
          known.ttl = Math.max(known.ttl, ttl);
          return known;
        }
        this.#sweep();
        const vote = {
          name,
          token,
          isShared,
          acquires: new PendingRequests(this.#timeout),
          releases: new PendingRequests(this.#timeout),
          extensions: new PendingExtensions(),
          ttl,
          lastExtension: void 0,
          givenBack: void 0
        };
        this.#votes.set(keyOf2(name, token), vote);
        return vote;
      }
      delete(vote) {
        const key = keyOf2(vote.name, vote.token);
        if (this.#votes.get(key) === vote) this.#votes.delete(key);
      }
      /** Deletes votes for leases that have expired without a release, whenever the number of votes has doubled. */
      #sweep() {
        if (this.#votes.size < this.#sweepAt) return;
        const now4 = clock.monotonic();
        for (const vote of this.#votes.values()) {
          const start3 = Math.max(vote.acquires.end, vote.lastExtension?.start ?? -Infinity);
          if (start3 + vote.ttl <= now4) this.delete(vote);
        }
        this.#sweepAt = this.#votes.size * 2 + 1;
      }
    };
  }
});

// src/stores/quorum/member.ts
var Member;
var init_member = __esm({
  "src/stores/quorum/member.ts"() {
    "use strict";
    init_clock();
    init_give_back();
    init_time_limit();
    init_options();
    init_checked_store();
    init_votes();
    Member = class {
      #store;
      #timeout;
      #votes;
      /** Until then no background release is sent, by the monotonic clock. */
      #quietUntil = 0;
      constructor(store2) {
        this.#timeout = store2.timeout ?? defaults.timeout;
        this.#store = new CheckedStore(store2, this.#timeout);
        this.#votes = new Votes(this.#timeout);
      }
      /**
       * Rejects at once while a release of the same token is in flight, or may still be carried out late: it could undo
       * this acquire.
       */
      async acquire(request2, limit) {
        const vote = this.#votes.findOrAdd(request2);
        if (vote.givenBack) throw new Error("it has yet to give back what it granted before");
        return this.#within(limit, this.#acquire(vote, request2.ttl));
      }
      /**
       * Also rejects if the member has extended the lease, but may still carry out an earlier extension that would shorten
       * it again. That happens after a majority has answered the earlier extension, and this member has not.
       */
      async extend(request2, limit) {
        const { ttl } = request2;
        const vote = this.#votes.findOrAdd(request2);
        vote.lastExtension = { ttl, start: clock.monotonic() };
        const isCertain = vote.extensions.certainLife(ttl) === ttl;
        const isHeld = await this.#within(limit, this.#extend(vote, ttl));
        if (isHeld && !isCertain) throw new Error("an earlier extension may still shorten its life");
        return isHeld;
      }
      /**
       * Acquires the lock again for a lease that is valid until `end`, but that this member does not hold. The member
       * grants it until `end` at most. If the token has been released in the meantime, nothing happens; a later release
       * undoes this acquire like any other.
       *
       * An extension may overtake this acquire, and let the lease expire earlier. It is then sent again, but only while a
       * request can be late: after that, the lease may have been handed over, and its new holder may have extended it. For
       * the same reason nothing is released here. What remains at this member expires at `end`.
       */
      async renew(name, token, end) {
        const vote = this.#votes.find(name, token);
        const extension = vote?.lastExtension;
        if (!vote || !extension || vote.givenBack || vote.acquires.end === Infinity) return;
        const left = Math.min(end, extension.start + extension.ttl) - clock.monotonic();
        if (left < 1) return;
        await this.#acquire(vote, Math.floor(left)).catch(() => {
        });
        const newest = vote.lastExtension;
        if (!newest || newest === extension || vote.givenBack) return;
        if (clock.monotonic() > newest.start + this.#timeout) return;
        await this.#extend(vote, newest.ttl);
      }
      /** If the release fails, or an acquire may still follow it, it is repeated in the background. */
      async release(name, token, limit) {
        const vote = this.#votes.findOrAdd({ name, token, ttl: 0, isShared: false });
        const isLast = vote.acquires.isOver;
        const answer = this.#within(limit, this.#release(vote));
        if (vote.givenBack) return answer;
        const settle = () => isLast ? this.#votes.delete(vote) : this.#giveBack(vote);
        vote.givenBack = answer.then(settle, () => this.#giveBack(vote));
        return answer;
      }
      /** Releases what the member holds for the token, or may still grant to it. A no-op if that is certainly nothing. */
      async undoAcquire(name, token, limit) {
        if (this.#votes.find(name, token)) await this.release(name, token, limit);
      }
      watch(name, wake) {
        return this.#store.watch(name, wake);
      }
      /** Resolves once no release is left to be repeated in the background. */
      async settled() {
        await Promise.all(this.#votes.all.map(({ givenBack }) => givenBack));
        await this.#store.settled();
      }
      async #acquire(vote, ttl) {
        const request2 = this.#store.acquire(vote, ttl);
        vote.acquires.add(request2);
        const answer = await request2;
        const isSettled = vote.acquires.isAnswered && vote.extensions.areOver && !vote.givenBack;
        if (!answer.granted && isSettled) this.#votes.delete(vote);
        return answer;
      }
      #extend(vote, ttl) {
        const request2 = this.#store.extend(vote, ttl);
        vote.extensions.add(ttl, new PendingRequests(this.#timeout).add(request2));
        return request2;
      }
      #release(vote) {
        const request2 = this.#store.release(vote);
        vote.releases.add(request2);
        return request2;
      }
      /**
       * Repeats the release until it is certain. All background releases of a member take turns, so that a member in
       * trouble gets few requests: one at a time, and after a failure none until half of the next pause is over.
       */
      async #giveBack(vote) {
        const { acquires, ttl } = vote;
        const release2 = async (pause3) => {
          if (clock.monotonic() < this.#quietUntil) throw new Error("the member is in trouble");
          this.#quietUntil = clock.monotonic() + pause3 / 2;
          await this.#within(pause3, this.#release(vote));
          this.#quietUntil = 0;
        };
        await giveBack2({ acquires, ttl, longestPause: this.#timeout, release: release2 });
        await vote.releases.over();
        this.#votes.delete(vote);
      }
      /** The timer does not keep the process alive. The core has one that does. */
      #within(limit, answer) {
        return within(Math.min(limit, this.#timeout), "no answer", answer, "idle");
      }
    };
  }
});

// src/stores/quorum/index.ts
var quorum_exports = {};
__export(quorum_exports, {
  QuorumStore: () => QuorumStore
});
function verdict(poll) {
  if (poll.isWon) return true;
  if (poll.isLost) return false;
  throw poll.undecided();
}
function checkStores(stores2) {
  if (!Array.isArray(stores2) || stores2.length === 0) {
    throw new TypeError(
      `QuorumStore needs a list of stores, not ${stores2?.length === 0 ? "an empty one" : shown(stores2)}`
    );
  }
  for (const [index, store2] of stores2.entries()) {
    const operations = [store2?.acquire, store2?.extend, store2?.release];
    if (!operations.every((operation2) => typeof operation2 === "function")) {
      throw new TypeError(
        `Store ${index + 1} of a quorum must be a LockStore, not ${shown(store2)}`
      );
    }
    if (stores2.indexOf(store2) !== index) {
      throw new TypeError(`Store ${index + 1} of a quorum is in the list already: it has one vote`);
    }
  }
}
var shareOfTimeout2, QuorumStore;
var init_quorum = __esm({
  "src/stores/quorum/index.ts"() {
    "use strict";
    init_clock();
    init_shown();
    init_options();
    init_requests();
    init_acquire();
    init_member();
    init_poll();
    shareOfTimeout2 = 0.4;
    QuorumStore = class {
      ttl;
      timeout;
      /** True if all members are ordered. */
      ordered;
      /** The smallest `maxTtl` of the members. */
      maxTtl;
      /**
       * A quorum cannot enforce a finite limit. With a limit of two, three holders could each have another majority of
       * three members (AB, BC, AC), and no member would see more than two.
       */
      limits = "unlimited";
      /** Present if all members have it. Any two majorities share a member, which keeps out readers or writers. */
      acquireShared;
      #members;
      #majority;
      /**
       * @throws TypeError unless `stores` is a list of different stores, with at least one.
       * @throws TypeError or RangeError for invalid options.
       */
      constructor(stores2, options3) {
        checkStores(stores2);
        const limits = stores2.flatMap(({ maxTtl: maxTtl2 }) => maxTtl2 ?? []);
        if (limits.length > 0) this.maxTtl = Math.min(...limits);
        const { ttl, timeout } = readOptions("QuorumStore", options3, { maxTtl: this.maxTtl });
        this.ttl = ttl;
        this.timeout = timeout;
        this.ordered = stores2.every(({ ordered }) => ordered);
        if (stores2.every(({ acquireShared }) => acquireShared)) {
          this.acquireShared = (name, token, ttl2) => this.#acquire(name, token, ttl2, true);
        }
        this.#members = stores2.map((store2) => new Member(store2));
        this.#majority = Math.floor(stores2.length / 2) + 1;
      }
      /** Asks all members, and grants the lock if a majority of them does. */
      acquire(name, token, ttl) {
        return this.#acquire(name, token, ttl, false);
      }
      async #acquire(name, token, ttl, isShared) {
        checkRequest("acquire", token, ttl);
        const request2 = { name, token, ttl, isShared };
        return acquireMajority(this.#members, this.#majority, request2, this.#limit);
      }
      /**
       * True or false as soon as a majority says so. Members that say no, now or later, are then asked in the background to
       * take the lock again. So a member that was down, or restarted empty, gets its vote back, and the next one may go
       * down.
       *
       * Even so, two leases are never valid at the same time. A member takes the lock only if nobody holds it there, and
       * its vote counts only once it says yes to a later extension. So each valid lease still has a majority, and any two
       * majorities share a member.
       */
      async extend(name, token, ttl, limit = 1) {
        checkRequest("extend", token, ttl);
        const request2 = { name, token, ttl, isShared: limit > 1 };
        const end = clock.monotonic() + ttl;
        const asked = this.#members.map((member) => {
          const answer = member.extend(request2, this.#limit);
          return { member, answer };
        });
        const poll = new Poll(this.#majority, (isHeld) => isHeld);
        poll.ask(asked, ({ answer }) => answer);
        await poll.until(() => poll.isWon || poll.isLost || poll.isFailed);
        if (!verdict(poll)) return false;
        for (const { member, answer } of asked) {
          const renew = (isHeld) => isHeld ? void 0 : member.renew(name, token, end);
          answer.then(renew).catch(() => {
          });
        }
        return true;
      }
      /**
       * True if a majority still held the lock for this token, false if that is impossible; otherwise it throws. It asks
       * all members in any case, and repeats the request in the background to those that fail.
       */
      async release(name, token) {
        checkRequest("release", token, 0);
        const poll = new Poll(this.#majority, (wasHeld) => wasHeld);
        poll.ask(this.#members, (member) => member.release(name, token, this.#limit));
        const start3 = clock.monotonic();
        await poll.until(() => poll.isWon || poll.isLost || poll.isFailed);
        await poll.until(() => false, clock.monotonic() - start3 + 1);
        return verdict(poll);
      }
      /**
       * Resolves once a majority of the members is watched; rejects if that is impossible.
       *
       * Calls `wake` if a majority has woken within the time that a member may take to answer. A single member proves
       * nothing: it also wakes when a caller that was refused releases the votes that it got. If that counted, waiting
       * processes would wake each other endlessly.
       */
      async watch(name, wake) {
        const wokenAt = /* @__PURE__ */ new Map();
        let isClosed = false;
        const open = (member) => member.watch(name, () => {
          const now4 = clock.monotonic();
          wokenAt.set(member, now4);
          const recent = [...wokenAt.values()].filter((time) => time > now4 - this.#limit);
          if (recent.length >= this.#majority && !isClosed) wake();
        });
        const watches = this.#members.map(open);
        const close3 = async () => {
          isClosed = true;
          for (const watch3 of watches)
            watch3.then((opened) => opened[Symbol.asyncDispose]()).catch(() => {
            });
        };
        const poll = new Poll(this.#majority, () => true);
        poll.ask(watches, (watch3) => watch3);
        await poll.until(() => poll.isWon || poll.isFailed);
        if (poll.isWon) return { [Symbol.asyncDispose]: close3 };
        await close3();
        throw poll.undecided();
      }
      /**
       * Resolves once all members have released the locks that no lease holds any more. A member that does not answer
       * delays this by one time limit at most.
       */
      async settled() {
        const all2 = this.#members.map((member) => member.settled());
        await Promise.race([Promise.all(all2), idlePause(this.#limit)]);
      }
      get #limit() {
        return this.timeout * shareOfTimeout2;
      }
    };
  }
});

// src/cli/main.ts
import { once as once3 } from "node:events";

// src/open/errors.ts
var UsageError = class extends Error {
};

// src/open/store-url.ts
init_shown();
import { join as join8 } from "node:path";

// src/open/client.ts
import { Console } from "node:console";
import { Writable } from "node:stream";
import { isatty } from "node:tty";
var UnusableStore = class extends Error {
};
var connectTimeout = 5e3;
var notConnected = () => Promise.reject(new Error("not connected"));
async function loadClient(name, importClient) {
  try {
    return await importClient();
  } catch (error) {
    const { code } = error;
    if (code !== "ERR_MODULE_NOT_FOUND") throw error;
    throw new UnusableStore(
      `it needs the package ${name}: npm install dlock-js ${name}, or npx -p dlock-js -p ${name} dlock ...`
    );
  }
}
function muteClients() {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  globalThis.console = new Console(nowhere);
  for (const stream of isatty(2) ? ["stdout"] : ["stdout", "stderr"]) {
    Reflect.defineProperty(process, stream, { value: nowhere, configurable: true });
  }
}

// src/open/backends/dynamodb.ts
var scheme = {
  names: ["dynamodb"],
  form: "dynamodb://region/table[?endpoint=URL]",
  port: 443,
  isPortless: true,
  path: /./,
  honoured: "endpoint"
};
var sdk = "@aws-sdk/client-dynamodb";
var dynamodb = {
  schemes: [scheme],
  async load({ hosts: [region], path: table, credentials, parameters }, { prefix }) {
    if (credentials.username || credentials.password) {
      throw new UsageError(
        "a dynamodb:// URL holds no credentials: dlock finds them where the AWS CLI does, such as in AWS_PROFILE"
      );
    }
    if (prefix !== void 0) {
      throw new UsageError("--prefix is not for DynamoDB; to keep locks apart, name another table");
    }
    const { DynamoStore: DynamoStore2 } = await Promise.resolve().then(() => (init_dynamodb(), dynamodb_exports));
    const { DynamoDB } = await loadClient(sdk, () => import(sdk));
    const client = new DynamoDB({
      region: region?.host,
      endpoint: parameters.endpoint,
      requestHandler: { connectionTimeout: connectTimeout }
    });
    return new DynamoStore2(client, { table });
  }
};

// src/open/hosts.ts
import { statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
function hostAndPort({ host, port }) {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
function hostsAndPorts(hosts) {
  return hosts.map(hostAndPort).join();
}
var loopback = /^(localhost|ip6-localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\]|\[::ffff:7f00:1\])$/;
function identityOfHost({ host, port }) {
  const url = `http://${hostAndPort({ host, port })}`;
  const normal = URL.canParse(url) ? new URL(url).hostname.replace(/\.$/, "") : host;
  return `${loopback.test(normal) ? "localhost" : normal}:${port}`;
}
function identityOfFile(path) {
  for (let existing = path; ; existing = dirname(existing)) {
    try {
      const { dev, ino } = statSync(existing);
      return join(`${dev}:${ino}`, relative(existing, path));
    } catch (error) {
      if (existing === dirname(existing)) throw error;
    }
  }
}

// src/open/tls.ts
import { readFileSync } from "node:fs";
function tlsFiles(parameters, names3) {
  const [ca, cert, key] = names3.map((name) => parameters[name]);
  if (cert === void 0 !== (key === void 0)) {
    throw new UsageError(`the parameters ${names3[1]} and ${names3[2]} of a URL need each other`);
  }
  return () => {
    try {
      return {
        ...ca && { ca: readFileSync(ca) },
        ...cert && { cert: readFileSync(cert) },
        ...key && { key: readFileSync(key) }
      };
    } catch (error) {
      throw new UnusableStore(error.message);
    }
  };
}

// src/open/backends/etcd.ts
var plain = {
  names: ["etcd"],
  form: "etcd://[user:password@]host[:port][,host[:port]...]",
  port: 2379,
  isList: true
};
var files = ["cacert", "cert", "key"];
var secure = {
  ...plain,
  names: ["etcds"],
  form: "etcds://[user:password@]host[:port][,host[:port]...][?cacert=FILE&cert=FILE&key=FILE]",
  honoured: files.join(" ")
};
var etcd = {
  schemes: [plain, secure],
  async load({ scheme: scheme5, hosts, credentials, parameters }, options3) {
    const { username: user, password } = credentials;
    if (user === void 0 !== (password === void 0)) {
      throw new UsageError("the URL of etcd names a user and a password, or neither");
    }
    const tls = tlsFiles(parameters, files);
    const protocol = scheme5 === "etcds" ? "https" : "http";
    const endpoints = hosts.map((host) => `${protocol}://${hostAndPort(host)}`);
    const { EtcdStore: EtcdStore2 } = await Promise.resolve().then(() => (init_etcd(), etcd_exports));
    return new EtcdStore2(endpoints, { ...options3, user, password, tls: tls() });
  }
};

// src/open/backends/file.ts
import { fileURLToPath, pathToFileURL } from "node:url";

// src/open/url.ts
var grammar = /^[a-z+]+:\/\/(?:(?<user>[^:/?#]*)(?::(?<secret>[^/?#]*))?@)?(?<hosts>[^@/?#]*)(?:\/(?<path>[^@?#]*))?(?:\?(?<query>[^@#]*))?#?$/i;
function readUrl(url, scheme5) {
  const { names: names3, form, port, isList, isPortless, path: allowed = /^$/, socket } = scheme5;
  const malformed = new UsageError(
    `the URL of the store is not of the form ${form}; in a password or a path, @ is written %40, # %23 and ? %3F`
  );
  const parts = grammar.exec(url)?.groups;
  if (!parts) throw malformed;
  const { user = "", secret = "", hosts: list2 = "", path = "", query = "" } = parts;
  const read3 = readParameters(query, scheme5);
  const defaultPort = Number(read3.parameters.port ?? port ?? 1);
  const hosts = list2 === "" ? [] : list2.split(",").map((host) => readHost(host, defaultPort));
  const mostHosts = port === void 0 ? 0 : isList ? Infinity : 1;
  const file = port === void 0 ? `/${decoded(path)}` : read3.parameters[socket ?? ""];
  const address = file === void 0 ? hosts[0] : { path: file };
  const isValid = hosts.length <= mostHosts && (file === void 0 || file.startsWith("/")) && allowed.test(path) && defaultPort > 0 && !(isPortless && hosts.some((host) => host.port !== port));
  if (!address || !isValid) throw malformed;
  const username = user && { username: decoded(user) };
  const password = secret && { password: decoded(secret) };
  const credentials = { ...username, ...password };
  return { scheme: names3[0], credentials, hosts, address, path: decoded(path), ...read3 };
}
function readHost(text, defaultPort) {
  const { hostname = "", port = "" } = URL.canParse(`tcp://${text}`) ? new URL(`tcp://${text}`) : {};
  const host = { host: hostname.replace(/^\[(.*)\]$/, "$1"), port: Number(port || defaultPort) };
  if (hostname !== "" && host.port > 0) return host;
  throw new UsageError(
    "the URL of the store names no valid host and port; in a password, the characters @ : / ? # % must be percent-encoded"
  );
}
function readParameters(query, { names: names3, honoured = "", skipped = "", refused = {} }) {
  const known = honoured.split(/\s+/);
  const parameters = {};
  const ignored = [];
  for (const pair of query.split("&").filter(Boolean)) {
    const [, name, value] = /^([\w-]{1,40})=(.+)$/.exec(pair) ?? [];
    if (name === void 0 || value === void 0) {
      throw new UsageError(
        "the parameters in the URL of a store are not of the form name=value; in a password, ? is written %3F"
      );
    }
    const [, remedy] = Object.entries(refused).find(([key]) => key === pair || key === name) ?? [];
    if (remedy !== void 0) {
      throw new UsageError(`dlock cannot honour ${name} in ${names3[0]}:// URLs: ${remedy}`);
    }
    if (known.includes(name)) parameters[name] = decoded(value);
    else if (skipped.split(/\s+/).includes(name)) ignored.push(name);
    else {
      throw new UsageError(
        `dlock does not know the parameter ${name} of ${names3[0]}:// URLs; it knows ${known.join(" ") || "none"}`
      );
    }
  }
  return { parameters, skipped: ignored };
}
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new UsageError(
      "the URL of the store has an invalid percent-encoding; a % in a password or a path is written %25"
    );
  }
}

// src/open/backends/file.ts
function placeInDirectory(path) {
  return {
    name: pathToFileURL(path).href,
    skipped: [],
    identities: () => [identityOfFile(path)],
    async load({ prefix }) {
      if (prefix !== void 0) {
        throw new UsageError(
          "--prefix is for servers; to keep locks apart, name another directory"
        );
      }
      const { FileStore: FileStore2 } = await Promise.resolve().then(() => (init_file(), file_exports));
      return new FileStore2(path);
    }
  };
}
function readDirectory(url) {
  const isAbsolute2 = /^file:\/(?!\/[^/]|\/?$)/i.test(url) || /^file:\/\/(localhost)?\/./i.test(url);
  if (!isAbsolute2 || !URL.canParse(url) || /[?#]/.test(url)) {
    throw new UsageError(
      "the URL of a directory has its absolute path, percent-encoded, as in file:///var/lib/dlock"
    );
  }
  const parsed = new URL(url);
  decoded(parsed.pathname);
  try {
    return fileURLToPath(parsed);
  } catch (error) {
    throw new UsageError(`the URL of the store is invalid: ${error.message}`);
  }
}

// src/open/backends/memcached.ts
var scheme2 = { names: ["memcache"], form: "memcache://host[:port]", port: 11211 };
var memcached = {
  schemes: [scheme2],
  async load({ hosts: [address], credentials }, options3) {
    if (!address || credentials.username || credentials.password) {
      throw new UsageError(`dlock cannot log in to Memcached: its URL is ${scheme2.form}`);
    }
    const { MemcacheStore: MemcacheStore2 } = await Promise.resolve().then(() => (init_memcache(), memcache_exports));
    const { MemcacheClient } = await loadClient("memcache-client", () => import("memcache-client"));
    const server2 = new Address(address.host, address.port);
    return new MemcacheStore2(new MemcacheClient({ server: { server: server2 }, connectTimeout }), options3);
  }
};
var Address = class extends String {
  #parts;
  constructor(host, port) {
    super(`${host}:${port}`);
    this.#parts = [host, `${port}`];
  }
  split() {
    return this.#parts;
  }
};

// src/open/backends/mongodb.ts
init_errors();
init_time_limit();
var plain2 = {
  names: ["mongodb"],
  form: "mongodb://[user:password@]host[:port][,host[:port]...][/database]",
  port: 27017,
  isList: true,
  path: /^[^/]*$/,
  honoured: `collection replicaSet directConnection authSource authMechanism tls ssl tlsCAFile
    tlsCertificateKeyFile`,
  skipped: `appName compressors connectTimeoutMS journal maxIdleTimeMS maxPoolSize minPoolSize readConcernLevel
    readPreference retryReads retryWrites serverSelectionTimeoutMS socketTimeoutMS w wtimeoutMS`
};
var srv = {
  ...plain2,
  names: ["mongodb+srv"],
  form: "mongodb+srv://[user:password@]host[/database]",
  isList: false,
  isPortless: true
};
var mongodb = {
  schemes: [plain2, srv],
  async load(url, { prefix }) {
    if (prefix !== void 0) {
      throw new UsageError(
        "--prefix is not for MongoDB; to keep locks apart, name another collection with ?collection="
      );
    }
    const module = await Promise.resolve().then(() => (init_mongodb(), mongodb_exports));
    const library = await loadClient("mongodb", () => import("mongodb"));
    return () => openMongodb(module, library, url);
  }
};
async function openMongodb({ MongoStore: MongoStore2, indexes: indexes2 }, { MongoClient }, url) {
  const { collection = "dlock_locks", ...parameters } = url.parameters;
  let client;
  try {
    client = new MongoClient(uriOf(url, parameters), { serverSelectionTimeoutMS: connectTimeout });
    const locks = client.db().collection(collection);
    await within(connectTimeout, "not connected", locks.createIndexes(indexes2()));
    return new MongoStore2(locks);
  } catch (cause) {
    client?.close().catch(() => {
    });
    throw new UnusableStore(reasonOf(cause), { cause });
  }
}
function uriOf({ scheme: scheme5, credentials: { username, password = "" }, hosts, path }, parameters) {
  const user = username && `${[username, password].map(encodeURIComponent).join(":")}@`;
  const address = scheme5 === "mongodb+srv" ? hosts[0]?.host : hostsAndPorts(hosts);
  const query = new URLSearchParams(parameters);
  return `${scheme5}://${user ?? ""}${address}/${encodeURIComponent(path)}?${query}`;
}

// src/open/backends/mysql.ts
import { isIP } from "node:net";

// src/open/user.ts
import { userInfo } from "node:os";
function listedUser() {
  try {
    return userInfo();
  } catch (error) {
    const { info } = error;
    if (info?.code === "ENOENT") return void 0;
    throw new UnusableStore(`the list of users cannot be read: ${error.message}`);
  }
}

// src/open/backends/sql.ts
init_errors();
init_time_limit();
var connectionLimit = 2;
function connectTimeoutOf(seconds = "0") {
  if (/^\d{1,6}$/.test(seconds)) return 1e3 * Number(seconds) || connectTimeout;
  throw new UsageError("the connect_timeout in the URL of the store is a number of seconds");
}
async function openDatabase(tlsOptions2, timeout, create) {
  const opened = [];
  const open = async () => {
    for (const [index, tls] of tlsOptions2.entries()) {
      const database = create(tls);
      opened.push(database);
      try {
        await ensureTable(database);
        return database.store;
      } catch (error) {
        if (index === tlsOptions2.length - 1 || !database.isTlsMismatch(error)) throw error;
      }
    }
    throw new Error("there are no TLS options to try");
  };
  try {
    return await within(timeout, "not connected", open());
  } catch (cause) {
    for (const database of opened) database.end().catch(() => {
    });
    if (cause instanceof UnusableStore) throw cause;
    throw new UnusableStore(reasonOf(cause), { cause });
  }
}
async function ensureTable(database) {
  try {
    await database.store.release("the table", "nobody");
  } catch (error) {
    if (!database.isTableMissing(error)) throw error;
    await createTable(database);
  }
}
async function createTable({ run: run2, createTable: statement }) {
  try {
    await run2(statement.replace("CREATE TABLE", "CREATE TABLE IF NOT EXISTS"));
  } catch (cause) {
    throw new UnusableStore(
      `the table of the locks is missing, and could not be created (${reasonOf(cause)}); create it by: ${oneLine(statement)}`,
      { cause }
    );
  }
}
function oneLine(statement) {
  return `${statement.replace(/--.*$/gm, "").replace(/\s+/g, " ").trim()};`;
}

// src/open/backends/mysql.ts
var files2 = ["ssl-ca", "ssl-cert", "ssl-key"];
var scheme3 = {
  names: ["mysql", "mariadb"],
  form: "mysql://[user[:password]@]host[:port]/database, or mysql:///database?socket=/path for a socket",
  port: 3306,
  path: /^[^/]+$/,
  socket: "socket",
  honoured: `table socket ssl-mode ${files2.join(" ")} ssl sslaccept connect_timeout`,
  skipped: `allowPublicKeyRetrieval characterEncoding charset collation connection_limit encoding parseTime pool
    pool_timeout reconnect serverTimezone socket_timeout statement_cache_size timezone useUnicode`,
  refused: {
    "ssl=false": "write ssl-mode=DISABLED",
    sslMode: "write it as ssl-mode",
    sslcert: "name the authority in ssl-ca",
    sslmode: "write it as ssl-mode",
    tls: "name an ssl-mode",
    useSSL: "name an ssl-mode"
  }
};
var mysql = {
  schemes: [scheme3],
  canShare: false,
  async load(url, { prefix }) {
    const { table, connect_timeout } = url.parameters;
    const readTlsOptions = tlsOptionsOf(url);
    const connectTimeout2 = connectTimeoutOf(connect_timeout);
    if (prefix !== void 0) {
      throw new UsageError(
        "--prefix is not for MySQL; to keep locks apart, name another table with ?table="
      );
    }
    const module = await Promise.resolve().then(() => (init_mysql(), mysql_exports));
    new module.MysqlStore(notConnected, { table });
    const library = await loadClient("mysql2", () => import("mysql2/promise"));
    return () => openMysql(module, library, url, readTlsOptions(), connectTimeout2);
  }
};
var modes = ["DISABLED", "PREFERRED", "REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY"];
function modeOf(parameters) {
  const { ssl, sslaccept } = parameters;
  if (sslaccept === "strict" || ssl?.startsWith("{") && !/"rejectUnauthorized":\s*false/.test(ssl)) {
    return "VERIFY_IDENTITY";
  }
  const defaultMode = parameters["ssl-ca"] !== void 0 ? "VERIFY_CA" : "PREFERRED";
  const mode = parameters["ssl-mode"] ?? (ssl || sslaccept ? "REQUIRED" : defaultMode);
  if (modes.includes(mode)) return mode;
  throw new UsageError(`the ssl-mode of a mysql:// URL is one of ${modes.join(", ")}`);
}
function tlsOptionsOf({ address, parameters }) {
  const mode = modeOf(parameters);
  const read3 = tlsFiles(parameters, files2);
  if (mode === "VERIFY_IDENTITY" && "host" in address && isIP(address.host)) {
    throw new UsageError(
      "mysql2 cannot check the certificate of an IP address; write the name of the server in its URL, or ssl-mode=VERIFY_CA"
    );
  }
  return () => {
    if (mode === "DISABLED") return [void 0];
    const ssl = {
      ...read3(),
      rejectUnauthorized: mode.startsWith("VERIFY"),
      verifyIdentity: mode === "VERIFY_IDENTITY"
    };
    if (mode !== "PREFERRED") return [ssl];
    return "path" in address ? [void 0] : [ssl, void 0];
  };
}
var noSuchTable2 = 1146;
var noTls = "HANDSHAKE_NO_SSL_SUPPORT";
function openMysql({ MysqlStore: MysqlStore2, schema: schema4 }, { createPool }, { address, path: database, credentials, parameters }, tlsOptions2, connectTimeout2) {
  const { table } = parameters;
  const { username: user = listedUser()?.username, password } = credentials;
  return openDatabase(tlsOptions2, connectTimeout2, (ssl) => {
    const pool2 = createPool({
      ..."path" in address ? { socketPath: address.path } : address,
      ...user !== void 0 && { user },
      ...password !== void 0 && { password },
      ...ssl && { ssl },
      database,
      connectionLimit,
      connectTimeout: connectTimeout2
    });
    return {
      store: new MysqlStore2(pool2, { table }),
      createTable: schema4(table),
      isTableMissing: (error) => error.errno === noSuchTable2,
      isTlsMismatch: (error) => error.code === noTls,
      run: (statement) => pool2.query(statement),
      end: () => pool2.end()
    };
  });
}

// src/open/backends/postgres.ts
import { checkServerIdentity } from "node:tls";

// src/open/backends/channel-binding.ts
var otherLogins = [
  "authenticationCleartextPassword",
  "authenticationMD5Password",
  "authenticationOk"
];
function withChannelBinding(Base) {
  return class extends Base {
    constructor(options3) {
      super(options3);
      Object.assign(this, { enableChannelBinding: true });
      const { connection } = this;
      let isBound = false;
      const check = () => {
        if (isBound) return;
        const message = "the server does not offer the channel binding that the URL requires";
        connection.emit("error", new Error(message));
        connection.stream.destroy();
      };
      connection.on("authenticationSASLContinue", () => {
        const { saslSession } = this;
        isBound = saslSession?.mechanism === "SCRAM-SHA-256-PLUS";
        check();
      });
      for (const message of otherLogins) connection.on(message, check);
    }
  };
}

// src/open/backends/postgres.ts
var files3 = ["sslrootcert", "sslcert", "sslkey"];
var scheme4 = {
  names: ["postgres", "postgresql"],
  form: "postgres://[user[:password]@]host[:port][/database], or postgres:///database?host=/directory[&port=number] for a socket",
  port: 5432,
  path: /^[^/]*$/,
  socket: "host",
  honoured: `table schema host port sslmode ${files3.join(" ")} ssl sslaccept channel_binding connect_timeout application_name options`,
  skipped: `binary_parameters client_encoding connection_limit encoding fallback_application_name gssencmode
    keepalives keepalives_count keepalives_idle keepalives_interval load_balance_hosts pgbouncer pool pool_timeout
    prepared_statements socket_timeout sslcompression sslnegotiation sslsni statement_cache_size supa
    target_session_attrs tcp_user_timeout uselibpqcompat workaround`,
  refused: {
    dbname: "write the database behind the host, as in postgres://host/database",
    "gssencmode=require": "it encrypts by TLS alone; name an sslmode",
    hostaddr: "write the address in place of the host",
    password: "write it before the host, as in postgres://user:password@host",
    sslcrl: "revoked certificates are not looked for",
    sslpassword: "the key in sslkey must not be encrypted",
    "target_session_attrs=read-only": "a lock has to be written; name the primary",
    "target_session_attrs=standby": "a lock has to be written; name the primary",
    user: "write it before the host, as in postgres://user:password@host"
  }
};
var postgres = {
  schemes: [scheme4],
  async load(url, options3) {
    const { table, schema: schema4, connect_timeout } = url.parameters;
    const readTlsOptions = tlsOptionsOf2(url);
    const connectTimeout2 = connectTimeoutOf(connect_timeout);
    const isInSchema = schema4 !== void 0 && !table?.includes(".");
    const storeOptions = {
      ...options3,
      table: isInSchema ? `${schema4}.${table ?? "dlock_locks"}` : table
    };
    const module = await Promise.resolve().then(() => (init_postgres(), postgres_exports));
    new module.PostgresStore(notConnected, storeOptions);
    const { default: library } = await loadClient("pg", () => import("pg"));
    return () => openPostgres(module, library, url, storeOptions, readTlsOptions(), connectTimeout2);
  }
};
var modes2 = ["disable", "allow", "prefer", "require", "no-verify", "verify-ca", "verify-full"];
function modeOf2({ sslmode, ssl, sslaccept, sslrootcert }) {
  const mode = sslmode ?? (ssl === "true" ? "require" : "prefer");
  if (!modes2.includes(mode)) {
    throw new UsageError(`the sslmode of a postgres:// URL is one of ${modes2.join(", ")}`);
  }
  const isStrict = sslaccept === "strict" || sslrootcert === "system";
  return isStrict && mode !== "disable" ? "verify-full" : mode;
}
function tlsOptionsOf2({ address, parameters }) {
  const mode = modeOf2(parameters);
  const { sslrootcert, ...others } = parameters;
  const authority = sslrootcert === "system" ? void 0 : sslrootcert;
  const read3 = tlsFiles({ ...others, sslrootcert: authority }, files3);
  if ("path" in address || mode === "disable") return () => [false];
  const rejectUnauthorized = /^verify/.test(mode) || mode === "require" && authority !== void 0;
  const check = (_, certificate) => mode === "verify-full" ? checkServerIdentity(address.host, certificate) : void 0;
  return () => {
    const ssl = { ...read3(), rejectUnauthorized, checkServerIdentity: check };
    if (mode === "allow") return [false, ssl];
    return mode === "prefer" ? [ssl, false] : [ssl];
  };
}
var createTableLock = 7210563984127;
var noSuchTable4 = "42P01";
var notAllowed = "28000";
function openPostgres({ PostgresStore: PostgresStore2, schema: schema4 }, { Pool, Client }, { address, hosts, path: database, credentials, parameters }, storeOptions, tlsOptions2, connectTimeout2) {
  const { port, application_name, options: options3, channel_binding } = parameters;
  const config = {
    host: "path" in address ? address.path : address.host,
    port: hosts[0]?.port ?? Number(port ?? scheme4.port),
    user: credentials.username ?? process.env.PGUSER ?? listedUser()?.username,
    password: credentials.password,
    ...database && { database },
    application_name,
    options: options3,
    max: connectionLimit,
    connectionTimeoutMillis: connectTimeout2,
    ...channel_binding === "require" && { Client: withChannelBinding(Client) }
  };
  return openDatabase(tlsOptions2, connectTimeout2, (ssl) => {
    const pool2 = new Pool({ ...config, ssl });
    pool2.on("error", () => {
    });
    return {
      store: new PostgresStore2(pool2, storeOptions),
      createTable: schema4(storeOptions.table),
      isTableMissing: (error) => codeOf(error) === noSuchTable4,
      isTlsMismatch: (error) => codeOf(error) === notAllowed || /does not support SSL/.test(error.message),
      // Both statements run in one transaction. The lock is needed, since concurrent CREATE TABLE statements fail.
      run: (statement) => pool2.query(`SELECT pg_advisory_xact_lock(${createTableLock}); ${statement}`),
      end: () => pool2.end()
    };
  });
}
function codeOf(error) {
  return error?.code;
}

// src/open/backends/redis-clients.ts
init_clock();
init_errors();
init_pauses();
init_time_limit();
async function openRedis(redis2, url, storeOver) {
  const clients = /* @__PURE__ */ new Set();
  let lastError;
  let hasFailed = false;
  const connect = async (client) => {
    if (hasFailed) throw new Error("connected too late");
    clients.add(client);
    client.on("error", (error) => {
      lastError = error;
    });
    await client.connect();
  };
  const open = async () => {
    const { hosts } = url;
    const nodes = hosts.length > 1 ? await respondingNodes(redis2, url, connect) : hosts;
    const client = clientOf(redis2, url, nodes);
    const store2 = storeOver(client);
    await connect(client);
    return reconnectingAfterTimeouts(store2, client);
  };
  try {
    return await within(connectTimeout, "not connected", open());
  } catch (error) {
    hasFailed = true;
    for (const client of clients) void close2(client);
    const cause = lastError ?? error;
    const reasons = /* @__PURE__ */ new Set([reasonOf(error), reasonOf(cause)]);
    throw new UnusableStore([...reasons].join(": "), { cause });
  }
}
var pingInterval = 2e3;
function socketOf({ scheme: scheme5, tls }) {
  const secure2 = scheme5.startsWith("rediss") && { tls: true, ...tls() };
  return { connectTimeout, socketTimeout: connectTimeout, reconnectStrategy, ...secure2 };
}
var reconnectStrategy = (retries) => Math.min(50 * retries, 500);
function clientOf(redis2, url, nodes) {
  const { scheme: scheme5, path, credentials } = url;
  const socket = socketOf(url);
  if (scheme5.endsWith("+cluster")) {
    return redis2.createCluster({
      rootNodes: nodes.map((address) => ({ socket: address })),
      defaults: { ...credentials, socket, pingInterval },
      // A lock is on one node, so there is no need to connect to the others, or to wait for them.
      minimizeConnections: true
    });
  }
  if (scheme5 !== "redis+sentinel") return serverClient(redis2, url);
  if (!redis2.createSentinel) throw new UnusableStore("sentinels need the package redis 5 or later");
  return redis2.createSentinel({
    name: path,
    sentinelRootNodes: [...nodes],
    nodeClientOptions: { ...credentials, socket, pingInterval },
    sentinelClientOptions: { socket, pingInterval }
  });
}
function serverClient({ createClient }, url) {
  const { address, path, parameters, credentials } = url;
  let connected = false;
  const socket = {
    ...address,
    ...socketOf(url),
    reconnectStrategy: (retries) => connected && reconnectStrategy(retries)
  };
  const database = Number("path" in address ? parameters.db ?? 0 : path);
  const client = createClient({
    ...credentials,
    database,
    socket,
    pingInterval
  });
  client.on("ready", () => {
    connected = true;
  });
  return client;
}
var grace = 250;
async function respondingNodes({ createClient }, url, connect) {
  const { scheme: scheme5, hosts, credentials } = url;
  const silent = new Set(hosts);
  const connections = hosts.map(async (node) => {
    const client = createClient({
      ...scheme5.endsWith("+cluster") && credentials,
      socket: { ...node, ...socketOf(url), reconnectStrategy: false }
    });
    try {
      await connect(client);
    } finally {
      silent.delete(node);
      void close2(client);
    }
  });
  const all2 = Promise.allSettled(connections);
  await Promise.any(connections).catch(() => all2);
  await Promise.race([all2, pause(grace)]);
  return hosts.filter((node) => !silent.has(node));
}
var LostConnection = class extends Error {
  /** With this code, `--wait` goes on. */
  code = "ECONNRESET";
  constructor(cause) {
    super("the connection to Redis was lost", { cause });
  }
};
function reconnectingAfterTimeouts(store2, client) {
  let isReconnecting = false;
  const reconnect2 = async () => {
    if (isReconnecting || store2.connected === false) return;
    isReconnecting = true;
    for (const length of growingPauses(50, 500)) {
      await close2(client);
      const isConnected = await client.connect().then(
        () => true,
        () => false
      );
      if (isConnected) break;
      await pause(length);
    }
    isReconnecting = false;
  };
  const withTimeout = (ask) => (...request2) => {
    const limit = new TimeLimit(store2.timeout, () => void reconnect2());
    const answer = ask.apply(store2, request2).catch((cause) => {
      if (isReconnecting) throw new LostConnection(cause);
      throw cause;
    });
    return answer.finally(() => limit.end());
  };
  const { acquire: acquire2, acquireShared, extend: extend2, release: release2 } = store2;
  return Object.assign(store2, {
    acquire: withTimeout(acquire2),
    acquireShared: withTimeout(acquireShared),
    extend: withTimeout(extend2),
    release: withTimeout(release2)
  });
}
async function close2(client) {
  const { destroy = client.disconnect } = client;
  try {
    await destroy?.call(client);
  } catch {
  }
}

// src/open/backends/redis.ts
var files4 = ["cacert", "cert", "key"];
var server = {
  names: ["redis", "valkey"],
  form: "redis://[[user]:password@]host[:port][/database]",
  port: 6379,
  path: /^\d*$/,
  skipped: "family protocol socket_timeout timeout",
  refused: {
    cacert: "it is for TLS; begin the URL with rediss://",
    db: "write the database behind the host, as in redis://host/1",
    ssl_cert_reqs: "certificates are always checked; name their authority in cacert"
  }
};
var cluster = {
  names: ["redis+cluster", "valkey+cluster"],
  form: "redis+cluster://[[user]:password@]host[:port][,host[:port]...]",
  port: 6379,
  isList: true,
  // A cluster has only database 0.
  path: /^0?$/
};
var schemes = [
  server,
  {
    ...server,
    names: ["rediss", "valkeys"],
    form: "rediss://[[user]:password@]host[:port][/database][?cacert=FILE&cert=FILE&key=FILE]",
    honoured: files4.join(" "),
    refused: { ...server.refused, cacert: void 0 }
  },
  {
    names: ["redis+unix", "valkey+unix"],
    form: "redis+unix://[[user]:password@]/path[?db=database]",
    path: /./,
    honoured: "db"
  },
  cluster,
  {
    ...cluster,
    names: ["rediss+cluster", "valkeys+cluster"],
    form: "rediss+cluster://[[user]:password@]host[:port][,host[:port]...][?cacert=FILE&cert=FILE&key=FILE]",
    honoured: files4.join(" ")
  },
  {
    names: ["redis+sentinel", "valkey+sentinel"],
    form: "redis+sentinel://[[user]:password@]host[:port][,host[:port]...]/master",
    port: 26379,
    isList: true,
    hasSentinels: true,
    path: /^[^/]+$/
  }
];
var redis = {
  schemes,
  async load(url, options3) {
    const { parameters } = url;
    if (/\D/.test(parameters.db ?? "")) {
      throw new UsageError("the db in the URL of a socket of Redis is a number");
    }
    const tls = tlsFiles(parameters, files4);
    const { RedisStore: RedisStore2 } = await Promise.resolve().then(() => (init_redis(), redis_exports));
    const storeOver = (client) => new RedisStore2(client, options3);
    const [evalSha, connect] = [notConnected, notConnected];
    storeOver({ eval: notConnected, EVAL: notConnected, evalSha, connect });
    const library = await loadClient("redis", () => import("redis"));
    return () => openRedis(library, { ...url, tls }, storeOver);
  }
};

// src/open/store-url.ts
var backends = [redis, postgres, mysql, mongodb, dynamodb, etcd, memcached];
var schemes2 = backends.flatMap(
  (backend) => backend.schemes.map((scheme5) => ({ backend, scheme: scheme5 }))
);
function placesOf(list2) {
  return urlsOf(list2).map(placeOf2);
}
function placeOf2(text) {
  const [, name = ""] = /^([a-z+]+):/i.exec(text) ?? [];
  if (/^file$/i.test(name)) return placeInDirectory(readDirectory(text));
  const known = schemes2.find(({ scheme: scheme6 }) => scheme6.names.includes(name.toLowerCase()));
  if (!known) throw unknownScheme(text);
  const { backend, scheme: scheme5 } = known;
  const url = readUrl(text, scheme5);
  return {
    name: nameOf2(url, scheme5),
    skipped: url.skipped,
    identities: () => identitiesOf(url, scheme5),
    canShare: backend.canShare,
    load: (options3) => backend.load(url, options3)
  };
}
function nameOf2({ scheme: scheme5, hosts, path, parameters }, { isPortless }) {
  const query = Object.entries(parameters).map((pair) => pair.join("="));
  const servers = isPortless ? hosts[0]?.host : hostsAndPorts(hosts);
  const server2 = `${scheme5}://${servers}${path && `/${path}`}`;
  return query.length > 0 ? `${server2}?${query.join("&")}` : server2;
}
function identitiesOf({ hosts, address, path, parameters }, scheme5) {
  if ("path" in address) {
    return [identityOfFile(join8(address.path, parameters.port ?? `${scheme5.port ?? ""}`))];
  }
  return hosts.map((host) => `${scheme5.hasSentinels ? `${path}@` : ""}${identityOfHost(host)}`);
}
function unknownScheme(text) {
  const names3 = schemes2.map(({ scheme: scheme5 }) => `${scheme5.names[0]}://`);
  const [, beginning] = /^([\w+.-]{1,40}:)\/\//.exec(text) ?? [];
  const found = beginning === void 0 ? "it has no scheme" : `it begins with ${shown(beginning)}`;
  return new UsageError(
    `the URL of the store must begin with ${names3.join(", ")} or, for a directory, file:///; ${found}`
  );
}
function urlsOf(list2) {
  return list2.split(/,\s*(?=[a-z][a-z+]*:\/\/|file:\/)/i);
}
function secretsOf(list2) {
  return [list2, ...urlsOf(list2)].flatMap(secretsOfOne);
}
function secretsOfOne(url) {
  const [, credentials, password] = /^[a-z+]*:\/*([^:]*:(.*))@/is.exec(url) ?? [];
  if (!password) return [];
  const passwords = [password, decodedIfPossible(password)].filter(({ length }) => length > 3);
  return [url, `${credentials}@`, ...passwords];
}
function decodedIfPossible(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

// src/cli/arguments.ts
var import_ms = __toESM(require_ms(), 1);
init_shown();
import { parseArgs } from "node:util";
var options2 = {
  store: { type: "string" },
  prefix: { type: "string" },
  ttl: { type: "string", default: "30s" },
  wait: { type: "string", default: "0" },
  "min-hold": { type: "string", default: "0" },
  "max-hold": { type: "string" },
  also: { type: "string", multiple: true },
  limit: { type: "string", short: "n" },
  shared: { type: "boolean" },
  once: { type: "string" },
  retain: { type: "string" },
  "conflict-exit-code": { type: "string", short: "E", default: "75" },
  grace: { type: "string", default: "5s" },
  quiet: { type: "boolean", short: "q" },
  verbose: { type: "boolean", short: "v" },
  help: { type: "boolean", short: "h" },
  version: { type: "boolean" }
};
function readArguments(argv, environment) {
  const { own: own2, rest } = split(argv);
  const { values, positionals } = parse2(own2);
  if (values.help) return "help";
  if (values.version) return "version";
  const { name, command, commandArguments } = readCommand(own2, positionals, rest);
  const { once: once4, also = [] } = values;
  const minHold = readDuration("--min-hold", values["min-hold"]);
  const longest3 = values["max-hold"];
  const maxHold = longest3 === void 0 ? Infinity : readDuration("--max-hold", longest3, 1);
  const limit = values.shared ? Infinity : readLimit(values.limit ?? "1");
  throwFirst([
    [values.retain !== void 0 && once4 === void 0, "--retain requires --once"],
    [once4 === "", "the period of --once is empty; name one, as in --once 2026-11-24T05"],
    [values.limit !== void 0 && values.shared, "choose one of --limit and --shared"],
    [limit > 1 && once4 !== void 0, "--once cannot be combined with --limit or --shared"],
    [also.includes(""), "the name of --also is empty"],
    [also.length > 0 && once4 !== void 0, "--once cannot be combined with --also"],
    [values.quiet && values.verbose, "choose one of -q and -v"],
    [minHold > maxHold, "--max-hold must be at least as long as --min-hold"]
  ]);
  return {
    name,
    also,
    command,
    commandArguments,
    store: readStore(values.store, environment.DLOCK_STORE),
    prefix: values.prefix,
    ttl: Math.min(readDuration("--ttl", values.ttl, 1), maxHold),
    wait: values.wait === "forever" ? Infinity : readDuration("--wait", values.wait),
    minHold,
    maxHold,
    limit,
    period: once4,
    retain: readDuration("--retain", values.retain ?? "24h"),
    conflictExitCode: readExitCode(values["conflict-exit-code"]),
    grace: readDuration("--grace", values.grace),
    verbosity: values.quiet ? "quiet" : values.verbose ? "verbose" : "normal"
  };
}
function throwFirst(rules) {
  const [, message] = rules.find(([isBroken]) => isBroken) ?? [];
  if (message !== void 0) throw new UsageError(message);
}
var notFlock = " (without --wait, dlock does not wait; it needs no -n for that as flock does)";
var flockOptions = {
  "-c": "for a shell, write -- sh -c",
  "-s": "flock -s is dlock --shared",
  "-w": "flock -w 10 is dlock --wait 10s",
  "-x": "a lock is exclusive unless --shared is given"
};
function split(argv) {
  const end = argv.indexOf("--");
  if (end < 0) return { own: argv, rest: void 0 };
  return { own: argv.slice(0, end), rest: argv.slice(end + 1) };
}
function parse2(args) {
  try {
    return parseArgs({ args, options: options2, allowPositionals: true });
  } catch (error) {
    const [firstSentence = ""] = error.message.split(/\.?\s*\n|\. /);
    const [, option = ""] = /'(-\w)'/.exec(firstSentence) ?? [];
    const advice = flockOptions[option];
    throw new UsageError(advice ? `${firstSentence}; ${advice}` : firstSentence);
  }
}
function readCommand(own2, positionals, rest) {
  const isNameInRest = positionals.length === 0 && rest?.[1] === "--";
  const [name, ...more] = isNameInRest ? rest.slice(0, 1) : positionals;
  const [command, ...commandArguments] = (isNameInRest ? rest.slice(2) : rest) ?? [];
  if (name === void 0) {
    const [option = "", value = "-"] = own2.slice(-2);
    const isTaken = option.startsWith("-") && !value.startsWith("-");
    const taker = isTaken ? `; ${option} took ${shown(value)} as its value` : "";
    throw new UsageError(
      `the name of the lock is missing${taker}${option === "-n" ? notFlock : ""}`
    );
  }
  throwFirst([
    [name === "", "the name of the lock is empty"],
    [rest === void 0, "put -- between the name of the lock and the command"],
    [more.length > 0, `one name of a lock is expected before --, not ${more.length + 1} words`]
  ]);
  if (!command) throw new UsageError("the command to run is missing, after --");
  return { name, command, commandArguments };
}
function readStore(option, variable) {
  const source = option === void 0 ? "the value of DLOCK_STORE" : "the URL of --store";
  const store2 = (option ?? variable)?.replace(/[\t\r\n]/g, "").trim();
  throwFirst([
    [
      store2 === "",
      `${source} is empty; name a store, or remove it for a lock on this machine only`
    ],
    [
      /^["'`\u201c\u2018]/.test(store2 ?? ""),
      `${source} begins with a quotation mark; remove the quotes, which only a shell strips, not docker --env-file`
    ]
  ]);
  return store2;
}
function readDuration(option, text, least = 0) {
  const isWellFormed = /^[\d.]+\s*[a-z]+$|^0$/i.test(text) && text.length <= 100;
  const duration = isWellFormed ? Math.round((0, import_ms.default)(text)) : Number.NaN;
  if (duration >= least && Number.isSafeInteger(duration)) return duration;
  const forever = option === "--wait" ? ", or forever" : "";
  throw new UsageError(
    `${option} is a duration such as 500ms, 30s, 5m or 1h${forever}, not ${shown(text)}`
  );
}
function readLimit(text) {
  const limit = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (limit >= 1 && Number.isSafeInteger(limit)) return limit;
  throw new UsageError(`--limit, or -n, is a number of at least 1, not ${shown(text)}${notFlock}`);
}
function readExitCode(text) {
  if (/^\d{1,3}$/.test(text) && Number(text) <= 255) return Number(text);
  throw new UsageError(`--conflict-exit-code is a number from 0 to 255, not ${shown(text)}`);
}

// src/cli/encoding.ts
import { isUtf8 } from "node:buffer";
import { readFileSync as readFileSync2 } from "node:fs";
function refuseInvalidText() {
  const args = process.argv.slice(2);
  const words = bytesOf("cmdline")?.slice(-args.length) ?? args;
  const index = words.findIndex(isInvalid);
  if (index >= 0) throw refusal(`argument ${index + 1}`, words[index]);
  const decoded2 = Object.entries(process.env).map((entry) => entry.join("="));
  const variables = bytesOf("environ") ?? decoded2;
  for (const variable of variables.filter(isInvalid)) {
    const [name = ""] = String(variable).split("=");
    if (!setByShells.has(name)) throw refusal(`the variable ${name}`, variable);
    delete process.env[name];
  }
}
var setByShells = /* @__PURE__ */ new Set(["PWD", "OLDPWD", "_"]);
function isInvalid(original) {
  return typeof original === "string" ? original.includes("\uFFFD") : !isUtf8(original);
}
function bytesOf(file) {
  try {
    const text = readFileSync2(`/proc/self/${file}`, "latin1");
    return text.split("\0").slice(0, -1).map((each) => Buffer.from(each, "latin1"));
  } catch {
    return void 0;
  }
}
function refusal(what, original) {
  const reason = typeof original === "string" ? "holds U+FFFD, which Node.js also puts in place of invalid bytes" : "is not UTF-8";
  return new UsageError(`${what} ${reason}; dlock could not pass it on unchanged`);
}

// src/cli/exit.ts
import { spawnSync } from "node:child_process";

// src/cli/exit-status.ts
import { constants } from "node:os";
var exitCodes = {
  success: 0,
  usage: 64,
  storeUnavailable: 69,
  internalError: 70,
  held: 75,
  lost: 76,
  /** The code that `timeout` uses. */
  heldTooLong: 124,
  notExecutable: 126,
  notFound: 127
};
function exitCodeOf(signal) {
  return 128 + constants.signals[signal];
}

// src/cli/exit.ts
var coreDumping = /* @__PURE__ */ new Set([
  "SIGQUIT",
  "SIGILL",
  "SIGTRAP",
  "SIGABRT",
  "SIGBUS",
  "SIGFPE",
  "SIGSEGV",
  "SIGXCPU",
  "SIGXFSZ",
  "SIGSYS"
]);
function exitWith(status) {
  if (typeof status === "number") process.exit(status);
  if (!coreDumping.has(status) || disableCoreDump()) {
    restoreDefault(status);
    process.kill(process.pid, status);
  }
  process.exit(exitCodeOf(status));
}
function restoreDefault(signal) {
  if (signal === "SIGKILL") return;
  process.on(signal, () => {
  });
  process.removeAllListeners(signal);
}
function disableCoreDump() {
  const script2 = 'prlimit --pid "$PPID" --core=1: || test "$(ulimit -c)" = 0';
  return spawnSync("/bin/sh", ["-c", script2], { stdio: "ignore" }).status === 0;
}

// src/api/acquire.ts
init_clock();
init_errors();

// src/base/names.ts
init_shown();
var ofPeriod = "\0\0";
var longest = 1e6;
function checkLength(subject, text) {
  if (text.length <= longest) return;
  throw new RangeError(
    `${subject} must have at most ${longest} characters, not ${text.length} as ${shown(text)}... has`
  );
}
function checkName(name) {
  const isText = typeof name === "string" && name !== "" && name.isWellFormed();
  if (!isText) {
    throw new TypeError(
      `The name of a lock must be a non-empty, well-formed string, not ${shown(name)}`
    );
  }
  if (name.startsWith("\0")) {
    throw new TypeError(`The name of a lock must not begin with NUL, as ${shown(name)} does`);
  }
  checkLength("The name of a lock", name);
}
function periodLock(name, period) {
  return ofPeriod + JSON.stringify([name, period]);
}
function partsOf(name) {
  if (!name.startsWith(ofPeriod)) return { lock: name };
  try {
    const [lock, period] = JSON.parse(name.slice(ofPeriod.length));
    return { lock, period };
  } catch {
    return { lock: name };
  }
}
function lockNamed(name, period) {
  const isPeriod = typeof name === "string" && name.startsWith(ofPeriod);
  const parts = isPeriod ? partsOf(name) : { lock: name, period };
  return `lock ${shown(parts.lock)}${parts.period === void 0 ? "" : `, period ${shown(parts.period)}`}`;
}

// src/lease/attempt.ts
init_clock();

// src/base/events.ts
init_arguments();
init_clock();
import { channel, subscribe as listen, unsubscribe } from "node:diagnostics_channel";
var channels = {
  granted: channel("dlock:granted"),
  refused: channel("dlock:refused"),
  abandoned: channel("dlock:abandoned"),
  renewed: channel("dlock:renewed"),
  lost: channel("dlock:lost"),
  released: channel("dlock:released"),
  "handed-over": channel("dlock:handed-over"),
  "store-error": channel("dlock:store-error"),
  "scheduled-run": channel("dlock:scheduled-run")
};
function subscribe(event, listener) {
  const must = requirements("subscribe");
  const names3 = Object.keys(channels);
  must(TypeError, names3.includes(event), "The event", `be one of ${names3.join(", ")}`, event);
  must(TypeError, typeof listener === "function", "The listener", "be a function", listener);
  const { name } = channels[event];
  const hear = (details) => listener(details);
  listen(name, hear);
  return () => void unsubscribe(name, hear);
}
function publish(event, { name, token, fence, limit = 1 }, details) {
  const listeners3 = channels[event];
  if (!listeners3.hasSubscribers) return;
  const { lock, period } = partsOf(name);
  const holder = token === void 0 ? void 0 : { token: token.slice(0, 8), fence };
  const about = { name: lock, period, ...holder, limit };
  listeners3.publish({ ...about, ...details(now()) });
}

// src/lease/lease.ts
init_arguments();
init_clock();

// src/base/dispose.ts
var asyncDispose = Symbol.asyncDispose ?? /* @__PURE__ */ Symbol.for("Symbol.asyncDispose");

// src/lease/lease.ts
init_pauses();
init_warnings();

// src/lease/signals.ts
import { getEventListeners, setMaxListeners } from "node:events";
var owners = /* @__PURE__ */ new WeakMap();
function signalOf(owner, sources) {
  const signal = AbortSignal.any(sources);
  setMaxListeners(0, signal);
  owners.set(signal, owner);
  return signal;
}
function dropListeners(signal) {
  for (const listener of getEventListeners(signal, "abort")) {
    for (const capture of [false, true]) signal.removeEventListener("abort", listener, { capture });
  }
}

// src/lease/state.ts
init_alarm();
init_clock();
init_warnings();

// src/lease/local-locks.ts
var all = /* @__PURE__ */ new WeakMap();
var LocalLock = class _LocalLock {
  #locks;
  #name;
  /** At most one, unless the lock is shared. */
  leases = [];
  queue;
  static find(store2, name) {
    return all.get(store2)?.[name];
  }
  static at(store2, name) {
    const locks = all.get(store2) ?? /* @__PURE__ */ Object.create(null);
    all.set(store2, locks);
    locks[name] ??= new _LocalLock(locks, name);
    return locks[name];
  }
  constructor(locks, name) {
    this.#locks = locks;
    this.#name = name;
  }
  /** Does nothing if the lease had ended before. */
  end(lease, release2, after) {
    const index = this.leases.indexOf(lease);
    if (index < 0) return;
    this.leases.splice(index, 1);
    this.queue?.leaseEnded(lease, release2, after);
    this.#forgetIfUnused();
  }
  close() {
    this.queue = void 0;
    this.#forgetIfUnused();
  }
  #forgetIfUnused() {
    if (!this.queue && this.leases.length === 0) delete this.#locks[this.#name];
  }
};

// src/lease/losses.ts
init_errors();
function lossOf(name, why, reason, cause) {
  const message = `The lease on ${lockNamed(name)} is lost: ${why}`;
  const { lock } = partsOf(name);
  return new LeaseLostError(message, { lock, reason, ...cause ? { cause } : {} });
}
function expired2(name, ttl, cause) {
  return lossOf(name, `its time ran out, after a ttl of ${ttl} milliseconds`, "expired", cause);
}
function heldTooLong(name, maxHold) {
  return lossOf(name, `it was held for its maxHold of ${maxHold} milliseconds`, "max-hold");
}
function notOurs(name) {
  return lossOf(name, "the store says that it is not ours", "not-ours");
}
function givenAway(name) {
  return lossOf(name, "it was released or handed over");
}

// src/lease/state.ts
function deadlineOf(start3, ttl) {
  return start3 + ttl - marginOf(ttl);
}
function marginOf(ttl) {
  return ttl * 0.01 + 2;
}
function renewalAfter(start3, ttl) {
  const due = start3 + ttl / 3 * (0.85 + Math.random() * 0.15);
  return due - due % Math.min(50, ttl / 100);
}
var LeaseState = class _LeaseState {
  static #collected = new FinalizationRegistry((state) => state.#forget());
  request;
  /** The ttl that extensions ask for, in milliseconds. */
  ttl;
  deadline;
  /** For how long the lease may be held, in milliseconds, and when that time ends. */
  #maxHold = Infinity;
  #latestEnd = Infinity;
  #lock;
  #alarm = new Alarm(() => this.#onAlarm());
  #phase = "held";
  #isRenewed;
  #renewAt;
  /** The extension in flight. There is never more than one. */
  #extension;
  /** Why the last extension failed, if it did. */
  #trouble;
  /** The caller's `HeldLease`, until the first renewal. From then on nothing here may keep it alive: see `#renew`. */
  #handle;
  #loss;
  /** Created when somebody reads `lost`. */
  #controller;
  /** A lease that is lost together with this one. */
  partner;
  constructor(request2, isRenewed, handle) {
    this.request = request2;
    this.ttl = request2.ttl;
    this.deadline = deadlineOf(request2.since, request2.life);
    this.#isRenewed = isRenewed;
    this.#renewAt = renewalAfter(request2.since, request2.life);
    this.#handle = handle;
    this.#setAlarm();
    this.#lock = LocalLock.at(request2.store, request2.name);
    this.#lock.leases.push(this);
  }
  get name() {
    return this.request.name;
  }
  get isExclusive() {
    return this.request.limit === 1;
  }
  /** A lease that has expired counts as lost, even if that has not been published yet. */
  get phase() {
    return this.#phase === "held" && this.deadline <= now() ? "lost" : this.#phase;
  }
  /** Milliseconds until the lease expires. */
  get remaining() {
    return this.#phase === "held" ? Math.max(0, this.deadline - now()) : 0;
  }
  /** The time to live for an extension that is sent now, in milliseconds: the ttl, or less if `maxHold` ends before. */
  get life() {
    return Math.min(this.ttl, this.#leftAt(now()));
  }
  /** Aborts when the loss is published. If that was before, it has aborted already. */
  get lost() {
    if (!this.#controller) {
      this.#controller = new AbortController();
      if (this.#phase === "lost") this.#controller.abort(this.#loss);
    }
    return this.#controller.signal;
  }
  /** The error if the lease is lost: always the same one. Otherwise undefined. */
  get loss() {
    if (this.phase === "lost") this.#loss ??= this.#expired();
    return this.#loss;
  }
  assertHeld() {
    if (!this.#isHeld()) throw this.loss ?? givenAway(this.name);
  }
  /**
   * The lease ends `maxHold` milliseconds after `start`, however often it is extended. `maxHold` is at least the ttl.
   */
  limitHold(maxHold, start3) {
    this.#maxHold = maxHold;
    this.#latestEnd = start3 + maxHold;
  }
  /** Lets the lease expire a whole ttl from now. Waits for an extension in flight first. */
  async extend(ttl = this.ttl, timeout) {
    while (this.#extension) await this.extended();
    this.assertHeld();
    this.#extension = this.#extend(ttl, timeout).finally(() => {
      this.#extension = void 0;
      this.#setAlarm();
    });
    this.#setAlarm();
    return this.#extension;
  }
  /** Resolves when the extension in flight, if there is one, has ended in any way. */
  async extended() {
    await this.#extension?.catch(() => {
    });
  }
  /** Ends the lease without publishing anything. Returns false if it was lost before. */
  stop(phase) {
    const isHeld = this.#isHeld();
    if (isHeld) this.#end(phase);
    return isHeld;
  }
  /** Tells the callers who wait in this process: see {@link Successors.leaseEnded}. */
  reportEnd(release2, after) {
    this.#lock.end(this, release2, after);
  }
  /** See {@link Successors.chooseHeir}. */
  chooseHeir() {
    return this.isExclusive ? this.#lock.queue?.chooseHeir() : void 0;
  }
  /** Ends the lease as lost, and publishes that. */
  lose(error = notOurs(this.name)) {
    if (this.#phase === "lost") return;
    this.#end("lost");
    this.#loss ??= error;
    const loss = this.#loss;
    const isHeldTooLong = loss.reason === "max-hold";
    const left = isHeldTooLong ? Math.max(0, Math.ceil(this.#latestEnd - now())) : 0;
    this.#alarm.runInAsyncScope(() => {
      const { since } = this.request;
      publish("lost", this.request, (time) => ({ error: loss, heldFor: time - since }));
      this.reportEnd(void 0, left);
      this.#controller?.abort(loss);
    });
    if (isHeldTooLong) this.request.giveBack(left);
    if (this.partner && this.partner.#phase === "held") this.partner.lose(loss);
  }
  /** If the lease has expired, this publishes the loss first. */
  #isHeld() {
    if (this.#phase === "held" && this.phase === "lost") this.lose(this.#expired());
    return this.#phase === "held";
  }
  #expired() {
    const margin = marginOf(Math.min(this.ttl, this.#maxHold));
    const isLastLife = this.deadline + margin > this.#latestEnd - 1;
    return isLastLife ? heldTooLong(this.name, this.#maxHold) : expired2(this.name, this.ttl, this.#trouble);
  }
  /**
   * How much of `maxHold` is left, in whole milliseconds. At least 1, since the lease expires some milliseconds before.
   */
  #leftAt(moment) {
    return Math.floor(this.#latestEnd - moment);
  }
  async #extend(ttl, timeout) {
    const start3 = now();
    const life = this.request.extensions.certainLife(ttl);
    const asked = Math.min(ttl, this.#leftAt(start3));
    this.deadline = Math.min(this.deadline, deadlineOf(start3, asked));
    this.ttl = ttl;
    this.#renewAt = start3 + ttl / 12;
    try {
      const ours = await this.request.extend(asked, timeout);
      if (!ours && this.#phase === "held") this.lose();
    } catch (error) {
      this.#trouble = error;
      throw error;
    }
    this.assertHeld();
    this.#trouble = void 0;
    this.deadline = deadlineOf(start3, Math.min(life, asked));
    this.#renewAt = renewalAfter(start3, life);
    publish("renewed", this.request, (time) => ({ ttl: asked, latency: time - start3 }));
  }
  get #renewalDue() {
    return this.#isRenewed && !this.#extension ? this.#renewAt : Infinity;
  }
  #onAlarm() {
    if (!this.#isHeld()) return;
    if (this.#renewalDue <= now()) this.#renew();
    this.#setAlarm();
  }
  #renew() {
    if (this.#handle) _LeaseState.#collected.register(this.#handle, this, this);
    this.#handle = void 0;
    const timeout = Math.min(this.request.timeout, Math.ceil(this.ttl / 3));
    this.extend(this.ttl, timeout).catch(() => {
    });
  }
  /** The caller's `HeldLease` was garbage-collected without a release. */
  #forget() {
    this.#isRenewed = false;
    const lease = `The lease on ${lockNamed(this.request.name)}`;
    warn(`${lease} was forgotten, and is not renewed any more`, "DLOCK_LEASE_FORGOTTEN");
  }
  /** Sets the alarm for the next renewal or the deadline, whichever comes first. */
  #setAlarm() {
    if (this.#phase === "held") this.#alarm.set(Math.min(this.deadline, this.#renewalDue));
  }
  #end(phase) {
    this.#phase = phase;
    this.#alarm.cancel();
    if (!this.#handle) _LeaseState.#collected.unregister(this);
    this.#handle = void 0;
  }
};

// src/lease/lease.ts
var HeldLease = class {
  #request;
  #state;
  /** When `minHold` ends, by the monotonic clock, which ignores changes of the system time. */
  #minHoldEnd;
  /** The caller's signal, under `lead`: `signal` aborts with it, too. */
  #recall;
  #release;
  #signal;
  constructor(request2, options3) {
    const { renew, minHold, maxHold, recall } = options3;
    this.#request = request2;
    this.#minHoldEnd = minHold > 0 ? clock.monotonic() + minHold : -Infinity;
    this.#recall = recall;
    this.#state = new LeaseState(request2, renew, this);
    this.limitHold(maxHold, request2.since);
  }
  /** The lease ends `maxHold` milliseconds after `start`, however often it is renewed. */
  limitHold(maxHold, start3 = now()) {
    this.#state.limitHold(maxHold, start3);
  }
  /** From now on, the loss of either lease ends the other, too, whose lock is then left to expire. */
  tieTo(other) {
    this.#state.partner = other.#state;
    other.#state.partner = this.#state;
  }
  /** Whether the caller has read `signal`. */
  get isWatched() {
    return this.#signal !== void 0;
  }
  get name() {
    return this.#request.name;
  }
  get token() {
    return this.#request.token;
  }
  get fence() {
    return this.#request.fence;
  }
  get signal() {
    this.#signal ??= signalOf(this, this.#recall ? [this.lost, this.#recall] : [this.lost]);
    const { loss } = this.#state;
    return loss && !this.#signal.aborted ? AbortSignal.abort(loss) : this.#signal;
  }
  /**
   * Aborts only when the lease is lost. For internal use: reading it does not count as the caller watching `signal`.
   */
  get lost() {
    return this.#state.lost;
  }
  get held() {
    return this.#state.remaining > 0;
  }
  get remaining() {
    return this.#state.remaining;
  }
  assertHeld() {
    this.#state.assertHeld();
  }
  async extend(ttl) {
    const { maxTtl: maxTtl2 } = this.#request.store;
    const ms2 = ttl === void 0 ? ttl : readTime(lockNamed(this.name), "ttl", ttl, 1, maxTtl2);
    await this.#state.extend(ms2);
  }
  async release(options3 = {}) {
    const lock = () => lockNamed(this.name);
    checkOptions(lock, options3, ["after"]);
    const { after: time = 0 } = options3;
    const after = readTime(lock, "after", time, 0, this.#request.store.maxTtl);
    this.#release ??= this.#releaseOnce(after);
    try {
      return await this.#release;
    } finally {
      this.#silence();
    }
  }
  /** Releases the lock at once, in the background, since no caller has received this lease. */
  discard() {
    const asked = now();
    const wasHeld = this.#state.stop("released");
    this.#request.giveBack();
    this.#state.reportEnd();
    if (wasHeld) this.#publishRelease(0, asked, false);
  }
  handOver() {
    if (!this.#state.stop("handed over")) this.assertHeld();
    this.#state.reportEnd();
    this.#release = Promise.resolve(true);
    this.#silence();
    const { name, token, fence, limit, since } = this.#request;
    const ttl = this.#request.extensions.certainLife(this.#state.life);
    publish("handed-over", this.#request, (time) => ({ ttl, heldFor: time - since }));
    return {
      name,
      token,
      ttl,
      ...fence !== void 0 && { fence },
      ...limit !== 1 && { limit }
    };
  }
  /** What `console.log` shows: all but the token, which is a secret. */
  [/* @__PURE__ */ Symbol.for("nodejs.util.inspect.custom")](_depth, options3, show) {
    const { name, fence } = this;
    const { phase: state, remaining } = this.#state;
    return `Lease ${show({ name, state, remaining: Math.floor(remaining), fence }, options3)}`;
  }
  /**
   * Never throws. Unless the caller has called `release` itself, a process warning reports a failed release, and also a
   * lost lease if the caller has never read `signal`.
   */
  async [asyncDispose]() {
    const isReleased = this.#release !== void 0;
    try {
      if (await this.release() || isReleased || this.#signal) return;
      warn(`The lease on ${lockNamed(this.name)} was lost`, "DLOCK_LEASE_LOST");
    } catch (error) {
      if (!isReleased) warn(error.message, "DLOCK_RELEASE_IN_DOUBT");
    }
  }
  async #releaseOnce(after) {
    const asked = now();
    const request2 = this.#request;
    const wasHeld = this.#state.stop("released");
    const keepFor = Math.max(after, Math.ceil(this.#minHoldEnd - clock.monotonic()));
    const needsRelease = keepFor <= request2.longestLife;
    if (!wasHeld) {
      const isSure = () => request2.acquires.isOver;
      const isFree = keepFor === 0 && await request2.release().then(isSure, () => false);
      if (!isFree && needsRelease) request2.giveBack(keepFor);
      return false;
    }
    let isInDoubt = !request2.acquires.isOver;
    const answer = keepFor > 0 ? this.#letLapse(keepFor) : request2.release(this.#state.chooseHeir());
    this.#state.reportEnd(answer, keepFor);
    try {
      const ours = await answer;
      if (ours) this.#publishRelease(keepFor, asked, true);
      else this.#state.lose();
      return ours;
    } catch (error) {
      isInDoubt = true;
      this.#publishRelease(keepFor, asked, false);
      throw error;
    } finally {
      isInDoubt ||= keepFor > 0 && !request2.extensions.areOver;
      if (isInDoubt && needsRelease) request2.giveBack(keepFor);
    }
  }
  #publishRelease(after, asked, isConfirmed) {
    publish("released", this.#request, (time) => ({
      after,
      heldFor: asked - this.#request.since,
      latency: isConfirmed ? time - asked : void 0
    }));
  }
  /** Removes the listeners of `signal`: the lease can no longer be lost. Under `lead`, `signal` may still abort. */
  #silence() {
    if (this.#signal && !this.#recall) dropListeners(this.#signal);
  }
  /**
   * Lets the lock expire in `ms` milliseconds. First waits for a renewal in flight, which could otherwise arrive later,
   * and give the lock a whole ttl.
   *
   * If the store fails, and the lease expires before that time, it tries again, but for no longer than the `timeout`.
   */
  async #letLapse(ms2) {
    const asked = clock.monotonic();
    await this.#state.extended();
    const lastTry = clock.monotonic() + this.#request.timeout;
    const pauses = growingPauses(100, 1e3);
    for (; ; ) {
      const left = Math.ceil(ms2 - (clock.monotonic() - asked));
      if (left <= 0) return this.#request.release();
      try {
        return await this.#request.extend(left, Math.max(1, lastTry - clock.monotonic()));
      } catch (error) {
        const nextPause = pauses.next().value;
        const life = this.#state.deadline - now();
        const canRepeat = nextPause < Math.min(life, lastTry - clock.monotonic());
        if (life >= left || !canRepeat) throw error;
        await pause(nextPause);
      }
    }
  }
};

// src/base/abort.ts
init_shared_listeners();
import { addAbortListener } from "node:events";
var listeners2 = new SharedListeners((signal, onAbort2) => {
  const listener = addAbortListener(signal, onAbort2);
  const [dispose = Symbol.dispose] = Object.getOwnPropertySymbols(listener);
  return listener[dispose];
});
function onAbort(signal, callback) {
  return listeners2.add(signal, callback);
}

// src/lease/request.ts
init_clock();
init_errors();
init_give_back();
init_time_limit();

// src/lease/background.ts
var works = /* @__PURE__ */ new WeakMap();
function inBackground(store2, work) {
  const ofStore = works.get(store2) ?? /* @__PURE__ */ new Set();
  works.set(store2, ofStore.add(work));
  void work.then(() => ofStore.delete(work));
  return work;
}
async function backgroundEnded(store2) {
  const ofStore = works.get(store2);
  while (ofStore?.size) await Promise.all(ofStore);
}

// src/lease/release-line.ts
init_clock();
init_pauses();
var most2 = 20;
var newRests = () => growingPauses(50, 1e3);
var ReleaseLine = class {
  #inFlight = 0;
  #waiting = [];
  #rests;
  #restsUntil = -Infinity;
  async send(release2) {
    if (this.#inFlight < most2) this.#inFlight += 1;
    else await new Promise((begin) => this.#waiting.push(begin));
    try {
      if (this.#isResting) throw new Error("the store is in trouble");
      await release2();
      this.#rests = void 0;
    } catch (error) {
      if (!this.#isResting) {
        this.#rests ??= newRests();
        this.#restsUntil = clock.monotonic() + this.#rests.next().value;
      }
      throw error;
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#inFlight -= 1;
    }
  }
  get #isResting() {
    return clock.monotonic() < this.#restsUntil;
  }
};
var lines = /* @__PURE__ */ new WeakMap();
function releaseInLine(store2, release2) {
  const line = lines.get(store2) ?? new ReleaseLine();
  lines.set(store2, line);
  return line.send(release2);
}

// src/lease/request.ts
var LockRequest = class {
  store;
  name;
  token;
  ttl;
  timeout;
  /** How many may hold the lock at once. */
  limit;
  /** Within how many milliseconds the caller asks again, if refused. Undefined if it does not wait. */
  patience;
  /** The acquires that were sent. */
  acquires;
  /** The extensions whose outcome is unknown. */
  extensions = new PendingExtensions();
  /** How long the lease certainly lives, counted from the request that was granted. */
  life;
  /** The longest life that the store may have given the lock, in milliseconds. */
  #longest;
  /** Set once granted, if the store has fences. */
  fence = void 0;
  /** When the request was sent that was granted; NaN before. */
  since = NaN;
  constructor({ store: store2, name }, token, terms, patience) {
    this.store = store2;
    this.name = name;
    this.token = token;
    this.ttl = terms.ttl;
    this.life = terms.ttl;
    this.#longest = terms.ttl;
    this.timeout = terms.timeout;
    this.limit = terms.limit ?? 1;
    this.patience = patience;
    this.acquires = new PendingRequests(terms.timeout);
  }
  /** For how long the lock may stay taken, in milliseconds, if a request that has failed is still carried out. */
  get longestLife() {
    return this.#longest + this.timeout;
  }
  /**
   * Sends an acquire, and if that fails, sends it again with the same token: if the first was carried out and only its
   * reply was lost, the store grants the lock again. One time limit applies to both together. Rejects with the reason
   * of `signal` if that aborts first.
   */
  acquire(signal) {
    const send2 = () => {
      const answer = this.#acquire();
      this.acquires.add(answer);
      return answer;
    };
    return this.#ask("acquire", send2, this.timeout, signal, 2);
  }
  async extend(ttl, timeout, signal) {
    const answer = this.#extend(ttl);
    try {
      return await this.#ask("extend", () => answer, timeout, signal);
    } catch (error) {
      this.extensions.add(ttl, new PendingRequests(this.timeout).add(answer));
      throw error;
    }
  }
  /** @param heir see `LockStore.release`. */
  release(heir) {
    return this.#ask("release", async () => {
      const answer = await this.store.release(this.name, this.token, heir);
      return expected(answer, answer);
    });
  }
  /**
   * Releases the lock in the background, and makes sure that no request that failed or was aborted can still take it.
   *
   * @param after for how many milliseconds the lock must stay taken before that.
   */
  giveBack(after = 0) {
    void inBackground(this.store, this.#giveBack(after));
  }
  async #giveBack(after) {
    if (after > 0) await idlePause(after);
    const { acquires, timeout, patience = 0 } = this;
    const late = Number.isNaN(this.since) ? 0 : timeout;
    const ttl = Math.max(this.#longest + late, patience);
    const release2 = () => releaseInLine(this.store, () => this.release());
    await giveBack2({ acquires, ttl, longestPause: timeout, release: release2 });
  }
  /** Reads and checks the whole answer, so that an invalid one fails here, before there is a lease. */
  async #acquire() {
    const { store: store2, name, token, ttl, limit, patience } = this;
    const answer = limit === 1 || !store2.acquireShared ? await store2.acquire(name, token, ttl, patience) : await store2.acquireShared(name, token, ttl, limit, patience);
    if (answer.granted) {
      const { granted: granted3, fence } = answer;
      const isFence = fence === void 0 || typeof fence === "number";
      return { granted: expected(granted3, answer, isFence), fence };
    }
    const { granted: granted2, retryAfter: retryAfter2, placeFor, ahead: ahead2, holder } = answer;
    const areNumbers = [retryAfter2, placeFor, ahead2].every(isAmount);
    return { granted: expected(granted2, answer, areNumbers), retryAfter: retryAfter2, placeFor, ahead: ahead2, holder };
  }
  async #extend(ttl) {
    this.#longest = Math.max(this.#longest, ttl);
    const answer = await this.store.extend(this.name, this.token, ttl, this.limit);
    return expected(answer, answer);
  }
  /**
   * Optimized for the usual case, in which the first attempt succeeds.
   *
   * @param attempts how often to send the request, if it fails.
   */
  #ask(operation2, send2, timeout = this.timeout, signal, attempts = 1) {
    return new Promise((resolve2, reject) => {
      let isAwaited2 = true;
      const settle = () => {
        isAwaited2 = false;
        timeLimit.end();
        stopListening?.();
      };
      const fail = (cause) => {
        settle();
        reject(signal?.aborted ? signal.reason : storeError(this, operation2, cause));
      };
      const timeLimit = new TimeLimit(timeout, () => fail(noAnswer(this.store, timeout)));
      const stopListening = signal && onAbort(signal, () => fail(signal.reason));
      const succeed = (answer) => {
        if (!isAwaited2) return;
        settle();
        resolve2(answer);
      };
      const request2 = (left) => {
        send2().then(succeed, (cause) => {
          if (!isAwaited2) return;
          if (left > 1) request2(left - 1);
          else fail(cause);
        });
      };
      request2(attempts);
    });
  }
};
function isAmount(value) {
  return value === void 0 || typeof value === "number" && value >= 0;
}
function expected(decision, answer, isWhole = true) {
  if (typeof decision === "boolean" && isWhole) return decision;
  const shown2 = JSON.stringify(answer, (_, part) => typeof part === "bigint" ? `${part}n` : part);
  throw new TypeError(`unexpected answer ${shown2}`);
}
function noAnswer(store2, timeout) {
  const known = obstacleOf(store2);
  return new Error(`no answer within ${Math.ceil(timeout)} ms${known ? `; ${known}` : ""}`);
}
function obstacleOf(store2) {
  try {
    return store2.connected === false ? "the client is not connected" : store2.obstacle;
  } catch {
    return void 0;
  }
}
function storeError(subject, operation2, cause) {
  const error = storeErrorOf(subject.name, operation2, cause);
  publish("store-error", subject, () => ({ operation: operation2, error }));
  return error;
}
function storeErrorOf(name, operation2, cause) {
  const message = `The store failed to ${operation2} ${lockNamed(name)}: ${reasonOf(cause)}`;
  return new StoreError(message, { cause, lock: partsOf(name).lock, operation: operation2 });
}

// src/lease/token.ts
import { randomBytes as randomBytes6 } from "node:crypto";
import v8 from "node:v8";
var tokenBytes = 16;
var batch2 = isInSnapshot() ? 1 : 128;
var digits = 2 * tokenBytes;
var drawn = "";
var used2 = 0;
function newToken() {
  if (used2 === drawn.length) {
    drawn = randomBytes6(tokenBytes * batch2).toString("hex");
    used2 = 0;
  }
  used2 += digits;
  return drawn.slice(used2 - digits, used2);
}
function isInSnapshot() {
  try {
    return v8.startupSnapshot.isBuildingSnapshot();
  } catch {
    return false;
  }
}

// src/lease/attempt.ts
async function attempt(lock, options3, { wanted, place, patience, signal } = {}) {
  const request2 = new LockRequest(lock, place?.token ?? newToken(), options3, patience);
  const start3 = now();
  try {
    const answer = await request2.acquire(signal);
    if (answer.granted) {
      request2.fence = answer.fence;
      return granted(request2, start3, options3, wanted);
    }
    const { retryAfter: retryAfter2, placeFor } = answer;
    publish("refused", request2, (time) => ({ retryAfter: retryAfter2, latency: time - start3 }));
    const isAnswered = request2.acquires.isAnswered;
    if (isAnswered && patience !== void 0 && placeFor !== void 0) {
      return { ...answer, place: request2 };
    }
    if (!isAnswered || place) request2.giveBack();
    return answer;
  } catch (error) {
    request2.giveBack();
    if (signal?.aborted) publishAbandoned(lock.name, options3, start3, "abort");
    throw error;
  }
}
function granted(request2, start3, options3, wanted = start3) {
  request2.since = start3;
  publish("granted", request2, (time) => ({
    ttl: request2.ttl,
    waitedFor: time - wanted,
    latency: time - start3
  }));
  return new HeldLease(request2, options3);
}
function inTime(lease, { ttl }) {
  if (lease.held) return lease;
  lease.discard();
  throw storeError(lease, "acquire", tooLate(ttl));
}
function tooLate(ttl) {
  return new Error(`the answer came only after its ttl of ${ttl} milliseconds`);
}
function publishAbandoned(name, { limit }, start3, reason) {
  publish("abandoned", { name, limit }, (time) => ({ reason, waitedFor: time - start3 }));
}

// src/lease/options.ts
init_arguments();
init_clock();
init_shown();
var adoptOptions = ["ttl", "renew", "minHold", "maxHold", "signal"];
var leaseOptions = [...adoptOptions, "limit"];
var acquireOptions = [...leaseOptions, "wait"];
var onceOptions = [...adoptOptions, "wait", "retain"];
var defaults2 = { ttl: 3e4, timeout: 5e3 };
function resolveOptions(store2, name, options3 = {}, known = acquireOptions, defaultWait = 0) {
  checkLock(store2, name);
  const lock = () => lockNamed(name);
  const must = requirements(lock);
  checkOptions(lock, options3, known);
  const { renew = true, minHold: shortest2 = 0, maxHold: longest3 = Infinity } = options3;
  const { signal, limit = 1, wait: patience = defaultWait } = options3;
  const { maxTtl: maxTtl2 } = store2;
  const ttl = readTime(lock, "ttl", options3.ttl ?? store2.ttl ?? defaults2.ttl, 1, maxTtl2);
  const timeout = checkTime(lock, "timeout", store2.timeout ?? defaults2.timeout, 1, longestTimer);
  const minHold = readTime(lock, "minHold", shortest2, 0, maxTtl2);
  const maxHold = longest3 === Infinity ? longest3 : readTime(lock, "maxHold", longest3, 1);
  must(TypeError, typeof renew === "boolean", "renew", "be a boolean", renew);
  if (minHold > 0) {
    const least = `be at least the minHold of ${minHold} ms`;
    must(RangeError, maxHold >= minHold, "maxHold", least, maxHold);
    const lasts = `not exceed the ttl of ${ttl} ms unless the lease is renewed`;
    must(RangeError, renew || minHold <= ttl, "minHold", lasts, minHold);
  }
  const isSignal = signal === void 0 || signal instanceof AbortSignal;
  must(TypeError, isSignal, "signal", "be an AbortSignal", signal);
  if (checkLimit(lock, "limit", limit) > 1) checkSharing(lock, store2, limit);
  const wait = readWait(lock, patience);
  return { ttl: Math.min(ttl, maxHold), renew, minHold, maxHold, timeout, signal, limit, wait };
}
function checkLock(store2, name) {
  checkStore(store2);
  checkName(name);
}
function checkStore(store2) {
  if ([store2?.acquire, store2?.extend, store2?.release].every(isFunction)) return;
  throw new TypeError(
    `The first argument must be a LockStore, such as new RedisStore(client), not ${shown(store2)}`
  );
}
function checkSharing(lock, { acquireShared, limits }, limit) {
  const must = requirements(lock);
  const alone = "be 1, since the store cannot share locks";
  must(TypeError, isFunction(acquireShared), "limit", alone, limit);
  const isKept = limit === Infinity || limits !== "unlimited";
  must(TypeError, isKept, "limit", "be 1 or Infinity, since the store cannot count", limit);
}
function readWait(owner, time) {
  const must = requirements(owner);
  const wait = millisecondsOf(owner, "wait", time);
  must(RangeError, wait >= 0, "wait", "be at least 0", wait);
  return wait;
}
function checkPeriod(name, period) {
  const isPeriod = typeof period === "string" && period !== "" && period.isWellFormed();
  const must = requirements(lockNamed(name));
  must(TypeError, isPeriod, "The period", "be a non-empty, well-formed string", period);
  checkLength(`The period of ${lockNamed(name)}`, period);
}
function checkBody(name, body) {
  const must = requirements(lockNamed(name));
  must(TypeError, isFunction(body), "The body", "be a function, given before the options", body);
}
function isFunction(value) {
  return typeof value === "function";
}

// src/waiting/local-queue.ts
init_alarm();
init_clock();
init_context();

// src/waiting/waiter.ts
init_alarm();
init_clock();
var lastAnswer = 250;
var Waiter = class {
  options;
  /** When the wait began. */
  since = now();
  /** When the store is asked for this caller for the last time, by the monotonic clock. */
  finalAsk;
  /** Resolves to the lease, or to null if somebody else still held the lock after the whole wait. */
  outcome;
  #lock;
  #events;
  #waitEnd;
  #stopListening;
  #resolve = (_lease) => {
  };
  #reject = (_error) => {
  };
  #hadLastTurn = false;
  #isOver = false;
  constructor(lock, options3, events) {
    const { wait, signal } = options3;
    this.#lock = lock;
    this.options = options3;
    this.#events = events;
    this.finalAsk = clock.monotonic() + wait - Math.min(wait / 4, lastAnswer);
    this.outcome = new Promise((resolve2, reject) => {
      this.#resolve = resolve2;
      this.#reject = reject;
    });
    this.#waitEnd = new Alarm(() => events.timedOut(this), "awaited");
    this.#waitEnd.setIn(wait);
    this.#stopListening = signal && onAbort(signal, () => this.reject(signal.reason));
  }
  /** Makes one attempt, in the async context of the caller. It goes on even if the caller stops waiting meanwhile. */
  attempt(how) {
    const all2 = { ...how, wanted: this.since };
    return this.#waitEnd.runInAsyncScope(attempt, null, this.#lock, this.options, all2);
  }
  /**
   * Lets the wait last for one more turn of the event loop, but only once: then it returns false. After the loop was
   * blocked, an answer may have arrived that is not read yet. See `TimeLimit`.
   */
  takeLastTurn() {
    if (this.#hadLastTurn) return false;
    this.#hadLastTurn = true;
    this.#waitEnd.setIn(1);
    return true;
  }
  /** Returns false if the wait had ended before. */
  resolve(lease) {
    return this.#end(() => this.#resolve(lease));
  }
  /** Returns false if the wait had ended before. */
  reject(error) {
    return this.#end(() => this.#reject(error));
  }
  #end(settle) {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#waitEnd.cancel();
    this.#stopListening?.();
    this.#events.ended(this);
    settle();
    return true;
  }
};

// src/waiting/wake-ups.ts
init_clock();
init_pauses();

// src/waiting/approach.ts
init_clock();
var shortest = 3;
var longest2 = 250;
var shareOfWait = 0.9;
var shareOfDelay = 1 / 5;
var memory = 3;
var Approach = class {
  /** How long one turn took, on average, in each of the last waits. The newest is first. */
  #turns = [10];
  /** When the present wait began, or undefined if there is none; and how many others were before it. */
  #start;
  #first = 0;
  /** How many others were before it at the last answer, when that came, and since when it has been that number. */
  #ahead = 0;
  #seen = 0;
  #since = 0;
  granted() {
    if (this.#start === void 0) return;
    const came = (this.#seen + clock.monotonic()) / 2;
    const turn = (came - this.#start) / (this.#first + 1);
    this.#turns = [turn, ...this.#turns].slice(0, memory);
    this.#start = void 0;
  }
  /** How long to sleep while `ahead` others are before this process. */
  pause(ahead2) {
    const present = clock.monotonic();
    if (this.#start === void 0 || ahead2 > this.#ahead) {
      this.#start = this.#since = present;
      this.#first = ahead2;
    }
    if (ahead2 !== this.#ahead) this.#since = present;
    this.#ahead = ahead2;
    this.#seen = present;
    const turn = Math.min(...this.#turns);
    const expected2 = this.#start + (this.#first + 1) * turn - present;
    const left = Math.min(Math.max(expected2, ahead2 * turn), (ahead2 + 1) * turn);
    const delay = present - this.#since - turn;
    const ms2 = Math.max(shortest, left * shareOfWait, delay * shareOfDelay);
    return Math.min(ms2, longest2 * Math.max(1, ahead2 / 2));
  }
};

// src/waiting/polling-backoff.ts
init_clock();
init_pauses();
var shortestPoll = 25;
var longestPoll = 1e3;
var shortestAway = 40;
var longestAway = 250;
var window = 16;
var mostUncontended = 8;
var PollingBackoff = class {
  /** When the present wait began, or undefined if there is none; and how long the last one took. */
  #start;
  #lastWait = 0;
  /** The holder at the last refusal, if the store tells; and when this holder was first seen. */
  #holder;
  #since = 0;
  /** For how many more leases this process stays away from the lock after a release. */
  #left = 0;
  /** Whether other processes seem to want the lock. */
  get isDue() {
    return this.#left > 0;
  }
  refused({ holder }) {
    const present = clock.monotonic();
    if (this.#start === void 0 || holder !== this.#holder) this.#since = present;
    this.#start ??= present;
    this.#holder = holder;
  }
  granted() {
    if (this.#start === void 0) {
      this.#left = Math.max(0, this.#left - 1);
      return;
    }
    this.#lastWait = clock.monotonic() - this.#start;
    this.#start = void 0;
    this.#left = mostUncontended;
  }
  /** How long to stay away from the lock after a release. */
  awayPause(isWoken) {
    if (isWoken) return 1.5 * window;
    return Math.min(longestAway, Math.max(shortestAway, this.#lastWait / 4));
  }
  /** How long to wait after a notification, so that processes which have waited for longer ask first. */
  wakePause() {
    return window * this.#newness * (0.5 + Math.random());
  }
  /** The pause until the next poll. It grows with the time for which the same process has held the lock. */
  pollPause() {
    const held2 = clock.monotonic() - this.#since;
    const ms2 = Math.max(shortestPoll * (1 + 2 * this.#newness), held2 / 8);
    return spread(Math.min(longestPoll, ms2));
  }
  /** Falls from 1, when a wait begins, to 0, when it has taken as long as the last one. Always 0 in the first wait. */
  get #newness() {
    const present = clock.monotonic();
    return this.#lastWait && Math.max(0, 1 - (present - (this.#start ?? present)) / this.#lastWait);
  }
};

// src/waiting/sleep.ts
init_clock();
var Sleep = class {
  /** Resolves when it is over. */
  over;
  #end = () => {
  };
  #timer;
  /** When it ends, by the monotonic clock. */
  #endsAt = Infinity;
  /** Lasts for `ms` milliseconds at most. */
  constructor(ms2) {
    this.over = new Promise((resolve2) => {
      this.#end = resolve2;
    });
    this.endWithin(ms2);
  }
  endWithin(ms2) {
    const endsAt = clock.monotonic() + ms2;
    if (endsAt >= this.#endsAt) return;
    this.#endsAt = endsAt;
    clock.clearTimer(this.#timer);
    this.#timer = clock.setTimer(this.#end, ms2);
  }
  end() {
    clock.clearTimer(this.#timer);
    this.#end();
  }
};

// src/waiting/wake-ups.ts
var longestSleep = 3e3;
var shareOfPlace = 0.6;
var watchingPatience = longestSleep / shareOfPlace;
var pollingPatience = 2e3;
var newPauses2 = () => growingPauses(1e3, 6e4);
var WakeUps = class {
  #lock;
  #onNews;
  #backoff = new PollingBackoff();
  #approach = new Approach();
  /** The present sleep. Undefined during an attempt. */
  #sleep;
  /**
   * When to ask again because of a notification. One that arrives during an attempt counts for the sleep that follows,
   * since it may be newer than the answer.
   */
  #wakeAt = Infinity;
  /** When the store has told this process to ask again, unless it is notified before. */
  #alarmAt = Infinity;
  /** When the store must be asked at the latest, since the wait of a caller ends. */
  #askBy = Infinity;
  /** Whether this process has a place in the store's queue. */
  #isQueued = false;
  /** The subscription by which the store notifies this process. */
  #watch;
  /** For the next attempt. Undefined before the first refusal if the store has a `watch`, which is opened only then. */
  patience;
  #pauses = newPauses2();
  /** When to try again to open a watch. */
  #watchAt = -Infinity;
  /** @param isOurs tells whether the token in a notification may be that of this process. */
  constructor(lock, isOurs2) {
    this.#lock = lock;
    this.patience = lock.store.watch ? void 0 : pollingPatience;
    this.#onNews = ({ token, after } = {}) => {
      if (token !== void 0 && !isOurs2(token)) return;
      if (after !== void 0) this.#setAlarm(after);
      else this.wake(this.#isQueued ? 0 : this.#backoff.wakePause());
    };
  }
  get #isWatching() {
    return this.patience === watchingPatience;
  }
  /** The `patience` of the next caller, if the lock can be passed on to it: only a store with a queue can do that. */
  get patienceOfNext() {
    return this.#isQueued ? this.patience : void 0;
  }
  /** Whether other processes seem to want the lock, too. */
  get isContended() {
    return this.#backoff.isDue;
  }
  /**
   * How many milliseconds to stay away from the lock, so that other processes get it. It comes free in `left`
   * milliseconds, or came free before, if that is negative.
   */
  giveWay(left) {
    if (this.#isQueued || !this.isContended) return 0;
    const untilAsked = this.#askBy - clock.monotonic();
    return Math.min(left + this.#backoff.awayPause(this.#isWatching), untilAsked);
  }
  /**
   * An attempt begins. Its answer will be newer than all notifications so far, so they are forgotten, except for an
   * alarm that is still to come.
   */
  asking() {
    if (this.#alarmAt <= clock.monotonic()) this.#alarmAt = Infinity;
    this.#wakeAt = this.#alarmAt;
    this.#askBy = Infinity;
  }
  granted() {
    this.#alarmAt = Infinity;
    this.#backoff.granted();
    this.#approach.granted();
  }
  /**
   * Sleeps after a refusal, until a notification, `retryAfter` or `askBy`, and not for so long that the place is
   * lost.
   */
  async sleepRefused(refusal3, askBy) {
    const { retryAfter: retryAfter2 = Infinity, place } = refusal3;
    this.#backoff.refused(refusal3);
    this.#isQueued = place !== void 0;
    this.#open();
    const present = clock.monotonic();
    const last2 = askBy > present ? askBy - present : Infinity;
    const longest3 = this.#longestSleep(refusal3);
    await this.sleep(Math.max(0, Math.min(longest3, retryAfter2, last2, this.#wakeAt - present)));
  }
  /** Sleeps for `ms` milliseconds, or until woken. */
  async sleep(ms2) {
    this.#wakeAt = Infinity;
    this.#sleep = new Sleep(ms2);
    await this.#sleep.over;
    this.#sleep = void 0;
  }
  /** The store must be asked within `ms` milliseconds. */
  askWithin(ms2) {
    this.#askBy = Math.min(this.#askBy, clock.monotonic() + ms2);
    this.#sleep?.endWithin(ms2);
  }
  /** Ends the sleep now, or in `ms` milliseconds unless it was to end for another reason. */
  wake(ms2 = 0) {
    if (ms2 <= 0 || this.#wakeAt === Infinity) this.#wakeWithin(ms2);
  }
  close() {
    this.#watch?.then((opened) => opened?.[Symbol.asyncDispose]()).catch(() => {
    });
    this.#watch = void 0;
    this.patience = this.#lock.store.watch ? void 0 : pollingPatience;
  }
  #setAlarm(ms2) {
    this.#alarmAt = Math.min(this.#alarmAt, clock.monotonic() + ms2);
    this.#wakeWithin(ms2);
  }
  #wakeWithin(ms2) {
    this.#wakeAt = Math.min(this.#wakeAt, clock.monotonic() + ms2);
    if (ms2 <= 0) this.#sleep?.end();
    else this.#sleep?.endWithin(ms2);
  }
  #longestSleep({ place, placeFor = 0, ahead: ahead2 }) {
    if (place && ahead2 !== void 0) {
      return Math.min(placeFor * shareOfPlace, this.#approach.pause(ahead2));
    }
    if (!this.#isWatching) return this.#backoff.pollPause();
    return spread(place ? placeFor * shareOfPlace : longestSleep);
  }
  /** If a watch cannot be opened, this process polls, and tries again after a later refusal. */
  #open() {
    if (this.#watch || clock.monotonic() < this.#watchAt) return;
    const { store: store2, name } = this.#lock;
    const open = async () => store2.watch?.(name, this.#onNews);
    const watch3 = open();
    this.#watch = watch3;
    this.patience = pollingPatience;
    watch3.then(
      (opened) => {
        if (!opened || this.#watch !== watch3) return;
        this.patience = watchingPatience;
        this.#pauses = newPauses2();
        this.wake();
      },
      () => {
        if (this.#watch !== watch3) return;
        this.#watch = void 0;
        this.#watchAt = clock.monotonic() + this.#pauses.next().value;
      }
    );
  }
};

// src/waiting/local-queue.ts
var linger = 1e3;
var longestTurn = 25;
var mostLeases = 10;
var LocalQueue = class _LocalQueue {
  #lock;
  #local;
  #waiters = [];
  #isServing = false;
  #wakeUps;
  #closing = new Alarm(() => this.#close());
  /** The place of this process in the store's queue, if it has one. */
  #place;
  /** When the present turn ends, and how many leases it has given so far. */
  #turnEnd = -Infinity;
  #turnLeases = 0;
  /** The last release passes the lock on to the next caller here, before other processes. */
  #isPassedOn = false;
  /** The release of this process's last lease, while it is in flight. Resolves to true if the lease was still held. */
  #release;
  /** When this process last gave the lock up. In the future if it was released with `after`. */
  #gaveUpAt = -Infinity;
  /** Until when the lock is known to have been held, by anybody. */
  #heldUntil = -Infinity;
  /** The queue for a lock. */
  static at(lock) {
    const open = LocalLock.find(lock.store, lock.name)?.queue;
    return open ?? outsideCallers(() => new _LocalQueue(lock));
  }
  constructor(lock) {
    this.#lock = lock;
    const isOurs2 = (token) => !this.#place || token === this.#place.token;
    this.#wakeUps = new WakeUps(lock, isOurs2);
    this.#local = LocalLock.at(lock.store, lock.name);
    this.#local.queue = this;
  }
  /**
   * Resolves to the lease, or to null if the lock was held, and `wait` milliseconds have passed. Rejects with the
   * reason of `signal`, with the error of an attempt, or with a StoreError if the store had not answered by then.
   */
  join(options3) {
    const waiter = new Waiter(this.#lock, options3, this);
    this.#waiters.push(waiter);
    if (!this.#isFull(options3.limit)) this.#wakeUps.askWithin(options3.wait / 2);
    if (!this.#isServing) {
      outsideCallers(() => void inBackground(this.#lock.store, this.#serve()));
    }
    return waiter.outcome;
  }
  timedOut(waiter) {
    const { limit, wait } = waiter.options;
    const [first = waiter] = this.#waiters;
    const isHeld = this.#heldUntil >= waiter.since || this.#isFull(Math.min(limit, first.options.limit));
    if (isHeld) waiter.resolve(null);
    else if (!waiter.takeLastTurn()) {
      const cause = new Error(`no answer within ${wait} ms`);
      waiter.reject(storeErrorOf(this.#lock.name, "acquire", cause));
    }
  }
  ended(waiter) {
    const index = this.#waiters.indexOf(waiter);
    if (index >= 0) this.#waiters.splice(index, 1);
    if (index !== 0) return;
    const [next] = this.#waiters;
    if (next?.options.limit !== waiter.options.limit) {
      this.#wakeUps.wake();
      return;
    }
    const left = next.finalAsk - clock.monotonic();
    if (left > 0) this.#wakeUps.askWithin(left);
  }
  get isBlockedByLeases() {
    const [first] = this.#waiters;
    const isHeld = this.#local.leases.some(({ deadline }) => deadline > now());
    return isHeld && first !== void 0 && this.#isFull(first.options.limit);
  }
  /** Notes the decision in `#isPassedOn`. The returned token becomes the place of this process. */
  chooseHeir() {
    const [first] = this.#waiters;
    if (!first) return void 0;
    this.#isPassedOn = clock.monotonic() < this.#turnEnd && this.#turnLeases < mostLeases;
    const { patienceOfNext: patience } = this.#wakeUps;
    if (!this.#isPassedOn || patience === void 0) return void 0;
    const terms = { ttl: patience, timeout: first.options.timeout };
    this.#place ??= new LockRequest(this.#lock, newToken(), terms);
    return this.#place.token;
  }
  leaseEnded(lease, release2, after = 0) {
    this.#gaveUpAt = now();
    if (lease.isExclusive) {
      this.#heldUntil = Math.max(this.#heldUntil, Math.min(now(), lease.deadline));
      this.#gaveUpAt += after;
    }
    if (release2) this.#follow(release2, lease.isExclusive ? now() + after : -Infinity);
    if (lease.isExclusive || !this.#place) this.#wakeUps.wake();
    else if (after > 0) this.#wakeUps.wake(after);
    this.#closeWhenIdle();
  }
  /** @param end until when the release keeps the lock taken, if the store carries it out. */
  #follow(release2, end) {
    const answered = release2.catch(() => void 0);
    this.#release = answered;
    void answered.then((ours) => {
      if (this.#release === answered) this.#release = void 0;
      if (ours) {
        this.#heldUntil = Math.max(this.#heldUntil, end);
        return;
      }
      this.#gaveUpAt = Math.min(this.#gaveUpAt, now());
      this.#wakeUps.wake();
      this.#closeWhenIdle();
    });
  }
  /** Whether the leases of this very process keep out a caller with that limit. */
  #isFull(limit) {
    const { leases } = this.#local;
    return leases.length >= limit || leases.some(({ isExclusive }) => isExclusive);
  }
  async #serve() {
    this.#isServing = true;
    this.#closing.cancel();
    for (let first = this.#waiters[0]; first; first = this.#waiters[0]) {
      try {
        await this.#serveFirst(first);
      } catch (error) {
        this.#place = void 0;
        this.#isPassedOn = false;
        for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
      }
    }
    this.#isServing = false;
    this.#isPassedOn = false;
    this.#leavePlace();
    this.#closeWhenIdle();
  }
  /** One step for the first caller: sleeps, waits for the answer to a release, or makes an attempt. */
  async #serveFirst(first) {
    if (this.#isFull(first.options.limit)) {
      this.#leavePlace();
      return this.#wakeUps.sleep(Infinity);
    }
    const untilFree = this.#gaveUpAt - now();
    const ms2 = Math.max(untilFree, this.#isPassedOn ? 0 : this.#wakeUps.giveWay(untilFree));
    if (ms2 > 0) return this.#wakeUps.sleep(ms2);
    const release2 = this.#release;
    if (release2 && !this.#lock.store.ordered) await release2;
    else await this.#ask(first, release2);
  }
  /** @param release is in flight, right before this attempt. */
  async #ask(first, release2) {
    const how = { place: this.#place, patience: this.#wakeUps.patience };
    this.#wakeUps.asking();
    const outcome = await first.attempt(how);
    const wasPassedOn = this.#isPassedOn;
    this.#isPassedOn = false;
    if (!(outcome instanceof HeldLease)) {
      this.#place = outcome.place;
      this.#heldUntil = now();
      if (release2 && (!outcome.place || wasPassedOn)) await release2;
      else await this.#wakeUps.sleepRefused(outcome, first.finalAsk);
      return;
    }
    this.#place = void 0;
    if (!wasPassedOn) {
      this.#turnEnd = clock.monotonic() + longestTurn;
      this.#turnLeases = 0;
    }
    this.#turnLeases += 1;
    this.#wakeUps.granted();
    if (!first.resolve(outcome)) outcome.discard();
  }
  #leavePlace() {
    this.#place?.giveBack();
    this.#place = void 0;
  }
  /** Closes the queue if it is not used: soon if other processes want the lock, too, otherwise at once. */
  #closeWhenIdle() {
    if (this.#isServing) return;
    if (this.#wakeUps.isContended) this.#closing.setIn(linger);
    else this.#close();
  }
  #close() {
    this.#wakeUps.close();
    const local = this.#local;
    if (local.queue !== this) return;
    if (!this.#wakeUps.isContended || local.leases.length === 0) local.close();
  }
};

// src/api/acquire.ts
function timedOut(lock, { wait }) {
  const holder = LocalLock.find(lock.store, lock.name)?.leases.length ? "This process itself" : "Somebody else";
  const message = `${holder} holds ${lockNamed(lock.name)}: gave up after ${wait} ms`;
  return new AcquireTimeoutError(message, { lock: lock.name });
}
async function acquireInLine(lock, options3) {
  const { wait, signal } = options3;
  if (wait === 0) return acquireOnce(lock, options3);
  signal?.throwIfAborted();
  const start3 = now();
  let lease;
  try {
    lease = await LocalQueue.at(lock).join(options3);
  } catch (error) {
    publishAbandoned(lock.name, options3, start3, signal?.aborted ? "abort" : "store-error");
    throw error;
  }
  if (lease) return inTime(lease, options3);
  publishAbandoned(lock.name, options3, start3, "timeout");
  return null;
}
async function acquireOnce(lock, options3) {
  const { signal, limit } = options3;
  signal?.throwIfAborted();
  if (limit > 1 && LocalLock.find(lock.store, lock.name)?.queue?.isBlockedByLeases) return null;
  const outcome = await attempt(lock, options3, { signal });
  return outcome instanceof HeldLease ? inTime(outcome, options3) : null;
}

// src/api/all.ts
init_arguments();
init_clock();
init_errors();

// src/lease/leases.ts
var HeldLeases = class {
  #leases;
  #signal;
  constructor(leases) {
    this.#leases = leases;
    Object.defineProperty(this, /* @__PURE__ */ Symbol.for("nodejs.util.inspect.custom"), { value: showLeases });
    Object.defineProperty(this, asyncDispose, { value: this.#dispose });
  }
  get held() {
    return this.#leases.every(({ held: held2 }) => held2);
  }
  get remaining() {
    return Math.min(...this.#leases.map(({ remaining }) => remaining));
  }
  get signal() {
    const signals = this.#leases.map(({ signal }) => signal);
    this.#signal ??= signalOf(this, signals);
    return [this.#signal, ...signals].find(({ aborted }) => aborted) ?? this.#signal;
  }
  assertHeld() {
    this.#signal?.throwIfAborted();
    for (const lease of this.#leases) lease.assertHeld();
  }
  async extend(ttl) {
    await Promise.all(this.#leases.map((lease) => lease.extend(ttl)));
  }
  async release(options3) {
    const releases = this.#leases.map((lease) => lease.release(options3));
    await Promise.allSettled(releases);
    this.#silence();
    return (await Promise.all(releases)).every((ours) => ours);
  }
  of(name) {
    const lease = this.#leases.find((lease2) => lease2.name === name);
    if (!lease) throw new RangeError(`None of these leases is on ${lockNamed(name)}`);
    return lease;
  }
  [Symbol.iterator]() {
    return this.#leases[Symbol.iterator]();
  }
  /** Never throws: see `HeldLease`. */
  async #dispose() {
    await Promise.all(this.#leases.map((lease) => lease[asyncDispose]()));
    this.#silence();
  }
  /**
   * Removes the listeners of `signal`, unless a lease can still be lost: `release` with invalid options released none.
   */
  #silence() {
    if (this.#signal && !this.#leases.some(({ held: held2 }) => held2)) dropListeners(this.#signal);
  }
};
function showLeases(_depth, options3, show) {
  return `Leases ${show([...this], options3)}`;
}

// src/api/all.ts
async function acquireAll(store2, names3, options3) {
  const wanted = readWanted(store2, names3, options3, acquireOptions, Infinity);
  const outcome = await acquireInOrder(store2, wanted);
  if (typeof outcome === "string") throw timedOut({ store: store2, name: outcome }, wanted.options);
  return outcome;
}
function readWanted(store2, names3, options3, known, defaultWait) {
  const must = requirements("several locks");
  must(TypeError, Array.isArray(names3), "The names", "be an array of strings", names3);
  const distinct = [...new Set(names3)];
  const [resolved] = distinct.map(
    (name) => resolveOptions(store2, name, options3, known, defaultWait)
  );
  if (!resolved)
    throw new TypeError("acquireAll and tryAcquireAll need at least one name, not none");
  return { names: distinct.sort(), options: resolved };
}
async function acquireInOrder(store2, { names: names3, options: options3 }) {
  const { signal, wait } = options3;
  signal?.throwIfAborted();
  const end = clock.monotonic() + wait;
  const taken = [];
  const over = new AbortController();
  const listening = [];
  const endWith = (signal2, reason) => listening.push(onAbort(signal2, () => over.abort(reason())));
  const take = (name, wait2) => acquireInLine({ store: store2, name }, { ...options3, maxHold: Infinity, wait: wait2, signal: over.signal });
  if (signal) endWith(signal, () => signal.reason);
  try {
    for (const name of names3) {
      const left = Math.max(0, Math.ceil(end - clock.monotonic()));
      const lease = await take(name, left).catch((error) => {
        if (taken.length === 0 || clock.monotonic() < end || !(error instanceof StoreError))
          throw error;
        return take(name, 0);
      });
      if (!lease) return name;
      taken.push(lease);
      endWith(lease.lost, () => lostMeanwhile(lease));
    }
    for (const lease of taken) if (!lease.held) throw lostMeanwhile(lease);
    for (const lease of taken) lease.limitHold(options3.maxHold);
    return new HeldLeases(taken.splice(0));
  } finally {
    for (const stop2 of listening) stop2();
    for (const lease of taken) lease.discard();
  }
}
function lostMeanwhile(lease) {
  const cause = lease.signal.reason;
  const what = "it was lost before the others were granted";
  return storeError(lease, "acquire", new Error(what, { cause }));
}

// src/api/locked.ts
init_warnings();
async function locked(store2, name, body, options3) {
  checkLock(store2, name);
  checkBody(name, body);
  const resolved = resolveOptions(store2, name, options3);
  const lease = await acquireInLine({ store: store2, name }, resolved);
  if (!lease) return { ran: false, reason: "held" };
  const value = await runUnder(lease, body);
  return { ran: true, value };
}
async function runUnder(lease, body, { after = () => 0, stands = () => false } = {}) {
  let value;
  try {
    value = await body(lease);
  } catch (error) {
    await lease[asyncDispose]();
    throw error;
  }
  const life = Math.max(0, Math.ceil(after(value)));
  const ours = await lease.release({ after: life }).catch((error) => {
    warn(error.message, "DLOCK_RELEASE_IN_DOUBT");
    return true;
  });
  if (!ours && !stands(value)) throw lease.signal.reason;
  return value;
}

// src/api/once.ts
init_arguments();
init_clock();
init_errors();

// src/base/periods.ts
init_duration();
init_shown();
var frequency = /^@?(hourly|daily|nightly|midnight|weekly|monthly|yearly|annually)$|^@?every\s/i;
var cronFields = /^([\d*?,/-]+\s+){2}([\w*?,/#-]+\s+){2,4}[\w*?,/#-]+$/;
function periodWarning(period, retain) {
  if (isInterval(period)) {
    return `The period ${shown(period)} is only a label, not a schedule: after one run, all others are skipped until retain ends. Name each run by its time, such as 2026-11-24T05`;
  }
  if (retain === void 0 && /^20\d\d-(0[1-9]|1[0-2]|W\d\d|Q[1-4])$/.test(period)) {
    return `The period ${shown(period)} is remembered for only 24 hours, and can then run again. Set retain to more than its length`;
  }
  return void 0;
}
function isInterval(period) {
  if (parseDuration(period)) return !/^\d{4,}d$/i.test(period);
  return frequency.test(period) || period.includes("*") && cronFields.test(period);
}

// src/api/once.ts
init_warnings();

// src/api/run.ts
init_arguments();
init_errors();
init_warnings();
var longestTransaction = 24 * 36e5;
function checkRecording(name, store2, body) {
  if (body.length > 1) recordOf(name, store2);
}
function recordOf(name, store2) {
  const { record: record2 } = store2;
  const requirement = "have `record`, for a body that takes `run`: its locks must live in a database";
  requirements(lockNamed(name))(TypeError, record2 !== void 0, "The store", requirement, store2);
  return record2.bind(store2);
}
var PeriodRun = class {
  #lease;
  #period;
  /** For the mark of the period. */
  #done;
  /** The lease on the period, which is no longer renewed once the body has called `recordIn`. */
  #ticket;
  /** The last call of `recordIn`. */
  #recording;
  constructor(lease, period, done) {
    this.#lease = lease;
    this.#period = period;
    this.#done = done;
  }
  async recordIn(query) {
    const record2 = recordOf(this.#lease.name, this.#done.store);
    const isQuery = typeof query === "function";
    const must = requirements(lockNamed(this.#done.name));
    must(TypeError, isQuery, "The query", "be a function", query);
    this.#recording = this.#record(record2, query);
    this.#recording.catch(() => {
    });
    return this.#recording;
  }
  async #record(record2, query) {
    this.#lease.assertHeld();
    this.#ticket ??= this.#period.handOver();
    const { store: store2, name, token, ttl } = this.#done;
    const life = Math.min(ttl + longestTransaction, store2.maxTtl ?? Infinity);
    if (await record2(query, name, this.#ticket.token, token, life)) return;
    throw notOurs(name);
  }
  /**
   * Whether the body has marked the period as done, and committed that.
   *
   * @throws what the last `recordIn` threw, if the body caught it.
   * @throws {@link StoreError} the transaction was rolled back, although the body did not fail.
   */
  async isRecorded() {
    if (!this.#recording) return false;
    await this.#recording;
    const committed = await this.#done.extend(this.#done.ttl).catch((error) => {
      warn(error.message, "DLOCK_RECORD_IN_DOUBT");
      return true;
    });
    if (committed) {
      this.#ticket = void 0;
      return true;
    }
    const { name } = this.#done;
    throw new StoreError(
      `The transaction that was to record ${lockNamed(name)} as done has not been committed`,
      { lock: partsOf(name).lock, operation: "acquire" }
    );
  }
  /** Releases the period if its mark was not committed. A mark has another token, and is not affected. */
  async giveBack() {
    if (!this.#ticket) return;
    const { token, ttl } = this.#ticket;
    const request2 = new LockRequest(this.#done, token, { ttl, timeout: this.#done.timeout });
    await request2.release().catch(() => request2.giveBack());
  }
};

// src/api/once.ts
var doneToken = "done";
var rounding = 3e3;
async function once2(store2, name, period, body, options3 = {}) {
  checkLock(store2, name);
  checkPeriod(name, period);
  checkBody(name, body);
  const terms = resolveOptions(store2, name, options3, onceOptions);
  const { retain: retention = 24 * 36e5 } = options3;
  checkRecording(name, store2, body);
  const retain = readTime(lockNamed(name), "retain", retention, 1, store2.maxTtl);
  const warning = periodWarning(period, options3.retain === void 0 ? void 0 : retain);
  if (warning) warnOnce(warning, "DLOCK_SUSPICIOUS_PERIOD");
  const lock = { store: store2, name };
  const lease = await acquireInLine(lock, withoutHolds(terms));
  if (!lease) return { ran: false, reason: "held" };
  return runOnce(lease, doneMark(lock, period, retain, terms.timeout), body, terms);
}
function withoutHolds(terms) {
  return { ...terms, minHold: 0, maxHold: Infinity };
}
function doneMark({ store: store2, name }, period, retain, timeout) {
  return new LockRequest({ store: store2, name: periodLock(name, period) }, doneToken, {
    ttl: retain,
    timeout
  });
}
async function runOnce(lease, done, body, terms) {
  const start3 = clock.monotonic();
  const run2 = async () => {
    const periodLease = await acquirePeriod(lease, done, withoutHolds(terms));
    if ("ran" in periodLease) return { outcome: periodLease, stands: true };
    for (const each of [lease, periodLease]) each.limitHold(terms.maxHold);
    lease.tieTo(periodLease);
    void periodLease.signal;
    return runPeriod(lease, periodLease, done, body);
  };
  const { outcome } = await runUnder(lease, run2, {
    after: ({ outcome: outcome2 }) => outcome2.ran ? terms.minHold - (clock.monotonic() - start3) : 0,
    stands: ({ stands }) => stands
  });
  return outcome;
}
async function runPeriod(lease, periodLease, done, body) {
  const run2 = new PeriodRun(lease, periodLease, done);
  try {
    const value = await runUnder(periodLease, () => {
      lease.assertHeld();
      return body(lease, run2);
    });
    const outcome = { ran: true, value };
    if (await run2.isRecorded()) return { outcome, stands: true };
    await record(lease, periodLease, done);
    return { outcome, stands: false };
  } finally {
    await run2.giveBack();
  }
}
async function record(lease, periodLease, done) {
  for (let isReleased = false; ; ) {
    try {
      await lease.extend();
      if ((await done.acquire()).granted) return;
      if (isReleased) {
        throw new LeaseLostError(
          `Somebody took ${lockNamed(done.name)} before it was recorded as done`,
          { lock: lease.name, reason: "not-ours" }
        );
      }
      await new LockRequest(done, periodLease.token, done).release();
      isReleased = true;
    } catch (error) {
      if (!(error instanceof StoreError) || !lease.held) throw error;
      await pause(100);
    }
  }
}
async function acquirePeriod(lease, done, terms) {
  const wait = terms.ttl + rounding;
  for (let isLast = false; ; isLast = true) {
    terms.signal?.throwIfAborted();
    const outcome = await attempt(done, terms, { signal: terms.signal });
    if (outcome instanceof HeldLease) return inTime(outcome, terms);
    const { retryAfter: life, holder } = outcome;
    if (holder === doneToken) return { ran: false, reason: "done" };
    const isCertain = life === void 0 || life > wait;
    const isDone = isCertain ? isRecorded(done, life) : isRecordedFor(life, done, lease);
    if (await isDone) return { ran: false, reason: "done" };
    if (isLast || life !== void 0 && life > wait) return { ran: false, reason: "held" };
    const waited = await acquireInLine(done, { ...terms, wait });
    if (waited) return waited;
  }
}
function isRecorded(done, life = done.ttl) {
  return done.extend(Math.ceil(life));
}
async function isRecordedFor(life, done, lease) {
  const heard = clock.monotonic();
  if (!await isRecorded(done, Math.max(life, done.ttl))) return false;
  const left = life - (clock.monotonic() - heard);
  if (lease.held) await isRecorded(done, Math.max(1, left));
  return true;
}

// src/api/settled.ts
init_alarm();
init_arguments();
async function settled(store2, options3 = {}) {
  checkStore(store2);
  checkOptions("settled", options3, ["wait"]);
  const wait = readWait("settled", options3.wait ?? Infinity);
  return new Promise((resolve2, reject) => {
    const waitEnd = new Alarm(() => resolve2(false), "awaited");
    waitEnd.setIn(wait);
    const ended = backgroundEnded(store2).then(() => store2.settled?.());
    ended.then(() => resolve2(true), reject).finally(() => waitEnd.cancel());
  });
}

// src/index.ts
init_errors();

// src/cli/output/hints.ts
var remedies = [
  [
    /\bMOVED \d/,
    "this Redis is a node of a cluster: begin its URL with redis+cluster://, or rediss+cluster:// for TLS"
  ],
  [/\bREADONLY\b/, "this Redis is a read-only replica: name its primary"],
  [/read-only transaction/, "this PostgreSQL is a read-only standby: name its primary"],
  [
    /schema\(\) of dlock-js\/dynamodb/,
    "or by: aws dynamodb create-table --billing-mode PAY_PER_REQUEST --key-schema AttributeName=name,KeyType=HASH --attribute-definitions AttributeName=name,AttributeType=S --table-name NAME"
  ],
  [/unknown command .?HELLO/, "a Redis before 6 needs an older client: npm install redis@5"]
];
function withRemedy(message) {
  const [, remedy] = remedies.find(([pattern]) => pattern.test(message)) ?? [];
  return remedy === void 0 ? message : `${message} (${remedy})`;
}

// src/cli/process/command.ts
import { spawn } from "node:child_process";
import { randomUUID as randomUUID2 } from "node:crypto";
import { existsSync } from "node:fs";

// src/cli/process/tree.ts
init_clock();
init_pauses();

// src/cli/process/list.ts
import { spawnSync as spawnSync2 } from "node:child_process";
import { readdirSync, readFileSync as readFileSync3, readlinkSync } from "node:fs";
function listProcesses() {
  const all2 = process.platform === "linux" ? listProc() : listByPs();
  return all2.some(({ pid }) => pid === process.pid) ? all2 : void 0;
}
function listProc() {
  try {
    if (readlinkSync("/proc/self") !== `${process.pid}`) return [];
    return readdirSync("/proc").filter((entry) => /^\d+$/.test(entry)).flatMap((pid) => parseStat(Number(pid), read2(`/proc/${pid}/stat`)));
  } catch {
    return [];
  }
}
function startOf(pid) {
  return parseStat(pid, read2(`/proc/${pid}/stat`))[0]?.started;
}
function parseStat(pid, stat2) {
  const fields = stat2.slice(stat2.lastIndexOf(")") + 2).split(" ");
  const [state, parent, started] = [fields[0], fields[1], fields[19]];
  if (!state || !parent || !started || /[ZX]/.test(state)) return [];
  return [{ pid, parent: Number(parent), started }];
}
function listByPs() {
  const columns2 = ["pid=", "ppid=", "stat=", "lstart="].flatMap((column) => ["-o", column]);
  const { stdout } = spawnSync2("ps", ["-A", ...columns2], { encoding: "utf8" });
  return (stdout ?? "").split("\n").flatMap((line) => {
    const [, pid, parent, state, started] = /^\s*(\d+)\s+(\d+)\s+(\S+)\s+(.*)$/.exec(line) ?? [];
    if (!pid || !parent || !started || state?.startsWith("Z")) return [];
    return [{ pid: Number(pid), parent: Number(parent), started }];
  });
}
function parentsFirst(processes) {
  const remaining = new Map(processes.map((each) => [each.pid, each]));
  const ordered = [];
  for (const each of processes) {
    const ancestry = [];
    for (let next = each; next && remaining.delete(next.pid); ) {
      ancestry.unshift(next);
      next = remaining.get(next.parent);
    }
    ordered.push(...ancestry);
  }
  return ordered;
}
function readProcessEnv(pid, variable) {
  if (process.platform !== "linux") return [];
  const environment = read2(`/proc/${pid}/environ`).split("\0");
  const entry = environment.find((each) => each.startsWith(`${variable}=`));
  return entry?.slice(variable.length + 1).split(" ") ?? [];
}
function read2(path) {
  try {
    return readFileSync3(path, "utf8");
  } catch {
    return "";
  }
}

// src/cli/process/tree.ts
var markVariable = "DLOCK_RUN";
var reapTime = 1e3;
var ProcessTree = class {
  #mark;
  /** The start times of all processes found so far, by pid. */
  #known = /* @__PURE__ */ new Map();
  #root;
  #listAll;
  /** The ids of processes that dlock has no permission to signal. */
  notPermitted = /* @__PURE__ */ new Set();
  /** False once the system did not list its processes. Some may then have got no signal. */
  isListed = true;
  /** @param mark the last word of {@link markVariable} in the environment of the command. */
  constructor(root, mark, listAll = listProcesses) {
    this.#root = root;
    this.#mark = mark;
    this.#listAll = listAll;
  }
  /** Sends SIGTERM to all processes, and SIGKILL to those that still run after `grace` milliseconds. */
  async stop(grace2) {
    const end = now() + grace2;
    this.#signalAll(["SIGTERM", "SIGCONT"], end);
    if (await this.#haveEnded(end)) return;
    for (const [pid, started] of this.#known) {
      if (startOf(pid) === started) this.#signal(pid, "SIGKILL");
    }
    this.#signalAll(["SIGKILL"]);
    await this.#haveEnded(now() + reapTime, () => this.#signalAll(["SIGKILL"]));
  }
  /**
   * Lists the processes repeatedly, since those without a signal yet may start new ones. Stops at `end`: on a busy
   * machine, each list takes long, and processes that ignore SIGTERM can go on starting others.
   */
  #signalAll(signals, end = Infinity) {
    const signalled = /* @__PURE__ */ new Set();
    for (let round = 0; round === 0 || round < 20 && now() < end; round++) {
      const others = this.#list().filter(({ pid }) => !signalled.has(pid));
      if (others.length === 0) return;
      for (const { pid } of others) {
        signalled.add(pid);
        for (const signal of signals) this.#signal(pid, signal);
      }
    }
  }
  #signal(pid, signal) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if (error.code !== "ESRCH") this.notPermitted.add(pid);
    }
  }
  /** Polls until all processes have ended, or until `end`. Calls `retry` before each pause. */
  async #haveEnded(end, retry = () => {
  }) {
    const pauses = growingPauses(5, 100);
    for (let start3 = now(); start3 < end; start3 = now()) {
      if (this.#list().length === 0) return true;
      const ms2 = Math.max(pauses.next().value, 4 * (now() - start3));
      retry();
      await pause(Math.min(ms2, end - now()));
    }
    return false;
  }
  /** All processes of the machine, as far as the system lists them, and always the command itself. */
  #listMachine() {
    const listed = this.#listAll();
    if (!listed) this.isListed = false;
    const all2 = listed ?? [];
    const { pid } = this.#root;
    if (!this.#root.isRunning() || all2.some((each) => each.pid === pid)) return all2;
    return [{ pid, parent: process.pid, started: "" }, ...all2];
  }
  /**
   * The running processes of this tree, parents first. If a child were signalled first, its shell could still see
   * it end, and print a message or start the next command.
   */
  #list() {
    const all2 = this.#listMachine();
    const root = this.#root.isRunning() ? this.#root.pid : void 0;
    const isKnown = ({ pid, started }) => pid === root || this.#known.get(pid) === started;
    const isMarked = ({ pid }) => readProcessEnv(pid, markVariable).includes(this.#mark);
    const tree = new Set(all2.filter((each) => isKnown(each) || isMarked(each)));
    const pids = new Set([...tree].map(({ pid }) => pid));
    for (let size = -1; size !== tree.size; ) {
      size = tree.size;
      for (const each of all2) {
        if (pids.has(each.parent)) tree.add(each);
        if (tree.has(each)) pids.add(each.pid);
      }
    }
    for (const { pid, started } of tree) this.#known.set(pid, started);
    return parentsFirst([...tree]);
  }
};

// src/cli/process/command.ts
var StartError = class extends Error {
  exitCode;
  constructor(command, { code, message }) {
    const isMissing = code === "ENOENT";
    const needsInterpreter = isMissing && command.includes("/") && existsSync(command);
    const problem = needsInterpreter ? "its interpreter was not found: check the first line of a script, which may end with a carriage return, or the loader of a program" : "command not found";
    super(`${command}: ${isMissing ? problem : `cannot be executed (${code ?? message})`}`);
    this.exitCode = isMissing ? exitCodes.notFound : exitCodes.notExecutable;
  }
};
var Command = class {
  pid;
  /** Resolves when the command has ended; rejects with a StartError. */
  ended;
  #process;
  #tree;
  /**
   * Starts the command without a shell and without pipes: it inherits dlock's stdin, stdout and stderr. It also
   * stays in dlock's process group, so it is in the foreground of a terminal if dlock is.
   */
  constructor(settings, fence) {
    const { name, command, commandArguments, ttl, maxHold } = settings;
    const mark = randomUUID2();
    const env = { ...process.env, DLOCK_NAME: name, DLOCK_TTL: `${ttl}` };
    env[markVariable] = [env[markVariable] || [], mark].flat().join(" ");
    delete env.DLOCK_FENCE;
    delete env.DLOCK_MAX_HOLD;
    if (maxHold < Infinity) env.DLOCK_MAX_HOLD = `${maxHold}`;
    if (fence !== void 0) env.DLOCK_FENCE = `${fence}`;
    this.#process = start(command, commandArguments, env);
    const { pid } = this.#process;
    this.pid = pid;
    if (pid !== void 0) {
      this.#tree = new ProcessTree({ pid, isRunning: () => this.#isRunning() }, mark);
    }
    this.ended = endOf(this.#process, command);
  }
  /** Sends a signal to the command, but not to the processes that it started. */
  signal(signal) {
    if (this.pid === void 0 || !this.#isRunning()) return;
    try {
      process.kill(this.pid, signal);
    } catch {
    }
  }
  /** Stops the command and all that it started: sends SIGTERM, and SIGKILL after `grace` milliseconds. */
  async stop(grace2) {
    await this.#tree?.stop(grace2);
    const { notPermitted, isListed = true } = this.#tree ?? {};
    return { notPermitted: [...notPermitted ?? []], isListed };
  }
  #isRunning() {
    return this.#process.exitCode === null && this.#process.signalCode === null;
  }
};
function start(command, args, env) {
  try {
    return spawn(command, args, { stdio: "inherit", env });
  } catch (error) {
    throw new StartError(command, error);
  }
}
function endOf(started, command) {
  return new Promise((resolve2, reject) => {
    started.once("error", (error) => reject(new StartError(command, error)));
    started.once("exit", (code, signal) => {
      resolve2(signal ?? code ?? exitCodes.internalError);
    });
  });
}

// src/cli/process/signals.ts
import { EventEmitter } from "node:events";
var fatal = [
  "SIGTERM",
  "SIGINT",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR1",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGABRT",
  "SIGXCPU",
  "SIGIO",
  "SIGPWR",
  "SIGSTKFLT"
];
var isProfiled = /--(cpu-)?prof\b/.test(
  [...process.execArgv, process.env.NODE_OPTIONS].join(" ")
);
var Interrupted = class extends Error {
  constructor(signal) {
    super(`interrupted by ${signal}`);
    this.signal = signal;
  }
  signal;
};
var Signals = class extends EventEmitter {
  #interruption = new AbortController();
  constructor() {
    super();
    const handled = isProfiled ? fatal : [...fatal, "SIGPROF"];
    for (const signal of handled) process.on(signal, () => this.#receive(signal));
  }
  /** Its reason is {@link Interrupted}. */
  get interruption() {
    return this.#interruption.signal;
  }
  /** Settles as `work` does, but rejects at once if a signal interrupts dlock. */
  unlessInterrupted(work) {
    const signal = this.interruption;
    return new Promise((resolve2, reject) => {
      const stopListening = onAbort(signal, () => reject(signal.reason));
      work.finally(stopListening).then(resolve2, reject);
    });
  }
  #receive(signal) {
    if (!this.emit("signal", signal)) this.#interruption.abort(new Interrupted(signal));
  }
};

// src/cli/failure.ts
var CommandFailed = class extends Error {
  constructor(status) {
    super(`The command ended with ${status}`);
    this.status = status;
  }
  status;
};
function reportFailure(error, reporter) {
  reporter.end();
  if (error instanceof CommandFailed) return error.status;
  if (error instanceof Interrupted) {
    reporter.tell("detail", error.message);
    return error.signal;
  }
  if (error instanceof LeaseLostError) {
    reporter.write(
      `The command has ended, but the lock did not protect it to the end: ${error.message}`
    );
    return exitCodes.lost;
  }
  if (error instanceof StoreError) {
    reporter.storeFailed(error);
    return exitCodes.storeUnavailable;
  }
  if (error instanceof UnusableStore) {
    reporter.tell("error", `the store cannot be used: ${withRemedy(error.message)}`);
    return exitCodes.storeUnavailable;
  }
  if (error instanceof StartError) {
    reporter.tell("error", error.message);
    return error.exitCode;
  }
  if (error instanceof UsageError) {
    reporter.tell("error", withHint(error));
    return exitCodes.usage;
  }
  if (error instanceof RangeError || error instanceof TypeError) {
    reporter.write(withHint(error));
    return exitCodes.usage;
  }
  throw error;
}
function withHint({ message }) {
  return `${message} (see dlock --help)`;
}

// package.json
var package_default = {
  name: "dlock-js",
  version: "1.0.0-rc.2",
  description: "A distributed lock for Node.js that tells in time when it is lost: on Redis, Valkey, PostgreSQL, MySQL, MariaDB, MongoDB, DynamoDB, etcd, Memcached or files",
  keywords: [
    "lock",
    "distributed-lock",
    "lease",
    "mutex",
    "semaphore",
    "leader-election",
    "redis",
    "valkey",
    "postgresql",
    "mysql",
    "mariadb",
    "mongodb",
    "dynamodb",
    "etcd",
    "memcached",
    "cron",
    "fencing"
  ],
  license: "MIT",
  type: "module",
  engines: {
    node: ">=20.11"
  },
  sideEffects: false,
  files: [
    "dist",
    "docs/*.md",
    "docs/*.svg",
    "docs/stores/*.md",
    "examples/*.ts",
    "examples/README.md",
    "CHANGELOG.md",
    "SECURITY.md"
  ],
  main: "./dist/index.cjs",
  types: "./dist/index.d.cts",
  typesVersions: {
    "*": {
      memory: [
        "./dist/memory.d.cts"
      ],
      file: [
        "./dist/file.d.cts"
      ],
      redis: [
        "./dist/redis.d.cts"
      ],
      ioredis: [
        "./dist/ioredis.d.cts"
      ],
      "valkey-glide": [
        "./dist/valkey-glide.d.cts"
      ],
      memcache: [
        "./dist/memcache.d.cts"
      ],
      mysql: [
        "./dist/mysql.d.cts"
      ],
      mongodb: [
        "./dist/mongodb.d.cts"
      ],
      dynamodb: [
        "./dist/dynamodb.d.cts"
      ],
      etcd: [
        "./dist/etcd.d.cts"
      ],
      postgres: [
        "./dist/postgres.d.cts"
      ],
      quorum: [
        "./dist/quorum.d.cts"
      ],
      opentelemetry: [
        "./dist/opentelemetry.d.cts"
      ],
      testing: [
        "./dist/testing.d.cts"
      ],
      open: [
        "./dist/open.d.cts"
      ],
      schedule: [
        "./dist/schedule.d.cts"
      ]
    }
  },
  exports: {
    ".": {
      import: {
        types: "./dist/index.d.ts",
        default: "./dist/index.js"
      },
      require: {
        types: "./dist/index.d.cts",
        default: "./dist/index.cjs"
      }
    },
    "./memory": {
      import: {
        types: "./dist/memory.d.ts",
        default: "./dist/memory.js"
      },
      require: {
        types: "./dist/memory.d.cts",
        default: "./dist/memory.cjs"
      }
    },
    "./file": {
      import: {
        types: "./dist/file.d.ts",
        default: "./dist/file.js"
      },
      require: {
        types: "./dist/file.d.cts",
        default: "./dist/file.cjs"
      }
    },
    "./redis": {
      import: {
        types: "./dist/redis.d.ts",
        default: "./dist/redis.js"
      },
      require: {
        types: "./dist/redis.d.cts",
        default: "./dist/redis.cjs"
      }
    },
    "./ioredis": {
      import: {
        types: "./dist/ioredis.d.ts",
        default: "./dist/ioredis.js"
      },
      require: {
        types: "./dist/ioredis.d.cts",
        default: "./dist/ioredis.cjs"
      }
    },
    "./valkey-glide": {
      import: {
        types: "./dist/valkey-glide.d.ts",
        default: "./dist/valkey-glide.js"
      },
      require: {
        types: "./dist/valkey-glide.d.cts",
        default: "./dist/valkey-glide.cjs"
      }
    },
    "./memcache": {
      import: {
        types: "./dist/memcache.d.ts",
        default: "./dist/memcache.js"
      },
      require: {
        types: "./dist/memcache.d.cts",
        default: "./dist/memcache.cjs"
      }
    },
    "./mysql": {
      import: {
        types: "./dist/mysql.d.ts",
        default: "./dist/mysql.js"
      },
      require: {
        types: "./dist/mysql.d.cts",
        default: "./dist/mysql.cjs"
      }
    },
    "./mongodb": {
      import: {
        types: "./dist/mongodb.d.ts",
        default: "./dist/mongodb.js"
      },
      require: {
        types: "./dist/mongodb.d.cts",
        default: "./dist/mongodb.cjs"
      }
    },
    "./dynamodb": {
      import: {
        types: "./dist/dynamodb.d.ts",
        default: "./dist/dynamodb.js"
      },
      require: {
        types: "./dist/dynamodb.d.cts",
        default: "./dist/dynamodb.cjs"
      }
    },
    "./etcd": {
      import: {
        types: "./dist/etcd.d.ts",
        default: "./dist/etcd.js"
      },
      require: {
        types: "./dist/etcd.d.cts",
        default: "./dist/etcd.cjs"
      }
    },
    "./postgres": {
      import: {
        types: "./dist/postgres.d.ts",
        default: "./dist/postgres.js"
      },
      require: {
        types: "./dist/postgres.d.cts",
        default: "./dist/postgres.cjs"
      }
    },
    "./quorum": {
      import: {
        types: "./dist/quorum.d.ts",
        default: "./dist/quorum.js"
      },
      require: {
        types: "./dist/quorum.d.cts",
        default: "./dist/quorum.cjs"
      }
    },
    "./opentelemetry": {
      import: {
        types: "./dist/opentelemetry.d.ts",
        default: "./dist/opentelemetry.js"
      },
      require: {
        types: "./dist/opentelemetry.d.cts",
        default: "./dist/opentelemetry.cjs"
      }
    },
    "./testing": {
      import: {
        types: "./dist/testing.d.ts",
        default: "./dist/testing.js"
      },
      require: {
        types: "./dist/testing.d.cts",
        default: "./dist/testing.cjs"
      }
    },
    "./open": {
      import: {
        types: "./dist/open.d.ts",
        default: "./dist/open.js"
      },
      require: {
        types: "./dist/open.d.cts",
        default: "./dist/open.cjs"
      }
    },
    "./schedule": {
      import: {
        types: "./dist/schedule.d.ts",
        default: "./dist/schedule.js"
      },
      require: {
        types: "./dist/schedule.d.cts",
        default: "./dist/schedule.cjs"
      }
    },
    "./package.json": "./package.json"
  },
  bin: {
    dlock: "./dist/cli/start.js"
  },
  scripts: {
    prepare: "test -d dist || npm run build",
    prepack: "npm run build",
    build: "rm -rf dist && tsup",
    typecheck: "tsc",
    lint: "biome check && depcruise --no-progress src",
    format: "biome check --write",
    test: "npm run test:files $(find tests/unit -name '*.test.ts') tests/simulation/*.test.ts tests/integration/stores/file/store.test.ts tests/integration/stores/memcache/store.test.ts tests/integration/stores/redis/store.test.ts tests/integration/stores/redis/ioredis.test.ts tests/integration/cli/command.test.ts tests/integration/compatibility/released.test.ts",
    "test:more": "npm run room tests && tsc -p tests && npm run test:files $(find tests/integration tests/stress -name '*.test.ts')",
    "test:all": "npm test && npm run test:more && npm run check:examples && npm run check:dist",
    "test:files": "node tests/support/run.js --expose-gc --test-reporter=./tests/support/reporter.js --test-timeout=400000",
    coverage: "npx --yes --package=node@24 node tests/support/run.js --expose-gc --experimental-test-coverage '--test-coverage-include=src/**' --test-timeout=600000 $(find tests/unit -name '*.test.ts')",
    "test:simulation": "npm run test:files -- --test-timeout=36000000 tests/simulation/*.test.ts",
    "check:dist": "npm run build && npm run check:built",
    "check:built": "npm run room tests/package && npm --prefix tests/package run check && npm run test:files tests/package/*.test.ts",
    "check:examples": "npm run room examples && tsc -p examples && npm run test:files examples/tests/*.test.ts",
    site: "npm run room site && npm --prefix site run build",
    api: "npm run build && npm run room tests/package && DLOCK_WRITE_API=1 npm run test:files tests/package/api-report.test.ts",
    simulate: "tsx tests/simulation/main.ts",
    mutants: "tsx tests/simulation/mutants.ts",
    demo: "tsx examples/demo/demo.ts",
    chaos: "tsx tests/stress/chaos/main.ts",
    soak: "tsx tests/stress/chaos/soak.ts",
    failover: "tsx tests/stress/chaos/failover.ts",
    crashes: "tsx tests/stress/chaos/crashes.ts",
    scale: "tsx tests/stress/scale/main.ts",
    bench: "npm --prefix bench ci && npm --prefix bench run bench --",
    room: "npm install --no-fund --no-audit --loglevel=error --prefix"
  },
  peerDependencies: {
    "@aws-sdk/client-dynamodb": "*",
    "@opentelemetry/api": "*",
    "@valkey/valkey-glide": "*",
    croner: "*",
    ioredis: "*",
    iovalkey: "*",
    mariadb: "*",
    "memcache-client": "*",
    mongodb: "*",
    mysql2: "*",
    pg: "*",
    postgres: "*",
    redis: "*"
  },
  peerDependenciesMeta: {
    "@aws-sdk/client-dynamodb": {
      optional: true
    },
    "@opentelemetry/api": {
      optional: true
    },
    "@valkey/valkey-glide": {
      optional: true
    },
    croner: {
      optional: true
    },
    ioredis: {
      optional: true
    },
    iovalkey: {
      optional: true
    },
    mariadb: {
      optional: true
    },
    "memcache-client": {
      optional: true
    },
    mongodb: {
      optional: true
    },
    mysql2: {
      optional: true
    },
    pg: {
      optional: true
    },
    postgres: {
      optional: true
    },
    redis: {
      optional: true
    }
  },
  devDependencies: {
    "@biomejs/biome": "^2.6.8",
    "@opentelemetry/api": "^1.9.1",
    "@opentelemetry/context-async-hooks": "^2.12.1",
    "@opentelemetry/sdk-metrics": "^2.12.1",
    "@opentelemetry/sdk-trace-base": "^2.12.1",
    "@sinonjs/fake-timers": "^15.5.0",
    "@types/ms": "^2.1.0",
    "@types/node": "^20.19.43",
    "@types/pg": "^8.23.1",
    "@types/sinonjs__fake-timers": "^15.0.1",
    croner: "^11.2.0",
    "dependency-cruiser": "^17.4.3",
    esbuild: "^0.28.2",
    execa: "^9.6.1",
    "fast-check": "^4.10.2",
    ioredis: "^6.0.0",
    "memcache-client": "^1.0.5",
    mongodb: "^7.10.1",
    ms: "^2.1.3",
    mysql2: "^3.24.6",
    pg: "^8.23.1",
    redis: "^6.3.1",
    testcontainers: "^11.14.0",
    tsup: "^8.5.1",
    tsx: "^4.23.15",
    typescript: "~5.9.3"
  },
  overrides: {
    tsup: {
      esbuild: "$esbuild"
    }
  }
};

// src/cli/output/help.ts
var version = package_default.version;
var help = `Usage: dlock [options] <name> -- <command> [argument...]

Runs the command, without a shell, while holding the lock <name>. If another
process holds the lock, the command is not run. dlock holds the lock until the
command has ended. If the lock is lost before, dlock stops the command.

Options:
  --store URL      where the lock is kept:
                     redis://[[user]:password@]host[:port][/database]
                     rediss://...[?cacert=FILE&cert=FILE&key=FILE]  over TLS
                     redis+unix://[[user]:password@]/socket[?db=database]
                     redis+cluster://host[:port][,host[:port]...]
                     rediss+cluster://...  over TLS
                     redis+sentinel://host[:port][,host[:port]...]/master
                     valkey://...  and so on for Valkey
                     postgres://[user[:password]@]host[:port][/database]
                       [?table=NAME&sslmode=MODE]
                     mysql://[user[:password]@]host[:port]/database
                       [?table=NAME&ssl-mode=MODE]
                     mongodb://[user:password@]host[:port][,host...]/database
                     mongodb+srv://[user:password@]host/database
                     dynamodb://region/table[?endpoint=URL]
                     etcd://[user:password@]host[:port][,host[:port]...]
                     etcds://...[?cacert=FILE&cert=FILE&key=FILE]  over TLS
                     memcache://host[:port]
                     file:///directory  for one user on one machine
                     URL,URL,URL  a quorum: the majority of several stores
                   default: DLOCK_STORE, or else a directory of the user
  --prefix TEXT    the prefix of the keys in Redis, Memcached, PostgreSQL and
                   etcd; default: dlock:
  --ttl TIME       how long the lock stays taken if dlock itself dies;
                   default: 30s
  --wait TIME      wait for at most TIME, or "forever", if the lock is held, or
                   if the store is down, full or does not answer; default: do
                   not wait
  --min-hold TIME  hold the lock for at least TIME, even if the command ends
                   earlier; default: 0
  --max-hold TIME  stop the command before it has held the lock for TIME, and
                   exit with 124; default: no limit
  --also NAME      hold this lock, too; can be repeated. dlock takes all locks
                   in a fixed order, which prevents deadlocks
  -n, --limit N    let up to N runs hold the lock at once, this run included;
                   default: 1
  --shared         share the lock with other --shared runs, and exclude runs
                   without this option
  --once PERIOD    run only if no run has succeeded for the same PERIOD, which
                   can be any text, such as 2026-11-24T05
  --retain TIME    with --once: how long a period is remembered; default: 24h
  -E, --conflict-exit-code N
                   the exit code if another process holds the lock; default: 75
  --grace TIME     the time between SIGTERM and SIGKILL when dlock stops the
                   command, at most a third of the ttl; default: 5s
  -q, --quiet      print errors only
  -v, --verbose    name the store, and report each step
  -h, --help       show this text
  --version        show the version

A TIME is a number with a unit: 500ms, 30s, 5m, 1h.

Environment:
  DLOCK_STORE      the store, unless --store is given; dlock never prints a
                   password in it
The command also gets these variables:
  DLOCK_NAME       the name of the lock
  DLOCK_FENCE      a number that increases with each holder of the lock; not
                   with Memcached or a quorum
  DLOCK_TTL        the ttl in milliseconds
  DLOCK_MAX_HOLD   --max-hold in milliseconds, if given
  DLOCK_RUN        a mark by which dlock finds the processes of this run

Exit codes:
  that of the command; if a signal ended it, dlock ends by the same signal
  0    also if another run has succeeded for the period of --once
  64   invalid arguments
  69   the store cannot be reached or used; the command was not run
  70   an error in dlock, or a version of Node.js that is too old
  75   another process holds the lock (-E sets another code)
  76   the lock was lost, and the command was stopped
  124  --max-hold was over, and the command was stopped
  126  the command cannot be executed
  127  the command was not found
`;

// src/cli/output/messages.ts
init_clock();
import { write } from "node:fs";
import { isatty as isatty2 } from "node:tty";
import { promisify } from "node:util";
var writeTo = promisify(write);
var stderr = 2;
var isTerminal = isatty2(stderr);
var eraseLine = "\r\x1B[K";
var levels = {
  quiet: ["error"],
  normal: ["error", "info"],
  verbose: ["error", "info", "detail"]
};
var Messages = class {
  #verbosity;
  #secrets;
  #hasProgressLine = false;
  #written = Promise.resolve();
  /** @param secrets texts that messages show as `***`. */
  constructor(verbosity = "normal", secrets = []) {
    this.#verbosity = verbosity;
    this.#secrets = secrets;
  }
  write(level, text) {
    if (!levels[this.#verbosity].includes(level)) return;
    const line = `${this.#format(text)}
`;
    this.#write(this.#hasProgressLine ? eraseLine + line : line);
    this.#hasProgressLine = false;
  }
  /** Replaces the progress line; without `text`, erases it. */
  progress(text) {
    if (!isTerminal || this.#verbosity === "quiet" || !text && !this.#hasProgressLine) return;
    this.#hasProgressLine = text !== void 0;
    this.#write(eraseLine + (text ? this.#format(text).slice(0, columns() - 1) : ""));
  }
  /** Resolves when all messages have been written, or could not be written. */
  async flushed() {
    await this.#written;
  }
  #format(text) {
    const redacted = this.#secrets.reduce((rest, secret) => rest.replaceAll(secret, "***"), text);
    return `dlock: ${escapeControls(redacted)}`;
  }
  /** Ignores errors: a closed stderr or a full disk must not affect the command or the lock. */
  #write(text) {
    this.#written = this.#written.then(() => writeAll(Buffer.from(text))).catch(() => {
    });
  }
};
async function writeAll(text) {
  for (let rest = text; rest.length > 0; ) {
    try {
      const { bytesWritten } = await writeTo(stderr, rest);
      rest = rest.subarray(bytesWritten);
    } catch (error) {
      if (error.code !== "EAGAIN") throw error;
      await pause(20);
    }
  }
}
function columns() {
  return process.stderr.columns || 80;
}
function escapeControls(text) {
  return text.replace(
    /[\p{Cc}\p{Cf}\u2028\u2029]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`
  );
}

// src/cli/run.ts
init_shown();
init_time_limit();

// src/cli/locks.ts
async function runUnderLocks(store2, { name, also, ttl, minHold, maxHold, limit, period, retain }, { wait, signal }, body) {
  const options3 = { ttl, wait, minHold, maxHold, signal };
  if (period !== void 0) return once2(store2, name, period, body, { ...options3, retain });
  if (also.length === 0) return locked(store2, name, body, { ...options3, limit });
  const leases = await acquireAll(store2, [name, ...also], { ...options3, limit }).catch((error) => {
    if (error instanceof AcquireTimeoutError) return void 0;
    throw error;
  });
  if (!leases) return { ran: false, reason: "held" };
  try {
    await body(leases);
  } catch (error) {
    await leases[Symbol.asyncDispose]();
    throw error;
  }
  if (!await leases.release()) throw leases.signal.reason;
  return { ran: true };
}

// src/cli/output/duration.ts
function durationOf(milliseconds2) {
  const seconds = milliseconds2 / 1e3;
  if (milliseconds2 < 1e3) return `${Math.round(milliseconds2)} ms`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return `${Math.round(seconds / 3600)} h`;
}

// src/cli/output/reporter.ts
init_errors();
var Reporter = class {
  #settings;
  #messages;
  /** Updates the progress line while dlock waits for a lock. */
  #progress;
  /** The name of the lock that dlock waits for. */
  #awaited;
  #isStoreAway = false;
  #hasEnded = false;
  /** The failures of the store that were reported since its last success. */
  #reported = /* @__PURE__ */ new Set();
  #trouble;
  constructor(settings, messages2) {
    this.#settings = settings;
    this.#messages = messages2;
    const detail = ({ name, period }, text) => messages2.write("detail", `${lockNamed(name, period)}: ${text}`);
    subscribe("refused", ({ name, period }) => {
      this.#isStoreAway = false;
      if (period === void 0) this.#waitStarted(name);
    });
    subscribe("granted", (event) => {
      const { period, fence, ttl } = event;
      if (period === void 0) this.waitEnded();
      this.#isStoreAway = false;
      this.#trouble = void 0;
      this.#reported.clear();
      const withFence = fence === void 0 ? "" : `, with fence ${fence}`;
      detail(event, `granted for ${durationOf(ttl)}${withFence}`);
    });
    subscribe("renewed", (event) => {
      this.#trouble = void 0;
      this.#reported.clear();
      detail(event, `renewed for ${durationOf(event.ttl)}`);
    });
    subscribe("released", (event) => {
      const { after, latency } = event;
      if (latency === void 0) return;
      detail(event, after > 0 ? `left to expire in ${durationOf(after)}` : "released");
    });
    subscribe("store-error", ({ error }) => {
      this.#trouble = reasonOf(error.cause ?? error);
      if (settings.verbosity === "verbose") this.storeFailed(error);
    });
  }
  /** Why the store failed last; undefined once it has granted or renewed a lease since. */
  get trouble() {
    return this.#trouble;
  }
  /** Writes a message about the lock `name`. */
  tell(level, text, name = this.#settings.name) {
    this.#messages.write(level, `${lockNamed(name)}: ${text}`);
  }
  /** Writes an error message that already names the lock. */
  write(text) {
    this.#messages.write("error", text);
  }
  /** Reports a failure of the store, but not again while retries fail for the same reason. */
  storeFailed({ message }) {
    if (this.#reported.has(message)) return;
    this.#reported.add(message);
    this.write(withRemedy(message));
  }
  /** Reports that dlock waits for the store, once for each outage. */
  storeAway(error) {
    this.waitEnded();
    const { cause } = error;
    const reason = withRemedy(reasonOf(error instanceof StoreError ? cause ?? error : error));
    if (!this.#isStoreAway) this.tell("info", `waiting for the store, which is not up (${reason})`);
    this.#isStoreAway = true;
  }
  /** Erases the progress line. */
  waitEnded() {
    clearInterval(this.#progress);
    this.#awaited = void 0;
    this.#messages.progress();
  }
  /** Ends all progress: an answer of the store that arrives after the run must not show a new wait. */
  end() {
    this.#hasEnded = true;
    this.waitEnded();
  }
  #waitStarted(name) {
    const { wait } = this.#settings;
    if (this.#hasEnded || this.#awaited === name || wait === 0) return;
    this.waitEnded();
    this.#awaited = name;
    const limit = wait === Infinity ? "" : ` of ${durationOf(wait)}`;
    this.tell("detail", "another process holds it; waiting", name);
    const start3 = performance.now();
    const show = () => {
      const seconds = Math.round((performance.now() - start3) / 1e3);
      this.#messages.progress(`waiting for the holder of ${lockNamed(name)}: ${seconds} s${limit}`);
    };
    show();
    this.#progress = setInterval(show, 1e3);
  }
};

// src/cli/process/group-signal.ts
init_clock();
init_time_limit();
import { spawn as spawn2 } from "node:child_process";
var groupDelay = 50;
var answerLimit = 2e3;
var GroupSignalProbe = class {
  #process;
  #hasEnded = false;
  #pending = /* @__PURE__ */ new Map();
  constructor() {
    this.#process = start2();
  }
  /**
   * Whether the whole group received `signal`, which dlock has just received. Undefined after `end`, and while
   * the same signal is being checked: like the system, dlock merges equal signals that come shortly one after
   * the other.
   */
  async received(signal) {
    if (this.#hasEnded || this.#pending.has(signal)) return void 0;
    const answer = this.#check(signal).finally(() => this.#pending.delete(signal));
    this.#pending.set(signal, answer);
    return answer;
  }
  end() {
    this.#hasEnded = true;
    this.#process.kill("SIGKILL");
  }
  async #check(signal) {
    await pause(groupDelay);
    if (this.#hasEnded) return void 0;
    const probe2 = this.#process;
    const state = await stateOf(probe2);
    if (state === "alive") return false;
    if (this.#process === probe2) this.#process = start2();
    return state === signal || state !== null && this.#check(signal);
  }
};
function start2() {
  const probe2 = spawn2("/bin/sh", ["-c", "ulimit -c 0; exec cat"], {
    stdio: ["pipe", "pipe", "ignore"]
  });
  probe2.on("error", () => {
  });
  probe2.stdin?.on("error", () => {
  });
  return probe2;
}
async function stateOf(probe2) {
  if (probe2.pid === void 0) return "alive";
  if (probe2.exitCode !== null || probe2.signalCode !== null) return probe2.signalCode;
  const answer = new Promise((resolve2) => {
    probe2.once("exit", (_code, signal) => resolve2(signal));
    probe2.stdout?.once("data", () => resolve2("alive"));
    probe2.stdin?.write("?");
  });
  return within(answerLimit, "no answer", answer).catch(() => "alive");
}

// src/cli/process/guard.ts
init_alarm();
init_clock();
function guard(lease, ttl, grace2, maxHold = Infinity) {
  const { signal } = lease;
  const cappedGrace = Math.min(grace2, Math.floor(ttl / 3));
  const killTime = Math.min(500, ttl / 10);
  let report2 = (_) => {
  };
  const danger = new Promise((resolve2) => {
    report2 = resolve2;
  });
  let endsByMaxHold = maxHold === ttl;
  const unsubscribe2 = subscribe("renewed", (event) => {
    endsByMaxHold = event.ttl < ttl;
  });
  const onLost = () => report2(signal.reason);
  const check = () => {
    const left = lease.remaining - cappedGrace - killTime;
    if (left > 0) alarm.set(now() + left);
    else report2(lossOf2(lease) ?? (endsByMaxHold ? "max-hold" : "unrenewed"));
  };
  const alarm = new Alarm(check);
  signal.addEventListener("abort", onLost, { once: true });
  check();
  return {
    danger,
    grace: () => lease.held ? Math.max(0, Math.min(cappedGrace, lease.remaining - killTime)) : cappedGrace,
    cancel: () => {
      alarm.cancel();
      unsubscribe2();
      signal.removeEventListener("abort", onLost);
    }
  };
}
function lossOf2(lease) {
  try {
    lease.assertHeld();
    return void 0;
  } catch (error) {
    return error;
  }
}

// src/cli/process/supervise.ts
async function supervise(lease, settings, signals, reporter) {
  signals.interruption.throwIfAborted();
  const probe2 = new GroupSignalProbe();
  const { fence } = "of" in lease ? lease.of(settings.name) : lease;
  const command = new Command(settings, fence);
  signals.on("signal", (signal) => void forward(signal, command, probe2, reporter));
  const guarded = guard(lease, settings.ttl, settings.grace, settings.maxHold);
  try {
    if (command.pid) reporter.tell("detail", `the command runs as process ${command.pid}`);
    const first = await Promise.race([
      command.ended.then((status) => ({ status })),
      guarded.danger.then((danger) => ({ danger }))
    ]);
    if ("danger" in first) {
      const status = reportDanger(first.danger, settings, reporter);
      await stop(command, guarded.grace(), reporter);
      return status;
    }
    reporter.tell("detail", `the command ended with ${first.status}`);
    return first.status;
  } finally {
    guarded.cancel();
    probe2.end();
  }
}
async function forward(signal, command, probe2, reporter) {
  const groupGotIt = await probe2.received(signal);
  if (groupGotIt === void 0) return;
  reporter.tell(
    "detail",
    groupGotIt ? `${signal} reached the command too` : `passing ${signal} on to the command`
  );
  if (!groupGotIt) command.signal(signal);
}
function reportDanger(danger, { maxHold }, reporter) {
  const { trouble } = reporter;
  if (danger === "max-hold") {
    const limit = `the --max-hold of ${durationOf(maxHold)} is nearly over`;
    reporter.tell("error", `${limit}; stopping the command`);
    return exitCodes.heldTooLong;
  }
  if (danger === "unrenewed") {
    const why = trouble ?? "the store does not answer";
    reporter.tell("error", `the lease could not be renewed in time (${why}); stopping the command`);
    return exitCodes.lost;
  }
  reporter.write(`${danger.message}${trouble ? ` (${trouble})` : ""}; stopping the command`);
  return danger.reason === "max-hold" ? exitCodes.heldTooLong : exitCodes.lost;
}
async function stop(command, grace2, reporter) {
  const { notPermitted, isListed } = await command.stop(grace2);
  if (!isListed) {
    reporter.tell(
      "error",
      "the system does not list its processes; what the command started may still run"
    );
  }
  if (notPermitted.length > 0) {
    const processes = notPermitted.join(", ");
    reporter.tell("error", `no permission to stop process ${processes}; it may still run`);
  } else {
    await command.ended;
  }
}

// src/cli/home.ts
init_shown();
import { accessSync, constants as constants2, mkdirSync, statSync as statSync2 } from "node:fs";
import { isAbsolute, join as join9 } from "node:path";
var subdirectory = ".local/state/dlock";
function userDirectory(listedHome = listedUser()?.homedir) {
  const user = process.getuid?.();
  if (!listedHome || listedHome === "/nonexistent") return `/tmp/dlock-${user}`;
  const problem = prepare(listedHome, user);
  if (problem === void 0) return join9(listedHome, subdirectory);
  throw new UnusableStore(`${problem}; name a place for the locks with --store or DLOCK_STORE`);
}
function prepare(home, user = -1) {
  if (!isAbsolute(home)) return `the home directory ${shown(home)} is not an absolute path`;
  try {
    const { uid } = statSync2(home);
    if (user >= 0 && uid !== user) return `the home directory ${home} belongs to user ${uid}`;
    for (const path of [".local", ".local/state", subdirectory]) createDirectory2(join9(home, path));
    accessSync(join9(home, subdirectory), constants2.R_OK | constants2.W_OK | constants2.X_OK);
    return void 0;
  } catch (error) {
    return error.message;
  }
}
function createDirectory2(path) {
  try {
    mkdirSync(path, { mode: 448 });
  } catch (error) {
    if (error.code !== "EEXIST") throw error;
  }
}

// src/cli/store.ts
function storeNamedBy({ store: store2, prefix }) {
  if (store2 === void 0) {
    const directory = userDirectory();
    const description2 = `no store is named; the lock is only for this machine, in ${directory}`;
    return { description: description2, open: () => openAll([placeInDirectory(directory)], prefix) };
  }
  const places = placesOf(store2);
  checkDistinct(places);
  const names3 = places.map(
    ({ name, skipped }) => skipped.length > 0 ? `${name} (ignored parameters: ${skipped.join(", ")})` : name
  );
  const majority = places.length > 1 ? "a majority of " : "";
  const description = `the store is ${majority}${names3.join(", ")}`;
  return { description, open: () => openAll(places, prefix) };
}
function checkDistinct(places) {
  const seen = /* @__PURE__ */ new Set();
  for (const place of places) {
    const identities = place.identities();
    if (identities.some((identity) => seen.has(identity))) {
      throw new UsageError(
        `the list of stores names one of them twice, which would have two votes: ${place.name}`
      );
    }
    for (const identity of identities) seen.add(identity);
  }
}
async function openAll(places, prefix) {
  const loaded = await Promise.all(places.map((place) => place.load({ prefix })));
  const [only] = loaded;
  if (only && loaded.length === 1) return typeof only === "function" ? only() : only;
  const { QuorumStore: QuorumStore2 } = await Promise.resolve().then(() => (init_quorum(), quorum_exports));
  return new QuorumStore2(
    loaded.map(
      (store2, index) => typeof store2 === "function" ? lazyStore(store2, places[index]?.canShare) : store2
    )
  );
}
function lazyStore(connect, canShare = true) {
  let opening;
  const opened = () => {
    opening ??= connect().catch((error) => {
      opening = void 0;
      throw error;
    });
    return opening;
  };
  const acquireShared = async (...request2) => {
    const store2 = await opened();
    if (!store2.acquireShared) throw new TypeError("its locks cannot be shared");
    return store2.acquireShared(...request2);
  };
  return {
    acquire: async (...request2) => (await opened()).acquire(...request2),
    ...canShare && { acquireShared },
    extend: async (...request2) => (await opened()).extend(...request2),
    release: async (...request2) => (await opened()).release(...request2),
    async watch(...request2) {
      const store2 = await opened();
      if (!store2.watch) throw new TypeError("it cannot watch locks");
      return store2.watch(...request2);
    },
    // A store that could not be opened has nothing in progress.
    settled: async () => (await opening?.catch(() => void 0))?.settled?.()
  };
}

// src/cli/store-retry.ts
init_errors();
init_pauses();
import { setTimeout as pause2 } from "node:timers/promises";
var shortestPause3 = 100;
var longestPause2 = 5e3;
var StoreRetry = class {
  #wait;
  #signal;
  #onFailure;
  /** When `--wait` is over, by the monotonic clock. It counts from the first answer or failure of the store. */
  #end;
  /**
   * @param wait for how long to retry, in milliseconds.
   * @param onFailure is called before each retry.
   */
  constructor(wait, signal, onFailure) {
    this.#wait = wait;
    this.#signal = signal;
    this.#onFailure = onFailure;
    subscribe("refused", () => this.#startClock());
  }
  /** How much of the wait is left, in milliseconds. */
  get remaining() {
    if (this.#end === void 0) return this.#wait;
    return Math.max(0, Math.ceil(this.#end - performance.now()));
  }
  /**
   * Repeats `attempt` while it fails because the store is unavailable, until the wait is over.
   *
   * @param isFinal whether the attempt must not be repeated any more, because the command has started.
   * @throws the last failure, any other failure at once, or the reason of the signal.
   */
  async run(attempt2, isFinal) {
    const pauses = growingPauses(shortestPause3, longestPause2);
    for (; ; ) {
      try {
        return await attempt2();
      } catch (error) {
        if (this.remaining === 0 || isFinal() || !isUnavailable(error)) throw error;
        this.#onFailure(error);
      }
      this.#startClock();
      const length = Math.min(pauses.next().value, this.remaining);
      await pause2(length, void 0, { signal: this.#signal }).catch(() => {
      });
      this.#signal.throwIfAborted();
    }
  }
  #startClock() {
    this.#end ??= performance.now() + this.#wait;
  }
};
var codes = new Set(
  `ECONNREFUSED EHOSTUNREACH ENETUNREACH ENETDOWN EAI_AGAIN ENOTFOUND ECONNRESET EPIPE ETIMEDOUT
  PROTOCOL_CONNECTION_LOST ER_CON_COUNT_ERROR ER_TOO_MANY_USER_CONNECTIONS ER_USER_LIMIT_REACHED ER_SERVER_SHUTDOWN
  ER_OPTION_PREVENTS_STATEMENT 53300 57P01 57P02 57P03 25006
  ENOSPC EDQUOT ER_DISK_FULL ER_RECORD_FILE_FULL 53100 53200`.split(/\s+/)
);
var messages = [
  /^(LOADING|MASTERDOWN|CLUSTERDOWN|READONLY|ERR max number of clients reached)\b/,
  /\b(OOM command not allowed|MISCONF|NOREPLICAS)\b/,
  /^etcdserver: (no leader|leader changed|not ready|request timed out|too many requests|mvcc: database space exceeded)/,
  /out of memory/i,
  /too many (open )?connections|no more connections allowed|max(imum)? client/i,
  /^(Connection terminated|Socket closed unexpectedly|socket (end|error)|The client is closed)/,
  / within \d+ ms|time(d )?out/i
];
function isUnavailable(error) {
  if (!(error instanceof StoreError || error instanceof UnusableStore)) return false;
  return [...causesOf(error)].some((each) => {
    const { code = "", syscall, message = "" } = Object(each);
    if (code === "ENOENT") return syscall === "connect";
    return codes.has(code) || messages.some((one) => one.test(message));
  });
}

// src/cli/run.ts
var releaseLimits = { periodDone: 5e3, commandEnded: 2e3, notRun: 500 };
var settleLimit = 500;
async function run(settings, messages2, signals) {
  const reporter = new Reporter(settings, messages2);
  try {
    const named = storeNamedBy(settings);
    reporter.tell("detail", named.description);
    muteClients();
    return await runWithStore(named, settings, signals, reporter);
  } catch (error) {
    return reportFailure(error, reporter);
  }
}
async function runWithStore(named, settings, signals, reporter) {
  const { interruption: signal } = signals;
  let store2;
  let lease;
  let hasSucceeded = false;
  let onStart = (_) => {
  };
  const commandEnded = new Promise((resolve2) => {
    onStart = resolve2;
  });
  const runCommand = async (held2) => {
    lease = held2;
    const running = supervise(held2, settings, signals, reporter);
    onStart(running.catch(() => void 0));
    const status2 = await running;
    if (status2 !== exitCodes.success) throw new CommandFailed(status2);
    hasSucceeded = true;
  };
  const retry = new StoreRetry(settings.wait, signal, (error) => reporter.storeAway(error));
  const attempt2 = async () => {
    store2 ??= await signals.unlessInterrupted(named.open());
    return runUnderLocks(store2, settings, { wait: retry.remaining, signal }, runCommand);
  };
  const finished = retry.run(attempt2, () => lease !== void 0);
  const outcome = signals.unlessInterrupted(finished).then(
    (result) => statusOf(result, settings, reporter),
    // If the command succeeded, a failed release does not change the exit code. It is reported below.
    (error) => hasSucceeded && error instanceof StoreError ? exitCodes.success : reportFailure(error, reporter)
  );
  const settle = async (wait) => store2 && settled(store2, { wait });
  const release2 = finished.catch(() => {
  }).then(() => lease?.release());
  const released2 = release2.catch(() => settle());
  const status = await Promise.race([commandEnded, outcome.then(() => void 0)]);
  const isPeriodDone = settings.period !== void 0 && status === exitCodes.success;
  const afterCommand = isPeriodDone ? releaseLimits.periodDone : releaseLimits.commandEnded;
  const limit = status === void 0 ? releaseLimits.notRun : afterCommand;
  const isReleased = await within(limit, "not released", released2).then(
    () => settle(settleLimit).then(() => true),
    () => false
  );
  if (status === void 0) return outcome;
  if (!isReleased && status !== exitCodes.lost) {
    reportUnreleased(isPeriodDone, settings, reporter);
  }
  return Promise.race([outcome, status]);
}
function statusOf(outcome, settings, reporter) {
  const { wait, also, period = "", conflictExitCode } = settings;
  reporter.end();
  if (outcome.ran) return exitCodes.success;
  if (outcome.reason === "done") {
    reporter.tell("info", `another run has succeeded for the period ${shown(period)}`);
    return exitCodes.success;
  }
  const what = also.length > 0 ? "it or one of the --also locks" : "it";
  const holds = wait > 0 ? `still holds ${what} after ${durationOf(wait)}` : `holds ${what}`;
  reporter.tell("info", `another process ${holds}, so the command was not run`);
  return conflictExitCode;
}
function reportUnreleased(isPeriodDone, { ttl }, reporter) {
  const reason = reporter.trouble ?? "the store does not answer";
  const consequence = isPeriodDone ? ", and another run may repeat the period" : "";
  reporter.tell(
    "error",
    `could not be released after the command has ended (${reason}); it stays taken for its ttl of ${durationOf(ttl)}${consequence}`
  );
}

// src/cli/main.ts
async function main() {
  try {
    const settings = readArguments(process.argv.slice(2), process.env);
    if (settings === "help") return await print(help);
    if (settings === "version") return await print(`${version}
`);
    refuseInvalidText();
    return await runWith(settings);
  } catch (error) {
    const messages2 = new Messages();
    const exitCode = report(error, messages2);
    await messages2.flushed();
    return exitCode;
  }
}
async function runWith(settings) {
  const messages2 = new Messages(settings.verbosity, secretsOf(settings.store ?? ""));
  process.on("uncaughtException", (error) => report(error, messages2));
  const signals = new Signals();
  const status = await run(settings, messages2, signals).catch((error) => report(error, messages2));
  const interrupted = once3(signals, "signal").then(([signal]) => signal);
  return Promise.race([messages2.flushed().then(() => status), interrupted]);
}
function report(error, messages2) {
  if (error instanceof UsageError) {
    messages2.write("error", withHint(error));
    return exitCodes.usage;
  }
  messages2.write("error", `an error in dlock: ${error instanceof Error ? error.stack : error}`);
  return exitCodes.internalError;
}
function print(text) {
  return new Promise((resolve2) => {
    process.stdout.on("error", () => resolve2(exitCodes.success));
    process.stdout.write(text, () => resolve2(exitCodes.success));
  });
}
process.removeAllListeners("warning");
var keepAlive = setInterval(() => {
}, 6e4);
main().then((status) => {
  clearInterval(keepAlive);
  exitWith(status);
});
