/** Why a store cannot be opened. */

/** The arguments of the user are invalid. */
export class UsageError extends TypeError {}
