/** Faults that are planted in the library, each with a life in which it must break an invariant. */
import type { Mutant } from '../../simulation/core.js';
import type { Invariant } from './life.js';
import type { Plan, Spell, Weather } from './plan.js';
import type { StoreName } from './servers.js';

export interface WeatherMutant extends Mutant, Partial<Pick<Plan, 'ttl' | 'timeout'>> {
  readonly store: StoreName;
  readonly weather: Weather;
  /** In milliseconds. Default: 20 000. */
  readonly duration?: number;
  readonly before?: Pick<Spell, 'lull' | 'isAfterSilence'>;
  readonly breaks: Invariant;
  /** What the violation must say. */
  readonly seen: RegExp;
}

export const weatherMutants: readonly WeatherMutant[] = [
  {
    name: "nothing listens to a client's errors",
    file: 'open/backends/postgres-login.ts',
    text: "client.on('error', () => socket.destroy()).connect()",
    replacement: 'client.connect()',
    store: 'postgres',
    weather: 'down',
    breaks: 'safety',
    seen: /crashed/,
  },
  {
    name: 'an outage is called held',
    file: 'open/managed-store.ts',
    text: "this.acquire = this.#forward('acquire');",
    replacement:
      "this.acquire = (...all) => this.#forward('acquire')(...all).catch(() => ({ granted: false }));",
    store: 'memcache',
    weather: 'down',
    breaks: 'safety',
    seen: /called held/,
  },
  {
    name: 'an extension releases the lock',
    file: 'open/managed-store.ts',
    text: "this.extend = this.#forward('extend');",
    replacement: 'this.extend = (name, token) => this.release(name, token).then(() => true);',
    store: 'redis',
    weather: 'full',
    breaks: 'safety',
    seen: /the rival got/,
  },
  {
    name: 'a refused connection fails the waiting requests, although another one works',
    file: 'stores/shared/pool/index.ts',
    text: 'if (!this.isConnected && member === oldest) this.#refuseAll(error);',
    replacement: 'this.#refuseAll(error);',
    store: 'etcd',
    weather: 'refused',
    breaks: 'harm',
    seen: /requests have failed/,
  },
  {
    name: 'a pool does not pause after a refusal',
    file: 'stores/shared/pool/refusals.ts',
    text: 'last.at + (hasConnection ? longPause : last.pause)',
    replacement: 'last.at',
    store: 'mysql',
    weather: 'down',
    breaks: 'appetite',
    seen: /new connections in/,
  },
  {
    name: 'an abandoned statement is not cancelled',
    file: 'stores/shared/pool/index.ts',
    text: "verdict === 'abandoned' ? 'cancel' : undefined",
    replacement: 'undefined',
    store: 'postgres',
    weather: 'no standby',
    // It leaves two backends every six seconds, and six further connections are allowed.
    duration: 35_000,
    breaks: 'appetite',
    seen: /have grown/,
  },
  {
    name: 'a client that gets no answer is never doubted',
    file: 'open/health.ts',
    text: 'clock.setTimer(onLate,',
    replacement: 'clock.setTimer(() => {},',
    store: 'redis',
    weather: 'forgotten',
    // After 30 seconds of silence, the client would be doubted anyway.
    duration: 2_000,
    breaks: 'recovery',
    seen: /no answer/,
  },
  {
    name: 'closed sockets are kept',
    file: 'open/backends/sockets.ts',
    text: "return new Socket().unref().on('error', () => {});",
    replacement: "return (globalThis[Math.random()] = new Socket().unref().on('error', () => {}));",
    store: 'mysql',
    weather: 'down',
    breaks: 'end',
    seen: /cannot be collected/,
  },
  {
    name: 'close() leaves the client open',
    file: 'open/backends/memcached.ts',
    text: 'atClose(() => client.shutdown());',
    replacement: '',
    store: 'memcache',
    weather: 'refused',
    breaks: 'end',
    seen: /does not end/,
  },
  {
    name: 'a store never learns that its locks have ended',
    file: 'session/local-locks.ts',
    text: 'hints?.countLocks(-1, cause);',
    replacement: '',
    store: 'postgres',
    weather: 'down',
    duration: 2_000,
    before: { lull: 'idle' },
    breaks: 'rest',
    seen: /keeps 1 connections/,
  },
  {
    name: 'a holder gives up its last connection',
    file: 'stores/shared/pool/index.ts',
    text: 'this.#locks += change;',
    replacement: '',
    store: 'postgres',
    weather: 'full',
    duration: 2_000,
    before: { isAfterSilence: true },
    breaks: 'harm',
    seen: /requests have failed/,
  },
  {
    name: 'after a silence, the old client comes first',
    file: 'open/connector.ts',
    text: 'if (health.isResting) {',
    replacement: 'if (false) {',
    store: 'redis',
    weather: 'down',
    duration: 2_000,
    before: { lull: 'moved' },
    breaks: 'rest',
    seen: /former server/,
  },
  {
    name: 'a pool does not hear of renewals',
    file: 'stores/shared/pool/index.ts',
    text: 'this.#renewals.add(ttl);',
    replacement: '',
    store: 'postgres',
    weather: 'forgotten',
    duration: 2_000,
    timeout: 10_000,
    breaks: 'progress',
    seen: /leases are lost/,
  },
  {
    name: 'a login that hangs blocks the next client',
    file: 'open/connector.ts',
    text: 'Math.min(limit(), rescueDelay) / 2',
    replacement: 'this.#timeLimit',
    store: 'redis',
    weather: 'failover',
    duration: 2_000,
    timeout: 10_000,
    breaks: 'progress',
    seen: /leases are lost/,
  },
];
