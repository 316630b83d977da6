/** The key and the name of a lock in the table. */
import { sha256 } from '../shared/sha256.js';

export interface LockKey {
  /**
   * The SHA-256 of the prefix and the name. The name itself would not do: a text column cannot hold every character, an
   * index cannot hold long names, and a collation may treat two names as equal.
   */
  readonly key: string;
  readonly shownName: string;
  /** Whether the last attempt was to share the lock. It only chooses which statement a release tries first. */
  isShared: boolean;
}

/** Hashing a name takes a tenth of a request's processor time. So this many short names are remembered. */
const mostNames = 1_000;
const longestName = 1_000;

export class Keys {
  readonly #prefix: string;
  readonly #recent = new Map<string, LockKey>();

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  of(name: string): LockKey {
    const known = this.#recent.get(name);
    if (known) return known;
    const whole = this.#prefix + name;
    const lock = { key: sha256(whole), shownName: shownNameOf(whole), isShared: false };
    if (this.#recent.size === mostNames) this.#recent.clear();
    if (name.length <= longestName) this.#recent.set(name, lock);
    return lock;
  }
}

/** For people who read the table: short, and in ASCII, which any encoding can store. */
export function shownNameOf(text: string): string {
  return text.slice(0, 100).replace(/[^ -~]/g, '?');
}
