/**
 * Redis runs each script as one atomic step (redis.io, "Scripting with Lua").
 *
 * Scripts are made of fragments. The comment of a fragment lists the locals and the other fragments that a script must put
 * before it. Long comments stay outside of the Lua text, since some clients send it with every request.
 *
 * Redis and Valkey run Lua 5.1, and Dragonfly and Garnet Lua 5.4. In 5.4, `/` always gives a float, `%d` refuses a
 * fraction, and a server need not round a float in a reply. So a quotient in a command or a reply goes through
 * `math.floor` or `%.0f`.
 */
import { hash } from 'node:crypto';

export interface Script {
  readonly text: string;
  /** The SHA-1 of the text, for EVALSHA. */
  readonly digest: string;
}

/** Gives `body` the functions `call`, which aborts the script if a command fails, and `try`, which continues. */
export function script(body: string): Script {
  const text = `local call, try = redis.call, redis.pcall${body}`;
  return { text, digest: hash('sha1', text) };
}
