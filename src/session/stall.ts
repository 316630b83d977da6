/**
 * After how many milliseconds a request without an answer has *stalled*. Its connection may be dead while others work,
 * so other callers stop relying on it, although its time limit has not ended.
 */
export const stallAfter = (timeout: number) => Math.min(250, timeout / 5);
