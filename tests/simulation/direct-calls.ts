/** A program that calls the methods of its store, and uses one token again and again. */
import type { Program } from './program.js';
import type { CallStore } from './script.js';
import { lock } from './server.js';
import { grace } from './wire.js';

const token = 'a'.repeat(32);

const lastCalls = new WeakMap<Program, CallStore>();

export async function callStore(program: Program, call: CallStore): Promise<void> {
  const { operation, ttl } = call;
  lastCalls.set(program, call);
  const { checker, connection, world } = program;
  const { unobserved: store } = connection;
  const until = world.now + grace * ttl;
  // Only the core releases what a failed request has taken.
  checker.excuse({ token });
  checker.keptLocks.remove(token);
  const asked =
    operation === 'release' ? store.release(lock, token) : store[operation](lock, token, ttl);
  const answer = await asked.catch(() => false);
  // The program may have released the lock itself while it waited for this answer.
  if (lastCalls.get(program) !== call) return;
  const isHeld = typeof answer === 'object' ? answer.granted : answer && operation === 'extend';
  const invariant = 'the store keeps a lock that it has granted to a direct call';
  if (isHeld) checker.keptLocks.add(invariant, { name: lock, token, until });
}
