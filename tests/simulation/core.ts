/**
 * Compiles the core of the library, `schedule`, QuorumStore and MemcacheStore, so that each simulated process runs its
 * own copy. A copy has its own registries, events, clock and random numbers, and the same seed repeats all that it does.
 */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';
import { build, type Plugin } from 'esbuild';
import type { useClock } from '../../src/base/time/clock.js';
import type { schedule } from '../../src/schedule/index.js';
import type { MemcacheStore } from '../../src/stores/memcache/index.js';
import type { QuorumStore } from '../../src/stores/quorum/index.js';

export type Core = typeof import('../../src/index.js') & {
  useClock: typeof useClock;
  schedule: typeof schedule;
  MemcacheStore: typeof MemcacheStore;
  QuorumStore: typeof QuorumStore;
};

/** What a copy gets instead of the globals of Node.js. */
export interface Environment {
  random(): number;
  /** Replaces `Math.random`. Default: `random`. */
  jitter?(): number;
  warn(message: string): void;
}

/** A copy of the core, and access to its internal state. */
export interface CoreCopy {
  readonly core: Core;
  /** Every `WeakMap` of the copy, as a map whose entries can be counted. */
  readonly weakMaps: ReadonlyMap<object, unknown>[];
  /** Makes the copy believe that a lease was garbage-collected. False if the copy does not watch that lease. */
  forget(handle: object): boolean;
  /** Drops what the copy knows of stores, leases and listeners, so that another run can use it. */
  reset(): void;
}

/** A change that breaks the library: replaces `text`, which must occur exactly once in `file`. */
export interface Mutant {
  /** How the library is then broken. */
  readonly name: string;
  /** Below `src/`. */
  readonly file: string;
  readonly text: string;
  readonly replacement: string;
}

const root = fileURLToPath(new URL('../../', import.meta.url));
const entry = `
  export * from './src/index.ts';
  export { useClock } from './src/base/time/clock.ts';
  export { schedule } from './src/schedule/index.ts';
  export { MemcacheStore } from './src/stores/memcache/index.ts';
  export { QuorumStore } from './src/stores/quorum/index.ts';
`;

/** Compiles the core once. The returned function makes a copy of it. */
export async function compileCore(
  mutant?: Mutant,
  checkout = root,
): Promise<(environment: Environment) => CoreCopy> {
  const { outputFiles } = await build({
    stdin: { contents: entry, resolveDir: checkout, loader: 'ts' },
    bundle: true,
    external: ['croner'],
    write: false,
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    plugins: mutant ? [mutating(mutant)] : [],
  });
  const globals = Object.keys(createGlobals({ random: Math.random, warn: () => {} }).globals);
  const run = compileFunction(withOpenSessions(outputFiles[0]?.text ?? ''), globals, {
    filename: 'core.cjs',
  });
  return (environment) => {
    const { globals, weakMaps, finalizers, channels } = createGlobals(environment);
    run(...Object.values(globals));
    const forget = (handle: object) => finalizers.some((finalizer) => finalizer.collect(handle));
    const reset = () => {
      for (const each of [...weakMaps, ...finalizers, channels]) each.clear();
    };
    return { core: globals.module.exports as Core, weakMaps, forget, reset };
  };
}

