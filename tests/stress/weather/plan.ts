/** The plan of a life: its spells of bad weather, and the load in each. A seed fixes the plan, but not the timing. */
import { randomFrom } from '../../simulation/world.js';
import { type NetworkWeather, networkWeathers } from './network.js';
import { type ServerWeather, type StoreName, serverKinds } from './servers.js';

export type Weather = NetworkWeather | ServerWeather;

/**
 * A time in which the store holds nothing, and gets no requests.
 * - `idle`: it lasts until the store has closed its connections.
 * - `moved`: the process is frozen, and the address moves to another server. The old one keeps running.
 */
export type Lull = 'idle' | 'moved';

export interface Spell {
  readonly weather: Weather;
  /** In milliseconds. */
  readonly duration: number;
  /** How many callers take a lock at once, up to four times a second. */
  readonly callers: number;
  /** Whether a caller waits for a lock that becomes free after the spell. */
  readonly hasWaiter?: boolean;
  /** Whether the process was frozen for a minute before the spell. */
  readonly isAfterSilence?: boolean;
  /** What comes before the spell. */
  readonly lull?: Lull | undefined;
}

export interface Plan {
  readonly store: StoreName;
  readonly seed: number;
  /** Is added to each round trip, in milliseconds. */
  readonly delay: number;
  /** The options of the store, in milliseconds. */
  readonly ttl: number;
  readonly timeout: number;
  /** The store is closed during the last one. */
  readonly spells: readonly Spell[];
}

export function planOf(store: StoreName, seed: number, spells: number): Plan {
  const random = randomFrom(seed * 100 + Object.keys(serverKinds).indexOf(store));
  const pick = <T>(...choices: T[]) => choices[Math.floor(random() * choices.length)] as T;
  const spell = (): Spell => {
    const isAfterSilence = random() < 0.3;
    return {
      weather: pick<Weather>(...networkWeathers, ...serverKinds[store].weathers),
      duration: pick(2_000, 8_000, 8_000, 14_000),
      callers: pick(1, 1, 3, 8),
      hasWaiter: !isAfterSilence && random() < 0.4,
      isAfterSilence,
      lull: random() < 0.25 ? pick<Lull>('idle', 'moved') : undefined,
    };
  };
  const options = { ttl: pick(3_000, 6_000, 15_000), timeout: pick(3_000, 5_000, 20_000) };
  return {
    store,
    seed,
    ...options,
    delay: pick(0, 10),
    spells: Array.from({ length: spells }, spell),
  };
}

/** Whether the store has, or can get, a connection that works throughout the spell. */
export function isSheltered({ weather, isAfterSilence }: Spell): boolean {
  if (weather === 'forgotten') return isAfterSilence === true;
  return ['refused', 'ignored', 'full', 'new password'].includes(weather);
}

/** Whether the open connections fail, while a new one would work. */
export function needsNewConnection({ weather }: Spell): boolean {
  return ['forgotten', 'hung login', 'failover'].includes(weather);
}

/** Whether the server takes requests, but answers none about locks. */
export function isStalling({ weather }: Spell): boolean {
  return ['stalled', 'slow', 'locked', 'no standby'].includes(weather);
}
