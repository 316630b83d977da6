/** Shows values in messages. In a file of its own, since stores need it without the errors. */
import { escaped } from './escaped.js';

/**
 * Any value as text. `String` alone would throw for some objects. The user and the password in a URL are hidden: people
 * pass the URL of a server where a store needs a client.
 */
export function shown(value: unknown): string {
  if (typeof value === 'string') {
    // Cut first, since the search takes long in a long text.
    const start = value.slice(0, 1_000).replace(/:\/\/.*@/s, '://***@');
    return escaped(JSON.stringify(start.slice(0, 100)));
  }
  if (typeof value === 'function') return 'a function';
  return typeof value === 'object' && value !== null ? described(value) : String(value);
}

/** Describes an object by its class, or else by its first keys. Never by its values, which may be passwords. */
function described(object: object): string {
  try {
    if (Array.isArray(object)) return object.length > 0 ? 'an array' : 'an empty array';
    const type = Object.getPrototypeOf(object)?.constructor?.name;
    if (type === 'Promise') return 'a promise (is an await missing?)';
    if (type && type !== 'Object') return `an instance of ${type}`;
    const keys = Object.keys(object);
    if (keys.length === 0) return 'an empty object';
    return `an object with ${keys.slice(0, 4).map(shown).join(', ')}${keys.length > 4 ? ', ...' : ''}`;
  } catch {
    return 'an object that cannot be read';
  }
}
