/**
 * A pooled connection for HTTP is an agent with one socket. It connects again if a proxy hangs up after each answer.
 */
import type { Agent } from 'node:http';

export const oneSocket = { keepAlive: true, maxSockets: 1 };

/** Calls back each time that a socket of the agent is closed. */
export function reportingClose<Kind extends Agent>(agent: Kind, onClosed: () => void): Kind {
  return agent.on('free', (socket) => socket.off('close', onClosed).on('close', onClosed));
}