/** Makes the private fields in `src/session/` public, so that the checker can count the entries of their registries. */
function withOpenSessions(bundle: string): string {
  const sessionFile = /^\/\/ \S*src\/session\/.*?(?=^\/\/ \S*src\/)/gms;
  return bundle.replace(sessionFile, (code) => code.replaceAll(/#(?=[a-z])/g, '$'));
}

const require = createRequire(import.meta.url);
const { nextTick } = process;

/** The replacements for globals and modules in one copy. */
function createGlobals({ random, jitter = random, warn }: Environment) {
  const weakMaps: Map<object, unknown>[] = [];
  const channels = privateChannels();
  const finalizers: Finalizers[] = [];
  const randomness = randomnessOf(random);
  const process = { emitWarning: warn, nextTick };
  const timers = {
    setTimeout: noTimer,
    setInterval: noTimer,
    setImmediate: noTimer,
    clearTimeout: noTimer,
    clearInterval: noTimer,
    clearImmediate: noTimer,
  };
  const modules: Record<string, object> = {
    'node:crypto': randomness,
    'node:diagnostics_channel': channels,
    'node:process': process,
    'node:timers': timers,
  };
  const globals = {
    module: { exports: {} },
    require: (id: string) => modules[id] ?? require(id),
    process,
    crypto: randomness,
    ...timers,
    Math: Object.create(Math, { random: { value: jitter } }),
    // Keeps its keys alive, which is harmless in a short run, and lets the checker count the entries.
    WeakMap: class extends Map<object, unknown> {
      constructor() {
        super();
        weakMaps.push(this);
      }
    },
    FinalizationRegistry: class extends Finalizers {
      constructor(callback: (held: unknown) => void) {
        super(callback);
        finalizers.push(this);
      }
    },
    // Real garbage collection would make runs differ for the same seed.
    WeakRef: undefined,
  };
  return { globals, weakMaps, finalizers, channels };
}

/** A FinalizationRegistry that collects an object when the script says so. */
class Finalizers {
  readonly #callback: (held: unknown) => void;
  readonly #entries = new Map<unknown, { handle: object; held: unknown }>();

  constructor(callback: (held: unknown) => void) {
    this.#callback = callback;
  }

  register(handle: object, held: unknown, token: unknown): void {
    this.#entries.set(token, { handle, held });
  }

  unregister(token: unknown): void {
    this.#entries.delete(token);
  }

  clear(): void {
    this.#entries.clear();
  }

  collect(collected: object): boolean {
    for (const [token, { handle, held }] of this.#entries) {
      if (handle !== collected) continue;
      this.#entries.delete(token);
      this.#callback(held);
      return true;
    }
    return false;
  }
}

/**
 * The functions of `node:crypto` that the core uses. All others are missing, so that no randomness escapes the seed.
 */
function randomnessOf(random: () => number) {
  const randomFillSync = <T extends Uint8Array>(bytes: T): T => {
    for (let index = 0; index < bytes.length; index++) bytes[index] = Math.floor(random() * 256);
    return bytes;
  };
  return {
    randomFillSync,
    getRandomValues: randomFillSync,
    randomBytes: (size: number) => randomFillSync(Buffer.alloc(size)),
    randomUUID: () => randomFillSync(Buffer.alloc(16)).toString('hex'),
  };
}

/** The functions of `node:diagnostics_channel` that the core uses, with channels that no other copy hears. */
function privateChannels() {
  type Listener = (message: unknown) => void;
  const listeners = new Map<string, Set<Listener>>();
  const channel = (name: string) => {
    const own = new Set<Listener>();
    listeners.set(name, own);
    return {
      name,
      get hasSubscribers() {
        return own.size > 0;
      },
      publish(message: unknown) {
        for (const listener of own) listener(message);
      },
    };
  };
  return {
    channel,
    subscribe: (name: string, listener: Listener) => listeners.get(name)?.add(listener),
    unsubscribe: (name: string, listener: Listener) => listeners.get(name)?.delete(listener),
    clear() {
      for (const own of listeners.values()) own.clear();
    },
  };
}

/** The core must set all its timers by its clock. Any other timer would run in real time. */
function noTimer(): never {
  throw new Error('a timer that is not of the clock');
}

/** Applies a mutant. Fails unless its text occurs exactly once: a mutant without a change would prove nothing. */
export function mutating({ file, text, replacement }: Mutant): Plugin {
  return {
    name: 'mutating',
    setup({ onLoad, onEnd }) {
      let isApplied = false;
      onLoad({ filter: /\/src\/.*\.ts$/ }, async ({ path }) => {
        if (!path.endsWith(`/src/${file}`)) return undefined;
        const parts = (await readFile(path, 'utf8')).split(text);
        if (parts.length !== 2) {
          throw new Error(`found ${parts.length - 1} times in ${file}: ${text}`);
        }
        isApplied = true;
        return { contents: parts.join(replacement), loader: 'ts' };
      });
      onEnd(() => {
        if (!isApplied) throw new Error(`${file} is not part of the core`);
      });
    },
  };
}
