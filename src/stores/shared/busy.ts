/** The error of a store that is likely to work a moment later. */

/**
 * Thrown if other processes have won every compare-and-swap, or a member of a quorum is behind with earlier requests.
 * The error's code tells `dlock --wait` to keep waiting.
 */
export class BusyError extends Error {
  readonly code = 'ERR_DLOCK_BUSY';
}
